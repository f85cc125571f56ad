import { lansOf } from '../spec/lan-index.ts'
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import { withoutPrefixLength } from '../layout/addresses.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'

/** Limit of the resolver (resolv.conf(5)). */
const maxServers = 3

/** Returns the file; null without a DNS server, or for an entity without a machine. */
export function resolverConf(spec: Spec, self: SpecEntity): string | null {
  const servers = isMachine(self) ? serversOf(spec, self) : []
  if (servers.length === 0) return null
  return [`search ${spec.name}`, ...servers.map((address) => `nameserver ${address}`), ''].join('\n')
}

function serversOf(spec: Spec, self: SpecEntity): string[] {
  const lans = lansOf(spec.lans, self)
  const addresses = lans.flatMap(({ name, services }) => {
    if (services?.dns === undefined) return []
    const server = findByName(spec.entities, services.dns)
    return server?.nics.find(({ lan }) => lan === name)?.ips.map(withoutPrefixLength) ?? []
  })
  return [...new Set(addresses)].slice(0, maxServers)
}
