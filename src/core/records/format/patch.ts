/** Describes bytes as pieces of other bytes and new pieces, as rsync does. Both directions take linear time. */
import { MalformedDataError, readInteger, readList } from '../../base/cbor.ts'

/** Each piece is new bytes, or the offset and length of bytes in the base. This is also its form on the wire. */
export type Patch = readonly (Uint8Array | readonly [offset: number, length: number])[]

/** Shortest piece that is looked up in the base. */
const blockBytes = 24
const hashFactor = 0x0100_0193
/** Weight of the byte that leaves the rolling hash. */
const leavingFactor = Array.from({ length: blockBytes }).reduce<number>(
  (one) => Math.imul(one, hashFactor),
  1
)

/** Returns the patch that turns `base` into `target`. */
export function createPatch(base: Uint8Array, target: Uint8Array): Patch {
  const blocks = new Map<number, number>()
  // Backwards, so that the first of several equal blocks stays: it has the longest continuation.
  for (let at = base.length - blockBytes; at >= 0; at -= blockBytes) blocks.set(hashAt(base, at), at)
  const pieces: Patch[number][] = []
  let done = 0
  let at = 0
  let hash = hashAt(target, 0)
  while (at + blockBytes <= target.length) {
    const offset = blocks.get(hash)
    let after = 0
    if (offset !== undefined)
      while (at + after < target.length && base[offset + after] === target[at + after]) after++
    if (offset === undefined || after < blockBytes) {
      const leaving = Math.imul(target[at] as number, leavingFactor)
      hash = (Math.imul(hash, hashFactor) + (target[at++ + blockBytes] ?? 0) - leaving) | 0
      continue
    }
    let before = 0
    while (at - before > done && base[offset - before - 1] === target[at - before - 1]) before++
    if (at - before > done) pieces.push(target.slice(done, at - before))
    pieces.push([offset - before, before + after])
    done = at += after
    hash = hashAt(target, at)
  }
  return done < target.length ? [...pieces, target.slice(done)] : pieces
}

function hashAt(bytes: Uint8Array, at: number): number {
  let hash = 0
  for (let i = at; i < at + blockBytes; i++) hash = (Math.imul(hash, hashFactor) + (bytes[i] ?? 0)) | 0
  return hash
}

/** Returns the length of a patch's result. */
export function patchedLength(patch: Patch): number {
  return patch.reduce((sum, piece) => sum + (piece instanceof Uint8Array ? piece.length : piece[1]), 0)
}

/** Reverses {@link createPatch}. Throws {@link MalformedDataError} for a piece outside the base. */
export function applyPatch(base: Uint8Array, patch: Patch): Uint8Array {
  const result = new Uint8Array(patchedLength(patch))
  let at = 0
  for (const piece of patch) {
    if (!(piece instanceof Uint8Array) && piece[0] + piece[1] > base.length)
      throw new MalformedDataError('a patch refers to bytes outside its base')
    const bytes = piece instanceof Uint8Array ? piece : base.subarray(piece[0], piece[0] + piece[1])
    result.set(bytes, at)
    at += bytes.length
  }
  return result
}

/** Reads a patch whose result has at most `maxBytes`. Throws {@link MalformedDataError}. */
export function readPatch(value: unknown, maxBytes: number): Patch {
  const patch = readList(value, 'patch', 1, Math.ceil((2 * maxBytes) / blockBytes) + 1).map((piece) => {
    if (piece instanceof Uint8Array) return piece
    const [offset, length] = readList(piece, 'piece', 2, 2)
    return [readInteger(offset, 'offset', 0, maxBytes), readInteger(length, 'length', 1, maxBytes)] as const
  })
  if (patchedLength(patch) > maxBytes)
    throw new MalformedDataError(`the result of a patch exceeds ${maxBytes} bytes`)
  return patch
}
