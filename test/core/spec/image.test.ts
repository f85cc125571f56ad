import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  contentBytesOf,
  decodeManifest,
  encodeManifest,
  Extents,
  type FlatManifest,
  type ImageEntry,
  imageHashOf,
  imageLimits,
  type LayeredManifest,
  layeredFormat,
  type LayerHash,
  type LayerRef,
  pieceBytes
} from '#core/spec/image.ts'
import { encodeCbor, MalformedDataError } from '#core/base/cbor.ts'

const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest()
const folder = (path: string): ImageEntry => ({ kind: 'folder', path })
const file = (path: string, bytes: number): ImageEntry => ({ kind: 'file', path, executable: false, bytes })
const link = (path: string, target: string): ImageEntry => ({ kind: 'link', path, target })

const piecesOf = (entries: readonly ImageEntry[]): Uint8Array[] =>
  Array.from({ length: Math.ceil(contentBytesOf(entries) / pieceBytes) }, (_, index) =>
    sha256(Uint8Array.of(index))
  )
const encoded = (entries: readonly ImageEntry[], format: FlatManifest['format'] = 1): Uint8Array =>
  encodeManifest({ format, entries, pieces: piecesOf(entries) })

function decodeFlat(bytes: Uint8Array): FlatManifest {
  const manifest = decodeManifest(bytes)
  assert.ok(manifest.format !== layeredFormat)
  return manifest
}

test('decodes an encoded manifest, and hashes different ones differently', () => {
  const entries = [folder('bin'), file('bin/sh', 3 * pieceBytes + 1), link('sbin', 'bin')]
  const bytes = encoded(entries)
  const read = decodeFlat(bytes)
  assert.deepEqual(read.entries, entries)
  assert.equal(read.pieces.length, 4)
  const other = encoded([folder('bin'), file('bin/sh', 3 * pieceBytes + 1), link('sbin', 'usr')])
  assert.notEqual(imageHashOf(bytes, { sha256 }), imageHashOf(other, { sha256 }))
})

test('an image can have 100,000 files, and no more', () => {
  const files = Array.from({ length: 99_999 }, (_, index) =>
    file(`usr/${createHash('sha256').update(String(index)).digest('hex')}`, 1)
  ).toSorted((a, b) => (a.path < b.path ? -1 : 1))
  const entries = [folder('usr'), ...files]
  assert.equal(decodeFlat(encoded(entries)).entries.length, 100_000)
  assert.throws(
    () => encoded([...entries, folder('var')]),
    /^RangeError: 100001 files, folders and links are over/
  )
})

test('rejects a manifest with paths outside of its tree or through a link', () => {
  const bad: readonly (readonly ImageEntry[])[] = [
    [file('../etc/passwd', 1)],
    [file('/etc/passwd', 1)],
    [file('a//b', 1)],
    [file('a/b', 1)],
    [link('a', '/etc'), file('a/passwd', 1)],
    [file('a', 1), file('a', 1)],
    [folder('b'), folder('a')],
    [file('a\n', 1)],
    [link('a', '')],
    [file('', 1)]
  ]
  for (const entries of bad)
    assert.throws(() => decodeManifest(encoded(entries)), MalformedDataError, JSON.stringify(entries))
})

test('format 2 has times, and hard links to earlier files only', () => {
  const hardLink = (path: string, target: string): ImageEntry => ({ kind: 'hard-link', path, target })
  const entries = [file('a', 5), hardLink('b', 'a')].map((entry) => ({ ...entry, modified: 1_700_000_000 }))
  assert.deepEqual(decodeFlat(encoded(entries, 2)).entries, entries)
  assert.throws(() => decodeManifest(encoded(entries, 1)), MalformedDataError)
  for (const bad of [
    [hardLink('a', 'b'), file('b', 1)],
    [link('a', '/etc/shadow'), hardLink('b', 'a')],
    [link('a', '/etc'), hardLink('b', 'a/shadow')],
    [folder('a'), hardLink('b', 'a')]
  ])
    assert.throws(() => decodeManifest(encoded(bad, 2)), /a hard link names no file/)
})

test('rejects a manifest with a wrong number of pieces or too much content', () => {
  const wire = (bytes: number, pieces: number): Uint8Array =>
    encodeCbor([1, [[1, 'a', false, bytes]], new Uint8Array(32 * pieces)])
  assert.doesNotThrow(() => decodeManifest(wire(pieceBytes, 1)))
  assert.throws(() => decodeManifest(wire(pieceBytes, 2)), MalformedDataError)
  assert.throws(() => decodeManifest(wire(pieceBytes + 1, 1)), MalformedDataError)
  assert.throws(() => decodeManifest(wire(2 ** 50, 1)), MalformedDataError)
  assert.throws(() => decodeManifest(encodeCbor([2, [], new Uint8Array(0)])), MalformedDataError)
})

test('decodes a manifest with a changed byte or rejects it as malformed', async () => {
  const good = encoded([folder('bin'), file('bin/sh', 10), link('sbin', 'bin')])
  await fc.assert(
    fc.property(fc.nat(good.length - 1), fc.nat(255), (at, byte) => {
      const bytes = Uint8Array.from(good)
      bytes[at] = byte
      try {
        decodeManifest(bytes)
      } catch (error: unknown) {
        assert.ok(error instanceof MalformedDataError, String(error))
      }
    })
  )
})

test('the pieces cover every byte of every file once and in order', async () => {
  const sizes = fc.array(fc.oneof(fc.nat(100), fc.nat(3 * pieceBytes), fc.constant(pieceBytes)), {
    maxLength: 12
  })
  await fc.assert(
    fc.property(sizes, (lengths) => {
      const entries = lengths.map((bytes, index) => file(String.fromCharCode(97 + index), bytes))
      const extents = new Extents(entries)
      const reached = new Map<string, number>()
      const count = Math.ceil(contentBytesOf(entries) / pieceBytes)
      for (let piece = 0; piece < count; piece++) {
        const parts = extents.ofPiece(piece)
        const bytes = parts.reduce((sum, part) => sum + part.bytes, 0)
        assert.equal(bytes, Math.min(pieceBytes, contentBytesOf(entries) - piece * pieceBytes))
        for (const part of parts) {
          assert.equal(part.at, reached.get(part.path) ?? 0)
          reached.set(part.path, part.at + part.bytes)
        }
      }
      for (const [index, bytes] of lengths.entries())
        if (bytes > 0) assert.equal(reached.get(String.fromCharCode(97 + index)), bytes)
      assert.throws(() => extents.ofPiece(count), RangeError)
    })
  )
})

test('a layered manifest lists each layer once, within the limits', () => {
  const layer = (index: number, contentBytes = 4_096): LayerRef => ({
    hash: sha256(Uint8Array.of(index)).toHex() as LayerHash,
    contentBytes
  })
  const layered = (layers: readonly LayerRef[]): LayeredManifest => ({
    format: layeredFormat,
    layers,
    architecture: 'amd64',
    program: '{}',
    files: 1
  })
  const most = Array.from({ length: imageLimits.layers }, (_, index) => layer(index))
  assert.deepEqual(decodeManifest(encodeManifest(layered(most))), layered(most))
  for (const layers of [[], [layer(1), layer(1)], [...most, layer(255)]])
    assert.throws(() => decodeManifest(encodeManifest(layered(layers))), MalformedDataError)
  assert.throws(() => encodeManifest(layered([layer(1, imageLimits.contentBytes), layer(2)])), RangeError)
})
