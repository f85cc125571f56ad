/** Computes the size of an imported topology as a record, like `apply`. */
import { hostIdOf, keyFromBytes } from '#core/admission/host-id.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { errorData } from '#core/base/errors.ts'
import { specToWire } from '#core/records/format/spec-body.ts'
import { packSpec } from '#core/records/format/packed-spec.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { hostsPerEntity, type Spec } from '#core/spec/spec.ts'
import { fitsRecord, withFileSets } from '#core/spec/stored-files.ts'
import { readerOf } from '#topology/files.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { parseTopology } from '#topology/parse.ts'

/** Bytes of a record besides its topology: signature, membership chain, owners, and names of some sixty hosts. */
const reservedBytes = 4096
/** Minimum size of an entity, to reject very large labs before computing routes. */
const minEntityBytes = 40

const hosts = Array.from({ length: hostsPerEntity }, (_, index) =>
  hostIdOf(keyFromBytes(new Uint8Array(32).fill(index)))
)
const anyHash = '00'.repeat(32) as ImageHash

/** The size of a record, bytes; Infinity: it has too many entities, or an entity has too many routes. */
export interface RecordSize {
  readonly packed: number
  readonly unpacked: number
}

const unlimited: RecordSize = { packed: Infinity, unpacked: Infinity }

export function recordSizeOf(yaml: string, files: ReadonlyMap<string, LocalFile>): RecordSize {
  const topology = parseTopology(yaml, {
    file: 'the imported topology',
    ...readerOf(files, 'not a file of the lab')
  })
  if (topology.entities.length * minEntityBytes > maxRecordBytes) return unlimited
  const anyHosts = { hosts, pinned: false, away: false, why: '' }
  const placement = {
    entities: new Map(topology.entities.map(({ name }) => [name, anyHosts])),
    lans: new Map(topology.lans.map(({ name }) => [name, anyHosts]))
  }
  const images = new Map(topology.entities.map(({ image }) => [image, anyHash]))
  let spec: Spec
  try {
    spec = resolveTopology(topology, placement, null, images)
  } catch (error: unknown) {
    if (errorData(error).code === 'too-large') return unlimited
    throw error
  }
  const wire = specToWire(withFileSets(spec, fitsRecord(spec.entities) ? [] : [anyHash]))
  return {
    packed: encodeCbor(packSpec(wire)).length + reservedBytes,
    unpacked: encodeCbor(wire).length + reservedBytes
  }
}
