/** Builds probes and the rules that trace them, and reads their fate from the output of `nft monitor trace`. */
import { printable } from '../../base/printable.ts'
import { chain } from '../exit-rules.ts'

/** The port of `discard`. */
export const probePort = 9
/** The address of the interface on which probes begin (RFC 7042). No bridge knows it, so each one floods them. */
export const probeMac = '02:00:5e:00:53:01'
/** Longest rule that is displayed, characters. */
const maxRule = 120
/** Prefix of VIOLIN's own tables, whose drops are intended. */
const ownTables = 'violin_'

/** A UDP packet that arrives on an interface. */
export interface Probe {
  /** Its identification in the IP header. */
  readonly id: number
  readonly device: string
  readonly source: string
  readonly sourcePort: number
  readonly destination: string
  readonly port: number
  readonly isBridged: boolean
}

/** The base chain in which a packet was dropped, and the rule that dropped it. */
export interface Blocker {
  /** Family, table and chain; null: the packet vanished between two chains, as in iptables-legacy. */
  readonly location: string | null
  readonly rule: string
  /** The chains through which the packet went from there. They show which program manages the rules. */
  readonly chains: readonly string[]
}

/** Returns the frame of a probe. Its payload is `tag`, a random even number of 32 bits; plus one on a bridge. */
export function probeFrame(probe: Probe, tag: number): Uint8Array {
  const halves = (value: number): number[] => [(value >>> 8) & 0xff, value & 0xff]
  const addresses = [probe.source, probe.destination].flatMap((one) => one.split('.').map(Number))
  const header = [0x45, 0, 0, 32, ...halves(probe.id), 0, 0, 64, 17, 0, 0, ...addresses]
  const sum = header.reduce((total, byte, index) => total + (index % 2 === 0 ? byte << 8 : byte), 0)
  header.splice(10, 2, ...halves(~(sum % 0xffff)))
  const mac = probeMac.split(':').map((part) => Number.parseInt(part, 16))
  const datagram = [probe.sourcePort, probe.port, 12, 0, tag >>> 16, tag + Number(probe.isBridged)]
  return Uint8Array.from([...mac, ...mac.with(5, 3), 8, 0, ...header, ...datagram.flatMap(halves)])
}

/** Returns rules that trace probes, and drop them behind all filters. No probe reaches a program or leaves the host. */
export function probeRules(name: string, device: string, tag: number, hasBridge: boolean): string[] {
  const tagged = (value: number): string => `ip protocol udp @nh,224,32 ${value}`
  const rulesOf = (table: string, probes: string): string[] => [
    `add table ${table} { flags owner; }`,
    ...chain(table, 'start', 'filter hook prerouting priority -1000', [
      `${probes} meta nftrace set 1`,
      `iifname "${device}" drop`
    ]),
    ...['input', 'forward'].flatMap((hook) => [
      ...chain(table, `before_${hook}`, `filter hook ${hook} priority -1000`, []),
      // Only the chain in which an exit answers its tests comes later.
      ...chain(table, `after_${hook}`, `filter hook ${hook} priority 2147483645`, [`${probes} drop`])
    ])
  ]
  return [
    ...(hasBridge ? rulesOf(`bridge ${name}`, tagged(tag + 1)) : []),
    ...rulesOf(`inet ${name}`, tagged(tag)),
    // A firewall that rejects a probe sends an ICMP error, which quotes it.
    ...chain(`inet ${name}`, 'errors', 'filter hook output priority -1000', [
      `ip protocol icmp @nh,448,32 { ${tag}, ${tag + 1} } drop`
    ])
  ]
}

/** Returns the commands for tc(8) that move each probe from `device` to the ingress of its own interface. */
export function redirectCommands(device: string, probes: readonly Probe[]): string[] {
  const filter = `filter add dev ${device} parent ffff: protocol ip prio 1 u32 match u16`
  return [
    `qdisc add dev ${device} ingress`,
    ...probes.map((one) => `${filter} ${one.id} 0xffff at 4 action mirred ingress redirect dev ${one.device}`)
  ]
}

/**
 * Returns what dropped the probe with an id; null: no other firewall did. `name`: the table of {@link probeRules}.
 * A bridge copies a probe for each port, and one copy that passes is enough.
 */
export function findBlocker(trace: string, name: string, id: number): Blocker | null {
  const paths = new Map<string, { location: string; chains: string[] }>()
  let blocker: Blocker | null = null
  for (const line of trace.split('\n')) {
    const [, packet = '', family, table = '', at = '', event = ''] =
      /^trace id (\S+) (\S+) (\S+) (\S+) (.*?)\s*$/.exec(line) ?? []
    // The kernel reuses the ids of traces.
    if (event.startsWith('packet: ')) paths.delete(packet)
    if (event.startsWith('packet: ') && event.includes(` ip id ${id} `))
      paths.set(packet, { location: `${family} ${table} ${at}`, chains: [] })
    const path = paths.get(packet)
    if (path === undefined) continue
    path.chains.push(/\(verdict (?:jump|goto) (\S+)\)$/.exec(event)?.[1] ?? at)
    if (table === name && at.startsWith('before_')) blocker ??= { location: null, rule: '', chains: [] }
    const [isDrop, policy, rule] =
      /^(?:(policy drop)|(?:unknown )?rule (.*)\(verdict drop\))/.exec(event) ?? []
    if (isDrop === undefined) continue
    if (table.startsWith(ownTables)) return null
    const text = (policy ?? rule ?? '').replace(/counter packets \d+ bytes \d+/, '').replaceAll(/ +/g, ' ')
    blocker = { ...path, rule: printable(text.trim(), maxRule) }
  }
  return blocker
}

/** Returns the tables of other programs that have a hook, from the output of `nft list ruleset`. */
export function foreignTables(ruleset: string): string {
  const isForeign = (table: string): boolean => !table.split(' ', 3)[2]?.startsWith(ownTables)
  return ruleset
    .split(/^(?=table )/m)
    .filter((table) => isForeign(table) && table.includes('type filter hook '))
    .join('')
}
