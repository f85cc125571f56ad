/** The part of FRR's configuration that a protocol generates: lines for interfaces, and blocks. */
import { isIpv6 } from '../layout/addresses.ts'
import type { SpecEntity } from '../spec/spec.ts'

export interface Section {
  /** Lines by the name of an interface. */
  readonly interfaces: ReadonlyMap<string, readonly string[]>
  readonly blocks: readonly string[]
}

/** Name of the BFD profile of all protocols. */
export const bfdProfile = 'violin'

/** Name of the prefix list with the networks that a vHost announces. */
export const ownPrefixList = 'own'

/**
 * Returns the prefix list of a vHost: only its anycast addresses, because a vHost does not forward between its vLANs.
 * Returns nothing for routers.
 */
export function ownPrefixLines({ kind, anycast }: SpecEntity, ipv6: boolean): string[] {
  if (kind !== 'host') return []
  const head = `${ipv6 ? 'ipv6' : 'ip'} prefix-list ${ownPrefixList}`
  const addresses = (anycast ?? []).filter((address) => isIpv6(address) === ipv6)
  if (addresses.length === 0) return [`${head} seq 1 deny any\n`]
  return [
    addresses.map((address, at) => `${head} seq ${at + 1} permit ${address}/${ipv6 ? 128 : 32}\n`).join('')
  ]
}

/** Returns a block with the end line that vtysh expects. */
export function block(head: string, lines: readonly string[]): string {
  return `${[head, ...lines.map((line) => ` ${line}`), 'exit'].join('\n')}\n`
}
