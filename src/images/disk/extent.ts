/** Finds how long a disk image must be according to its own tables, so that the import notices an interrupted download. */
import type { FileHandle } from 'node:fs/promises'
import type { DiskFormat } from '#core/spec/image.ts'

const sectorBytes = 512
/** Largest table that is read. QEMU has this limit for the L1 table. */
const maxTableBytes = 32 * 2 ** 20

/** Offsets in the header of qcow2 (QEMU, docs/interop/qcow2.txt). */
const qcow = {
  version: 4,
  clusterBits: 20,
  l1Entries: 36,
  l1: 40,
  refcounts: 48,
  refcountClusters: 56
} as const
const extendedL2 = { at: 79, flag: 0x10 } as const
const clusterBitsRange = { min: 9, max: 21 } as const
/** Parts of an entry of a table of qcow2. */
const cluster = { offset: 0x00ff_ffff_ffff_fe00n, isCompressed: 1n << 62n, isZero: 1n } as const

/** Offsets in the master boot record and in the GPT, and in their entries (UEFI specification, chapter 5). */
const mbr = { entries: [446, 462, 478, 494], type: 4, first: 8, count: 12, protectiveType: 0xee } as const
const gpt = {
  magic: 'EFI PART',
  entries: 72,
  count: 80,
  entryBytes: 84,
  minEntryBytes: 128,
  last: 40
} as const

/** Returns the least length of a whole file, bytes. Tables that the file lacks count only with their own length. */
export function neededBytes(file: FileHandle, format: DiskFormat): Promise<number> {
  return format === 'raw' ? partitionsEnd(file) : clustersEnd(file)
}

/** Returns a part of a file, with zeros after its end. */
async function read(file: FileHandle, at: number, bytes: number): Promise<Buffer> {
  const buffer = Buffer.alloc(Math.min(bytes, maxTableBytes))
  if (Number.isSafeInteger(at + bytes)) await file.read(buffer, 0, buffer.length, at)
  return buffer
}

async function partitionsEnd(file: FileHandle): Promise<number> {
  const start = await read(file, 0, 2 * sectorBytes)
  const entries = mbr.entries.map((at) => start.subarray(at))
  // A boot sector without a table has code here. Linux makes the same test.
  if (entries.some(([status]) => status !== 0 && status !== 0x80)) return 0
  if (entries.some((entry) => entry[mbr.type] === mbr.protectiveType))
    return gptEnd(file, start.subarray(sectorBytes))
  const used = entries.filter((entry) => entry[mbr.type] !== 0)
  const ends = used.map((entry) => entry.readUInt32LE(mbr.first) + entry.readUInt32LE(mbr.count))
  return Math.max(0, ...ends) * sectorBytes
}

/** The copy of the table at the end of the disk does not count, because many whole images omit it. */
async function gptEnd(file: FileHandle, header: Buffer): Promise<number> {
  const entryBytes = header.readUInt32LE(gpt.entryBytes)
  if (!header.toString('latin1').startsWith(gpt.magic) || entryBytes < gpt.minEntryBytes) return 0
  const tableAt = Number(header.readBigUInt64LE(gpt.entries)) * sectorBytes
  const table = await read(file, tableAt, header.readUInt32LE(gpt.count) * entryBytes)
  let end = tableAt + table.length
  for (let at = 0; at + entryBytes <= table.length; at += entryBytes)
    // An unused entry has no type.
    if (table.readBigUInt64LE(at) !== 0n)
      end = Math.max(end, (Number(table.readBigUInt64LE(at + gpt.last)) + 1) * sectorBytes)
  return end
}

async function clustersEnd(file: FileHandle): Promise<number> {
  const header = await read(file, 0, sectorBytes)
  const clusterBits = header.readUInt32BE(qcow.clusterBits)
  // QEMU refuses such a file.
  if (clusterBits < clusterBitsRange.min || clusterBits > clusterBitsRange.max) return 0
  const clusterBytes = 2 ** clusterBits
  const isExtended =
    header.readUInt32BE(qcow.version) > 2 && (header.readUInt8(extendedL2.at) & extendedL2.flag) !== 0
  let end = 0
  /** Returns the offsets of the clusters that a table names. */
  const clustersOf = async (field: number, bytes: number): Promise<Set<number>> => {
    const tableAt = Number(header.readBigUInt64BE(field))
    const table = await read(file, tableAt, bytes)
    const offsets = new Set<number>()
    end = Math.max(end, tableAt + bytes)
    for (let at = 0; at < table.length; at += 8) {
      const offset = Number(table.readBigUInt64BE(at) & cluster.offset)
      if (offset === 0) continue
      offsets.add(offset)
      end = Math.max(end, offset + clusterBytes)
    }
    return offsets
  }
  await clustersOf(qcow.refcounts, header.readUInt32BE(qcow.refcountClusters) * clusterBytes)
  const l2Tables = await clustersOf(qcow.l1, header.readUInt32BE(qcow.l1Entries) * 8)
  const { size } = await file.stat()
  for (const tableAt of l2Tables) {
    if (end > size) break
    const table = await read(file, tableAt, clusterBytes)
    for (let at = 0; at < clusterBytes; at += isExtended ? 16 : 8)
      end = Math.max(
        end,
        dataEnd(table.readBigUInt64BE(at), clusterBits, isExtended ? table.readUInt32BE(at + 12) : null)
      )
  }
  return end
}

/** Returns where the data of an entry of an L2 table ends. `subclusters`: those with data, a bit for each 32nd part. */
function dataEnd(entry: bigint, clusterBits: number, subclusters: number | null): number {
  if ((entry & cluster.isCompressed) !== 0n) {
    const offsetBits = 70 - clusterBits
    const offset = Number(BigInt.asUintN(offsetBits, entry))
    const moreSectors = Number(BigInt.asUintN(clusterBits - 8, entry >> BigInt(offsetBits)))
    // The data need not fill its last sector.
    return Math.max(offset, (Math.floor(offset / sectorBytes) + moreSectors) * sectorBytes) + 1
  }
  const offset = Number(entry & cluster.offset)
  if (offset === 0 || (entry & cluster.isZero) !== 0n || subclusters === 0) return 0
  return offset + 2 ** clusterBits * (subclusters === null ? 1 : 1 - Math.clz32(subclusters) / 32)
}
