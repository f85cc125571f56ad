/** Decides who can use the exits of a private network at all. The filter decides about each connection. */
import { devicesOf } from '../networks/devices.ts'
import { accessProtocols, portRangeOf } from '../spec/access/ports.ts'
import type { Spec } from '../spec/spec.ts'
import { isPublic, rangesOf } from './addresses.ts'
import { publicAddress } from './explain.ts'
import { boundPorts } from './ports.ts'
import { RuleSet } from './rule-set.ts'

const allPorts = { protocol: accessProtocols.tcp, first: 443, last: 65_535 }

/** Returns whether the access rules allow the port with this key a connection to a public address. */
export function mayUseExit({ access }: Spec, key: string): boolean {
  if (access === undefined) return true
  const rules = new RuleSet(access)
  // An earlier rule can deny a part of what a rule allows, so both ends of each range are tried.
  return (access.rules ?? []).some(({ to, ports }) => {
    const addresses = rangesOf([publicAddress, ...to]).flatMap(({ first, last }) => [first, last])
    const ranges = ports?.flatMap((text) => portRangeOf(text) ?? []) ?? [allPorts]
    return addresses
      .filter(isPublic)
      .some((address) =>
        ranges.some(({ protocol, first, last }) =>
          [first, last].some((port) => rules.allows(rules.decide({ from: key, to: address, protocol, port })))
        )
      )
  })
}

const clientsBySpec = new WeakMap<Spec, (address: string) => boolean>()

/** Returns the test whether an address can ask the name server of an exit. A portal asks for its devices. */
export function resolverClients(spec: Spec): (address: string) => boolean {
  const known = clientsBySpec.get(spec)
  if (known !== undefined) return known
  const ports = boundPorts(spec)
  const withExit = new Set(
    devicesOf(spec).flatMap(({ name, device }) => (device.exit === undefined ? [] : name))
  )
  const decided = new Map<string, boolean>()
  const mayAsk = (address: string): boolean => {
    const asking = ports.find(({ addresses }) => addresses.includes(address))
    if (asking === undefined) return false
    const devices = (): typeof ports =>
      ports.filter(({ entity, hosts }) => withExit.has(entity) && hosts.some((host) => host === asking.key))
    return decided.getOrInsertComputed(address, () =>
      [asking, ...devices()].some(({ key }) => mayUseExit(spec, key))
    )
  }
  clientsBySpec.set(spec, mayAsk)
  return mayAsk
}
