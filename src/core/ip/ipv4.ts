/** IPv4 arithmetic on unsigned 32-bit numbers. */

export interface Subnet {
  /** Network address. */
  readonly base: number
  /** Prefix length, 0..32. */
  readonly prefix: number
  /** Number of addresses, network and broadcast included. */
  readonly size: number
}

/** Parses a dotted quad; null: it is not exactly four decimal octets without leading zeros. */
export function parseIpv4(text: string): number | null {
  const octets = text.split('.')
  if (octets.length !== 4) return null
  let value = 0
  for (const octet of octets) {
    if (!/^(0|[1-9]\d{0,2})$/.test(octet) || Number(octet) > 255) return null
    value = value * 256 + Number(octet)
  }
  return value
}

export function formatIpv4(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 0xff).join('.')
}

/** Parses a CIDR with its host bits zero and room for two hosts (prefix ≤ 31); null for anything else. */
export function parseSubnet(cidr: string): Subnet | null {
  const [address, prefixText, rest] = cidr.split('/')
  if (address === undefined || prefixText === undefined || rest !== undefined) return null
  const base = parseIpv4(address)
  if (base === null || !/^(0|[1-9]\d?)$/.test(prefixText)) return null
  const prefix = Number(prefixText)
  if (prefix > 31) return null
  const size = 2 ** (32 - prefix)
  return base % size === 0 ? { base, prefix, size } : null
}

/** Returns the addresses that hosts can have: all but network and broadcast, which a /31 does not have (RFC 3021). */
export function hostRange({ base, size }: Subnet): { readonly first: number; readonly last: number } {
  const reserved = size === 2 ? 0 : 1
  return { first: base + reserved, last: base + size - 1 - reserved }
}

/** Returns whether a host can have `address`. */
export function isHostAddress(subnet: Subnet, address: number): boolean {
  const { first, last } = hostRange(subnet)
  return address >= first && address <= last
}
