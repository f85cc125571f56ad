/** Addresses of both families as numbers of 128 bits. An IPv4 address is mapped as in RFC 4291, 2.5.5.2. */
import { parseNetwork } from '../ip/networks.ts'
import { notInternet } from '../networks/exits.ts'

export interface AddressRange {
  readonly first: bigint
  readonly last: bigint
}

const ipv4Base = 0xffff_0000_0000n

/** Returns the ranges of addresses and networks. Other texts have none. */
export function rangesOf(texts: readonly string[]): AddressRange[] {
  return texts.flatMap((text) => {
    const network = parseNetwork(text)
    if (network === null) return []
    const { isIpv6, first, last } = network
    if (!isIpv6) return [{ first: ipv4Base + first, last: ipv4Base + last }]
    // A network such as ::/0 must not include IPv4. No host has an address below the mapped ones.
    const lowest = ipv4Base + 2n ** 32n
    return last < lowest ? [] : [{ first: first < lowest ? lowest : first, last }]
  })
}

export function includesAddress(ranges: readonly AddressRange[], address: bigint): boolean {
  return ranges.some(({ first, last }) => first <= address && address <= last)
}

const notPublic = rangesOf([...notInternet.ipv4, ...notInternet.ipv6])

export function isPublic(address: bigint): boolean {
  return address >= ipv4Base && !includesAddress(notPublic, address)
}
