/**
 * Writes tar archives in the format of GNU, by default without times and owners. The hash of an archive names a host's copy of a shared
 * folder, so the same entries must give the same bytes in every release.
 */
import type { TarEntry } from './tar.ts'

const blockBytes = 512
/** Length of the fields for a name and for the target of a link. */
const nameBytes = 100
const typeFlags = { file: '0', link: '2', folder: '5' } as const

export interface TarHeader
  extends
    Pick<TarEntry, 'name' | 'target' | 'mode' | 'size'>,
    Partial<Pick<TarEntry, 'uid' | 'gid' | 'modified'>> {
  readonly kind: keyof typeof typeFlags
}

/** The last blocks of an archive. */
export const tarEnd: Uint8Array = new Uint8Array(2 * blockBytes)

/** Returns the blocks before the body of an entry. */
export function tarHeader(header: TarHeader): Buffer {
  const { kind, name, target } = header
  return Buffer.concat([
    ...longName('K', target),
    ...longName('L', name),
    headerBlock(typeFlags[kind], header)
  ])
}

/** Returns the zeros after a body of this size. */
export function tarPadding(size: number): Uint8Array {
  return tarEnd.subarray(0, -size & (blockBytes - 1))
}

function longName(type: string, name: string): Uint8Array[] {
  if (Buffer.byteLength(name) < nameBytes) return []
  const body = Buffer.from(`${name}\0`)
  return [
    headerBlock(type, { name: '././@LongLink', target: '', mode: 0, size: body.length }),
    body,
    tarPadding(body.length)
  ]
}

function headerBlock(type: string, header: Omit<TarHeader, 'kind'>): Buffer {
  const { name, target, mode, size, uid = 0, gid = 0, modified = 0 } = header
  const block = Buffer.alloc(blockBytes)
  const writeOctal = (value: number, at: number, length: number): void => {
    if (value < 8 ** (length - 1))
      return void block.write(`${value.toString(8).padStart(length - 1, '0')}\0`, at)
    // GNU's binary form, for ids above two million.
    block.writeUInt8(0x80, at)
    block.writeUIntBE(value, at + length - 6, 6)
  }
  block.write(name, 0, nameBytes)
  writeOctal(mode, 100, 8)
  writeOctal(uid, 108, 8)
  writeOctal(gid, 116, 8)
  writeOctal(size, 124, 12)
  writeOctal(modified, 136, 12)
  block.write(type, 156)
  block.write(target, 157, nameBytes)
  block.write('ustar  ', 257)
  // The checksum counts its own field as spaces.
  block.fill(' ', 148, 156)
  let checksum = 0
  for (let at = 0; at < blockBytes; at++) checksum += block[at] as number
  writeOctal(checksum, 148, 7)
  return block
}
