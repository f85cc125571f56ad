/** What the filter asks of the access rules, and what it answers. core/access/policy.ts implements the questions. */

/** A MAC is a number of 48 bits, and an address one of 128 bits (headers.ts). */
export interface FilterPolicy {
  /** Returns whether an address is that of a port itself. */
  hasAddress(mac: number, address: bigint): boolean
  /** Returns whether a port may send from an address and receive for it: also those behind a router or an exit. */
  leadsTo(mac: number, address: bigint): boolean
  /** Returns whether an address is the broadcast address of the subnet. */
  isBroadcast(address: bigint): boolean
  firstAddress(mac: number): bigint | undefined
  /** Returns the index of the rule that decides about a connection, or a negative number. ICMPv6 counts as ICMP. */
  decide(source: bigint, destination: bigint, protocol: number, port: number): number
  allows(rule: number): boolean
}

export type Verdict =
  | 'pass'
  /** By a rule, or because none matches. */
  | 'denied'
  /** The sender may not use its source address, or announces the address of another port. */
  | 'forged'
  /** Rules cannot describe the frame, or its headers are ambiguous. */
  | 'unsupported'
  /** The frame was flooded, and is for another port. */
  | 'ignored'
