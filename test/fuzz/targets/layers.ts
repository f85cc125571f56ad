/** Decoders of layers: their archives, their manifests, the lists of them, and the program that unpacks them. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MalformedDataError } from '#core/base/cbor.ts'
import { ViolinError } from '#core/base/errors.ts'
import { decodeManifest, encodeManifest, layeredFormat, type LayerHash } from '#core/spec/image.ts'
import { decodeLayer, encodeLayer } from '#core/spec/layer.ts'
import { readLayerArchive, UnpackedBytes } from '#images/container/layer.ts'
import { layerFolder } from '#images/layers/stored.ts'
import { type FolderNode, treeOf } from '#images/layers/tree.ts'
import { unpackTree } from '#images/layers/unpack.ts'
import { LayerWriter } from '#images/layers/writer.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { capabilityRecord, layerOf, withCapabilities } from '../../images/saved-image.ts'
import { same, type Target } from '../target.ts'
import { refusedIn } from './containers.ts'

const mtime = new Date(1_700_000_000_000)
const archive = withCapabilities(
  await layerOf([
    ['a/b/', '', { mtime }],
    ['a/file', 'text', { mtime, uid: 7, mode: 0o4750, pax: capabilityRecord }],
    ['link', '', { mtime, type: 'symlink', linkname: '../a' }],
    ['link/.wh.c', '', { mtime }],
    ['a/b/.wh..wh..opq', '', { mtime }],
    ['same', '', { mtime, type: 'link', linkname: 'a/file' }],
    ['pipe', '', { mtime, type: 'fifo' }],
    ['up', '', { mtime, type: 'symlink', linkname: '../../outside' }]
  ])
)

/** Returns the manifest that an import writes for an archive. */
async function importLayer(bytes: Uint8Array): Promise<Uint8Array> {
  using image = mkdtempDisposableSync(join(tmpdir(), 'violin-layer-'))
  await using writer = await LayerWriter.open(image.path)
  const { root } = await readLayerArchive(
    ReadableStream.from([bytes]),
    (...file) => writer.addFile(...file),
    new UnpackedBytes()
  )
  const { hash } = await writer.finish(root)
  return new Uint8Array(readFileSync(join(layerFolder(image.path, hash), 'manifest')))
}

function unlessMalformed<T>(decode: () => T): T | null {
  try {
    return decode()
  } catch (error: unknown) {
    if (!(error instanceof MalformedDataError)) throw error
    return null
  }
}

const manifest = await importLayer(archive)

const archives: Target = {
  name: 'archive of a layer',
  enters: ['images/container/layer.ts readLayerArchive'],
  form: 'bytes',
  samples: [archive],
  maxBytes: 8192,
  weight: 0.1,
  async decode(bytes) {
    const written = await importLayer(bytes).catch(refusedIn)
    if (written === false) return false
    same(encodeLayer(decodeLayer(written)), written)
    return true
  }
}

const manifests: Target = {
  name: 'manifest of a layer',
  enters: ['core/spec/layer.ts decodeLayer'],
  form: 'cbor',
  samples: [manifest],
  maxBytes: 4096,
  weight: 1,
  decode(bytes) {
    const layer = unlessMalformed(() => decodeLayer(bytes))
    if (layer === null) return false
    same(encodeLayer(layer), bytes)
    for (const { path } of layer.entries) assert.equal(join('/root', path), `/root/${path}`)
    treeOf(layer.entries, () => '')
    return true
  }
}

const lists: Target = {
  name: 'manifest of a layered image',
  enters: ['core/spec/image.ts decodeManifest'],
  form: 'cbor',
  samples: [
    encodeManifest({
      format: layeredFormat,
      layers: ['a', 'b'].map((digit) => ({ hash: digit.repeat(64) as LayerHash, contentBytes: 4_096 })),
      architecture: 'amd64',
      program: '{}',
      files: 2
    })
  ],
  maxBytes: 4096,
  weight: 0.5,
  decode(bytes) {
    const image = unlessMalformed(() => decodeManifest(bytes))
    if (image !== null) same(encodeManifest(image), bytes)
    return image !== null
  }
}

/** Unpacks a tree beside a file, and asserts that nothing but the new folder has changed. */
async function unpackBeside(
  rootWith: (content: string) => FolderNode,
  contentBytes: number
): Promise<boolean> {
  using work = mkdtempDisposableSync(join(tmpdir(), 'violin-unpack-'))
  const outside = join(work.path, 'outside')
  const jail = join(work.path, 'jail')
  writeFileSync(outside, Buffer.alloc(contentBytes))
  mkdirSync(jail)
  const changedAt = (): bigint[] =>
    [work.path, outside].map((path) => statSync(path, { bigint: true }).ctimeNs)
  const before = changedAt()
  try {
    const isUnpacked = await unpackTree(rootWith(outside), jail, 'layer', {
      hasUsers: true,
      isLenient: false
    }).then(
      () => true,
      (error: unknown) => {
        if (!(error instanceof ViolinError)) throw error
        return false
      }
    )
    assert.deepEqual(changedAt(), before)
    assert.deepEqual(
      readdirSync(jail).filter((name) => name !== 'layer'),
      []
    )
    return isUnpacked
  } finally {
    await removeGuestFiles(jail)
  }
}

const unpacker: Target = {
  name: 'unpacker of a layer',
  enters: ['images/layers/unpack.ts unpackTree'],
  form: 'cbor',
  samples: [manifest],
  maxBytes: 4096,
  weight: 0.5,
  decode(bytes) {
    const layer = unlessMalformed(() => decodeLayer(bytes))
    if (layer === null) return false
    return unpackBeside((content) => treeOf(layer.entries, () => content), layer.contentBytes)
  }
}

export const layers: readonly Target[] = [archives, manifests, lists, unpacker]
