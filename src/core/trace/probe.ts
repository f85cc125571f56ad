/** Chooses the address of a probe, and the command that sends it. */
import { ViolinError } from '../base/errors.ts'
import { nearestNames } from '../base/suggest.ts'
import { formatIpv4, parseIpv4 } from '../ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '../ip/ipv6.ts'
import { type Network, portsOf } from './network.ts'
import type { Mark } from './packet.ts'

/** Payload of a probe in bytes: the default of `ping`, and the most that an IPv4 packet has room for. */
export const defaultProbeBytes = 56
export const maxProbeBytes = 65_507
/** Time for the reply. Linux gives up ARP after 3 s, and only then reports it. */
export const defaultProbeTimeoutMs = 5_000
export const maxProbeTimeoutMs = 60_000

export interface Target {
  /** The machine; null: an address was named. */
  readonly to: string | null
  readonly address: string
}

/**
 * Returns the address for `MACHINE`, `MACHINE:NIC` or an address. A machine is probed with IPv4 unless `ipv6` is set or
 * one of the two has only IPv6. `rows` are the names of the sender, whose addresses come first. Throws ViolinError.
 */
export function chooseTarget(
  network: Pick<Network, 'name' | 'ports'>,
  from: string,
  text: string,
  ipv6: boolean,
  rows: readonly { readonly name: string; readonly ip: string }[] = []
): Target {
  const v4 = parseIpv4(text)
  const v6 = parseIpv6(text)
  if (v4 !== null && ipv6)
    throw new ViolinError('usage', `${text} is not an IPv6 address`, 'leave out --ipv6')
  if (v4 !== null) return { to: null, address: formatIpv4(v4) }
  if (v6 !== null) return { to: null, address: formatIpv6(v6) }
  const [to = ''] = text.split(':')
  if (to === from) throw new ViolinError('usage', `${from} is both ends of the trace`, 'name another machine')
  const ports = portsOf(network, to).filter(({ nic }) => text === to || text === `${to}:${nic}`)
  if (ports.length === 0)
    throw new ViolinError(
      'unknown-entity',
      `${network.name} has no ${text === to ? 'connected machine' : 'vNIC'} ${text}`,
      `name an address, or one of ${nearestNames(to, [...new Set(Array.from(network.ports.values(), ({ entity }) => entity))])}`
    )
  const own = portsOf(network, from).flatMap(({ addresses }) => addresses)
  const resolved = rows.filter(({ name }) => name === text).map(({ ip }) => ip)
  const all = [...resolved, ...ports.flatMap(({ addresses }) => addresses)]
  const needsIpv6 = ipv6 || (own.length > 0 && own.every(isIpv6))
  const nat = ports.find(({ hiddenBy }) => hiddenBy !== undefined)?.hiddenBy
  if (nat !== undefined && !needsIpv6 && all.every(isIpv6))
    throw new ViolinError(
      'refused',
      `${text} is behind the NAT ${nat}, and ${from} has the same subnet on its own side`,
      `name ${nat} as the target, to probe its outside address`
    )
  const address = needsIpv6 ? all.find(isIpv6) : (all.find((one) => !isIpv6(one)) ?? all[0])
  if (address !== undefined) return { to, address }
  throw new ViolinError(
    'refused',
    `the topology gives ${text} no ${needsIpv6 ? 'IPv6 ' : ''}address`,
    `name its address: violin trace ${network.name}/${from} ADDRESS`
  )
}

function isIpv6(address: string): boolean {
  return address.includes(':')
}

export interface Probe {
  readonly address: string
  readonly mark: Mark
  /** The port, with the mark `tcp`. */
  readonly tcp?: number
  readonly bytes: number
  readonly timeoutMs: number
}

/** Returns the command that sends one probe. `tools` is the folder of busybox. */
export function probeCommand({ address, mark, tcp, bytes, timeoutMs }: Probe, tools: string): string[] {
  const seconds = String(Math.ceil(timeoutMs / 1_000))
  if (mark === 'tcp') return [`${tools}/nc`, '-w', seconds, address, String(tcp), '-e', `${tools}/true`]
  return [
    `${tools}/ping`,
    '-q',
    '-c',
    '1',
    '-W',
    seconds,
    '-s',
    String(bytes),
    '-p',
    mark.toString(16),
    address
  ]
}
