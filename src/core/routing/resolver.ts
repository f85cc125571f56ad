import { entitiesOn, lansOf } from '../spec/lan-index.ts'
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import { addressOf, withoutPrefixLength } from '../layout/addresses.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { isService } from '../spec/service-words.ts'

/** Limit of the resolver (resolv.conf(5)). */
const maxServers = 3

/** The address of the name server in the machine of a service, as in Docker. */
const ownServer = '127.0.0.11'

/** Returns /etc/resolv.conf; null without a DNS server, or for an entity without a machine. */
export function resolverConf(spec: Spec, self: SpecEntity): string | null {
  const servers = isMachine(self) ? serversOf(spec, self) : []
  if (servers.length === 0) return isService(self) ? serviceConf(spec, self) : null
  return [`search ${spec.name}`, ...servers.map((address) => `nameserver ${address}`), ''].join('\n')
}

/** The name server of the machine reads the comment (slice/machines/name-server.c). A machine with an init has no such server. */
function serviceConf(spec: Spec, self: SpecEntity): string {
  const {
    dns = internetServersOf(spec, self),
    dnsSearch = [],
    dnsOptions = []
  } = self.container?.service ?? {}
  const hasInit = self.container?.boot === 'init'
  const lines = [
    ...(hasInit ? dns : [ownServer]).map((address) => `nameserver ${address}`),
    ...(dnsSearch.length === 0 ? [] : [`search ${dnsSearch.join(' ')}`]),
    `options ${['ndots:0', ...dnsOptions].join(' ')}`,
    ...(hasInit || dns.length === 0 ? [] : [`# servers: ${dns.join(' ')}`])
  ]
  return `${lines.join('\n')}\n`
}

function internetServersOf({ entities }: Spec, { nics }: SpecEntity): string[] {
  const jetway = nics
    .flatMap(({ lan }) => entitiesOn(entities, lan))
    .find(({ jetway }) => jetway?.toInternet === true && jetway.enabled)
  return jetway?.nics.flatMap((nic) => addressOf(nic, false) ?? []) ?? []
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
