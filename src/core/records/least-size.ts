/**
 * Finds topologies that cannot fit a record, without the seconds that their placement, addresses and routes would take.
 * The sizes are lower bounds, so `signRecord` still decides near a limit.
 */
import { findByName } from '../base/find-by-name.ts'
import { specLimits } from '../spec/limits.ts'
import { byDhcp, noAddress, type Topology, type TopologyLan, type TopologyNic } from '../spec/spec.ts'
import { pickWords } from '../spec/word-types.ts'
import { entityWords } from '../spec/words.ts'
import { modelOf } from './format/link-body.ts'
import { maxUnpackedBytes } from './format/packed-spec.ts'
import { maxLargeRecordBytes } from './record.ts'

const emptyNicBytes = leastBytes({ name: '', lan: '', ips: [], link: null })
const packedNicBytes = leastBytes({ ips: [] })

export const sizeRemedy = 'split it into several VIOLINs'

/** Returns the first limit that a topology exceeds, as a sentence; null: it may fit. */
export function sizeProblem({ lans, entities }: Pick<Topology, 'lans' | 'entities'>): string | null {
  if (lans.length > specLimits.lans) return `${lans.length} vLANs exceed the limit of ${specLimits.lans}`
  const problem = (maxBytes: number, of: string): string => {
    const nics = entities.reduce((sum, entity) => sum + entity.nics.length, 0)
    return `${entities.length} machines and doors with ${nics} vNICs exceed the limit of ${maxBytes / 2 ** 20} MiB for ${of}`
  }
  let packed = 0
  let unpacked = 0
  for (const entity of entities) {
    unpacked += leastBytes([entity.env, entity.container, pickWords(entityWords, entity)])
    for (const nic of entity.nics) {
      const addresses = entity.jetway === undefined ? addressBytes(nic, findByName(lans, nic.lan)) : 0
      // Packing omits only what an entity has in common with the one before it.
      if (addresses > 0) packed += packedNicBytes + addresses
      unpacked += emptyNicBytes + nic.name.length + nic.lan.length + addresses
      if (nic.link !== undefined) unpacked += leastBytes(modelOf(nic.link) ?? undefined)
    }
    if (packed > maxLargeRecordBytes) return problem(maxLargeRecordBytes, 'a record')
    if (unpacked > maxUnpackedBytes) return problem(maxUnpackedBytes, 'their settings and traces')
  }
  return null
}

/** An IPv4 address is never shorter than its subnet. An IPv6 network can be written at any length. */
function addressBytes({ ip, ipv6 }: TopologyNic, lan: TopologyLan | undefined): number {
  return (
    (ip === noAddress || ip === byDhcp ? 0 : leastBytes(lan?.subnet)) +
    (ipv6 === noAddress || ipv6 === byDhcp || lan?.ipv6 === undefined ? 0 : leastBytes('1::1/16'))
  )
}

/** Returns a lower bound for the size of plain data in CBOR. */
function leastBytes(value: unknown): number {
  if (value === undefined) return 0
  if (typeof value === 'string') return 1 + value.length
  if (typeof value !== 'object' || value === null) return 1
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.entries(value).flat()
  return parts.reduce((sum: number, part) => sum + leastBytes(part), 1)
}
