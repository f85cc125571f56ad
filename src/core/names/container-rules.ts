/**
 * Generates the rules that lead DNS queries of containers to the name server of their host, as commands for nft(8). Docker
 * gives most containers the name servers of the LAN, which know no private network.
 */
import { chain } from '../doors/exit-rules.ts'

export const containerTable = 'ip violin_names'
/** Containers that have this name server (RFC 2544) get all of their names from the host. */
const containerResolver = '198.19.0.54'

/** Offsets from the UDP header at which the last label of a question can begin. Older kernels allow at most 255. */
const offsets = { first: 22, last: 247 } as const
/** The label `violin` in either case, with its length and the end of the name. */
const isLastLabel = '& 0xffdfdfdfdfdfdfff == 0x0656494f4c494e00'

/**
 * Returns the rules of the table. A bridge is in `tried` for a minute after a redirected query, and in `passed` after one
 * that the other firewalls have accepted. While they drop them, queries keep their usual way: the search domain would
 * otherwise delay every look-up of an unknown name.
 */
export function containerRules(port: number): string[] {
  const table = containerTable
  const toResolver = `ip daddr ${containerResolver} meta l4proto { tcp, udp } th dport 53`
  const redirect = `meta l4proto { tcp, udp } redirect to :${port}`
  const questions = Array.from(
    { length: offsets.last - offsets.first + 1 },
    (_, index) => `@th,${8 * (offsets.first + index)},64 ${isLastLabel} goto answer`
  )
  return [
    `add table ${table} { flags owner; }`,
    `add set ${table} bridges { type ifname; }`,
    ...['tried', 'passed'].map(
      (set) => `add set ${table} ${set} { type ifname; flags dynamic, timeout; timeout 1m; size 4096; }`
    ),
    `add chain ${table} answer`,
    `add rule ${table} answer update @tried { iifname } ${redirect}`,
    `add chain ${table} questions`,
    // One line is one transaction.
    questions.map((rule) => `add rule ${table} questions ${rule}`).join('; '),
    ...chain(table, 'prerouting', 'nat hook prerouting priority -120', [
      'iifname != @bridges accept',
      `${toResolver} goto answer`,
      'iifname @tried iifname != @passed accept',
      // A name server on the container's own network is its operator's choice.
      'udp dport 53 fib daddr . iif type != local fib daddr . iif oif missing goto questions'
    ]),
    ...chain(table, 'input', 'filter hook input priority 2147483646', [
      // An internal network of Docker reaches the address of its bridge, and must get no resolver there.
      `iifname @bridges meta l4proto { tcp, udp } th dport ${port} ct status ! dnat drop`,
      `iifname @bridges meta l4proto { tcp, udp } th dport ${port} update @passed { iifname }`
    ]),
    // For containers in the network of the host.
    ...chain(table, 'output', 'nat hook output priority -120', [`${toResolver} redirect to :${port}`])
  ]
}

/** Returns the command that replaces the bridges whose queries are redirected. */
export function bridgesCommand(bridges: readonly string[]): string {
  const added = bridges.map((name) => `add element ${containerTable} bridges { "${name}" }`)
  return [`flush set ${containerTable} bridges`, ...added].join('; ')
}
