/**
 * Finds other firewalls of a host, such as Docker's, that drop a jetway's traffic. A packet passes only if every chain
 * of a hook accepts it, so VIOLIN's own rules cannot let it through. The trace of nftables shows the rule that drops
 * it; VIOLIN names the command that permits it and changes no foreign tables.
 */
import { printable } from '../base/printable.ts'

/** Prefix of the interfaces of jetways. */
export const jetwayPrefix = 'vj'
/** Prefix of the interfaces of attached hosts; a number follows. */
export const attachedPrefix = 'violin'

/**
 * Returns whether VIOLIN created an interface. Its addresses must not be given to other hosts: a connection between two
 * hosts would then pass through a VIOLIN that itself needs this connection.
 */
export function isDoorInterface(name: string): boolean {
  return name.startsWith(jetwayPrefix) || /^violin\d+$/.test(name)
}
/** Destination of probes: a documentation address (RFC 5737) and the port of `discard`, so no probe leaves its host. */
export const probe = { address: '198.51.100.1', port: 9 } as const
/** The same probe as a frame to an unused MAC, which a bridge sends to all of its ports. */
export function probeFrame(from: string): Uint8Array {
  const header = [
    0x45,
    0,
    0,
    28,
    0,
    0,
    0,
    0,
    1,
    17,
    0,
    0,
    ...octets('198.51.100.2'),
    ...octets(probe.address)
  ]
  const sum = header.reduce((total, byte, index) => total + (index % 2 === 0 ? byte << 8 : byte), 0)
  const checksum = ~((sum & 0xffff) + (sum >> 16)) & 0xffff
  header.splice(10, 2, checksum >> 8, checksum & 0xff)
  const mac = from.split(':').map((part) => Number.parseInt(part, 16))
  const datagram = [0, probe.port, 0, probe.port, 0, 8, 0, 0]
  return Uint8Array.from([2, 0, 0x5e, 0, 0x53, 1, ...mac, 8, 0, ...header, ...datagram])
}

function octets(address: string): number[] {
  return address.split('.').map(Number)
}

/** Minimum number of missing packets that counts as blocked traffic: fewer may still be in transit. */
const leastLost = 3
/** Longest rule that is displayed, characters. */
const maxRule = 120
/** Prefix of VIOLIN's own tables, whose drops are intended. */
const ownTables = 'violin_'

/** Counters of both directions. */
const packetCounters = [
  { came: 'out', passed: 'out_passed' },
  { came: 'back', passed: 'back_passed' }
] as const

/** The base chain in which a packet was dropped, and the rule that dropped it. */
export interface Blocker {
  readonly family: string
  readonly table: string
  readonly chain: string
  readonly rule: string
  /** The program that manages the chain, and would refuse or lose a rule that another program adds. */
  readonly frontend: 'firewalld' | 'ufw' | null
}

/** Finds the rule that dropped packets of an interface in the output of `nft monitor trace`; null: none did. */
export function findBlocker(trace: string, device: string): Blocker | null {
  const deviceTraces = new Set<string>()
  const entered = new Map<string, Pick<Blocker, 'family' | 'table' | 'chain'>>()
  const ufwTraces = new Set<string>()
  for (const line of trace.split('\n')) {
    const match = /^trace id (\S+) (\S+) (\S+) (\S+) (.*?)\s*$/.exec(line)
    if (match === null) continue
    const [id, family, table, chain, event] = match.slice(1) as [string, string, string, string, string]
    if (event.startsWith('packet: ')) {
      if (event.includes(`if "${device}"`)) deviceTraces.add(id)
      entered.set(id, { family, table, chain })
      ufwTraces.delete(id)
      continue
    }
    // Other chains of ufw remain when it is disabled.
    if (/\bufw6?-user-forward\b/.test(`${chain} ${event}`)) ufwTraces.add(id)
    const at = entered.get(id)
    const rule = /^(?:(policy drop)|rule (.*) \(verdict drop\))$/.exec(event)
    if (rule === null || at === undefined || !deviceTraces.has(id) || table.startsWith(ownTables)) continue
    const frontend = table === 'firewalld' ? 'firewalld' : ufwTraces.has(id) ? 'ufw' : null
    return { ...at, rule: printable((rule[1] ?? rule[2] ?? '').replaceAll(/ +/g, ' '), maxRule), frontend }
  }
  return null
}

/**
 * Describes which rule drops a jetway's traffic, and how to permit it. `legacy`: rules of iptables-legacy, which traces
 * do not show. `bridge`: the bridge that a jetway of mode `bridge` joins, or null.
 */
export function describeBlocker(blocker: Blocker | 'legacy', bridge: string | null): string {
  if (blocker === 'legacy')
    return `iptables-legacy rules on this host drop its traffic; allow it: ${withIptables('iptables-legacy', bridge)}`
  const { family, table, chain, rule, frontend } = blocker
  const location = `${family} ${table} ${chain}`
  if (frontend !== null) {
    const command = frontend === 'ufw' ? withUfw(bridge) : withFirewalld(bridge)
    return `${frontend} on this host drops its traffic (${rule}); allow it: ${command}`
  }
  const command = /^ip6? filter FORWARD$/.test(location)
    ? withIptables(family === 'ip' ? 'iptables' : 'ip6tables', bridge)
    : withNft(location, bridge)
  return `another firewall on this host drops its traffic (${location}: ${rule}); allow it: ${command}`
}

function withUfw(bridge: string | null): string {
  return `ufw route prepend allow in on ${bridge === null ? `${jetwayPrefix}+` : `${bridge} out on ${bridge}`}`
}

/**
 * A jetway can be trusted, because its own rules protect the host. A bridge carries other traffic, too, so it keeps its
 * zone. Forwarding inside a zone applies only to interfaces that the zone lists.
 */
function withFirewalld(bridge: string | null): string {
  const trust = `--zone=trusted --add-interface=${jetwayPrefix}+`
  if (bridge === null) return `firewall-cmd ${trust}; firewall-cmd --permanent ${trust}`
  const zone = `$(firewall-cmd --get-zone-of-interface=${bridge})`
  return `firewall-cmd -q --add-interface=${bridge}; firewall-cmd --zone=${zone} --add-forward`
}

function withIptables(program: string, bridge: string | null): string {
  const rule = (match: string): string => `${program} -I FORWARD ${match} -j ACCEPT`
  if (bridge !== null) return rule(`-i ${bridge} -o ${bridge}`)
  return `${rule(`-i ${jetwayPrefix}+`)}; ${rule(`-o ${jetwayPrefix}+`)}`
}

function withNft(chain: string, bridge: string | null): string {
  const rule = (match: string): string => `nft insert rule ${chain} ${match} accept`
  if (bridge !== null) return rule(`iifname ${bridge} oifname ${bridge}`)
  return `${rule(`iifname "${jetwayPrefix}*"`)}; ${rule(`oifname "${jetwayPrefix}*"`)}`
}

/**
 * Returns rules that count packets from a jetway (`out`) and to it (`back`) before and after all filters, and trace
 * some of them. The last rule drops the probes. In mode `nat`, only probes are counted in the direction `out`, because
 * VIOLIN's own rules drop other packets. `table` includes the family.
 */
export function packetCounterRules(table: string, device: string, mode: 'nat' | 'bridge'): string[] {
  const toProbe = `iifname "${device}" ip daddr ${probe.address} udp dport ${probe.port}`
  const directions = [
    mode === 'nat' ? toProbe : `iifname "${device}" meta protocol ip`,
    `oifname "${device}" ${mode === 'nat' ? 'ct state established,related' : 'meta protocol ip'}`
  ]
  return [
    ...packetCounters.flatMap(({ came, passed }) => [
      `add counter ${table} ${came}`,
      `add counter ${table} ${passed}`
    ]),
    `add chain ${table} before { type filter hook forward priority -1000; policy accept; }`,
    `add chain ${table} after { type filter hook forward priority 2147483646; policy accept; }`,
    ...packetCounters.flatMap(({ came, passed }, index) => [
      `add rule ${table} before ${directions[index]} counter name ${came}`,
      `add rule ${table} before ${directions[index]} limit rate 5/second meta nftrace set 1`,
      `add rule ${table} after ${directions[index]} counter name ${passed}`
    ]),
    `add rule ${table} after ${toProbe} drop`
  ]
}

/** Compares two counts: returns for each direction with enough packets whether all of them were dropped. */
export function blockedDirections(
  before: ReadonlyMap<string, number>,
  now: ReadonlyMap<string, number>
): ReadonlyMap<string, boolean> {
  const increaseOf = (name: string): number => (now.get(name) ?? 0) - (before.get(name) ?? 0)
  return new Map(
    packetCounters.flatMap(({ came, passed }): [string, boolean][] => {
      if (increaseOf(passed) > 0) return [[came, false]]
      return increaseOf(came) >= leastLost ? [[came, true]] : []
    })
  )
}
