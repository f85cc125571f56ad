/** The protocols and ports of access rules: `22`, `8000-8100`, `53/udp`, or all of `tcp`, `udp` or `icmp`. */

/** IP protocol numbers. `icmp` also stands for ICMPv6. */
export const accessProtocols = { icmp: 1, tcp: 6, udp: 17 } as const

export interface PortRange {
  readonly protocol: number
  readonly first: number
  readonly last: number
}

const maxPort = 65_535

/** Returns the range that a text names; null: it names none. */
export function portRangeOf(text: string): PortRange | null {
  if (text === 'tcp' || text === 'udp' || text === 'icmp')
    return { protocol: accessProtocols[text], first: 0, last: maxPort }
  const match = /^([1-9]\d{0,4})(?:-([1-9]\d{0,4}))?(?:\/(tcp|udp))?$/.exec(text)
  if (match === null) return null
  const first = Number(match[1])
  const last = Number(match[2] ?? match[1])
  const protocol = match[3] === 'udp' ? accessProtocols.udp : accessProtocols.tcp
  return first <= last && last <= maxPort ? { protocol, first, last } : null
}

/** Returns whether a text names one port, or `icmp`. */
export function isSinglePort(text: string): boolean {
  const range = portRangeOf(text)
  return range !== null && (range.first === range.last || text === 'icmp')
}
