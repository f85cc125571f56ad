/** The pieces of a disk image that contain only zeros. They are neither stored nor transferred. */
import { createHash } from 'node:crypto'
import { sameBytes } from '#core/base/cbor.ts'
import {
  contentBytesOf,
  diskFormatIn,
  type ImageManifest,
  layerBytesOf,
  layeredFormat,
  pieceBytes
} from '#core/spec/image.ts'

const zeros = Buffer.alloc(pieceBytes)
const holeHash = createHash('sha256').update(zeros).digest()

/** Returns the SHA-256 of a piece. A comparison with zeros is much faster than a hash. */
export function hashOfPiece(bytes: Uint8Array): Uint8Array {
  return zeros.equals(bytes) ? holeHash : createHash('sha256').update(bytes).digest()
}

export function isHole(pieceHash: Uint8Array): boolean {
  return sameBytes(pieceHash, holeHash)
}

/** Returns the space that an image takes on a host, bytes. */
export function storedBytesOf(manifest: ImageManifest): number {
  if (manifest.format === layeredFormat) return layerBytesOf(manifest.layers)
  const holes = diskFormatIn(manifest) === null ? 0 : manifest.pieces.filter(isHole).length
  // The hash of a hole is wrong for a short last piece, so such an image never completes.
  return Math.max(0, contentBytesOf(manifest.entries) - holes * pieceBytes)
}
