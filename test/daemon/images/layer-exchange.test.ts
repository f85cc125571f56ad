/** Copies of layered images between hosts, from honest and faulty sources. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { decodeManifest, encodeManifest, type ImageHash, pieceBytes } from '#core/spec/image.ts'
import { ImageExchange } from '#daemon/images/image-exchange.ts'
import { importImage } from '#images/container/import.ts'
import { layerFolder, layersOf } from '#images/layers/stored.ts'
import { UnpackedLayers } from '#images/layers/unpacked.ts'
import { pullImage } from '#images/pull.ts'
import { ImageStore } from '#images/store.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { storedFile } from '../../images/stored-files.ts'
import { fileNeeds, needs } from '../../support/abilities.ts'
import { FakeNetwork } from '../fake-mesh.ts'

await fileNeeds('the guest system')

const content = randomBytes(2 * pieceBytes + 1)
const base = await layerOf([['base', content]])
const top = await layerOf([['top', 'new']])

class Host {
  readonly id: HostId
  readonly store: ImageStore
  readonly exchange: ImageExchange
  /** The images that no other host may fetch. */
  readonly privateImages = new Set<ImageHash>()

  constructor(context: TestContext, network: FakeNetwork, name: string) {
    const folder = mkdtempSync(join(tmpdir(), 'violin-layers-'))
    context.after(() => rmSync(folder, { recursive: true, force: true }))
    this.id = name as HostId
    this.store = new ImageStore(join(folder, 'images'))
    this.exchange = new ImageExchange(network.join(this.id).asMesh, this.store, {
      canFetch: (_, image) => Promise.resolve(!this.privateImages.has(image))
    })
  }

  async import(...layers: readonly Uint8Array[]): Promise<ImageHash> {
    const input = ReadableStream.from([await dockerArchive({ layers })])
    return (await importImage('web.tar', null, this.store, () => undefined, input)).hash
  }

  /** Returns the layer of each requested piece. */
  async pull(image: ImageHash, ...sources: readonly Host[]): Promise<(string | undefined)[]> {
    const fetch = this.exchange.partFetcher(image, () => sources.map(({ id }) => id))
    const layers: (string | undefined)[] = []
    await pullImage(this.store, image, {
      fetch: (piece, isRight, signal, layer) => {
        if (piece !== null) layers.push(layer)
        return fetch(piece, isRight, signal, layer)
      },
      signal: new AbortController().signal
    })
    return layers
  }
}

function hosts(context: TestContext): Record<'here' | 'there' | 'other', Host> {
  const network = new FakeNetwork()
  const host = (name: string): Host => new Host(context, network, name)
  return { here: host('here'), there: host('there'), other: host('other') }
}

test('a host fetches only the layers that it lacks', async (t) => {
  const { here, there } = hosts(t)
  await here.pull(await there.import(base), there)
  const image = await there.import(base, top)
  assert.deepEqual(await here.pull(image, there), [layersOf(there.store.folderOf(image))[1]])
  assert.ok(content.equals(storedFile(here.store.folderOf(image), 'base')))
  assert.equal(String(storedFile(here.store.folderOf(image), 'top')), 'new')
  assert.equal(await here.store.totalBytes(), await there.store.totalBytes())
})

for (const part of ['content', 'manifest'])
  test(`the damaged ${part} of a layer is refused, and another host is asked`, async (t) => {
    const { here, there, other } = hosts(t)
    const image = await there.import(base)
    const folder = there.store.folderOf(image)
    const path = join(layerFolder(folder, layersOf(folder)[0] ?? assert.fail()), part)
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(bytes.length - 1) ^ 1, bytes.length - 1)
    chmodSync(path, 0o644)
    writeFileSync(path, bytes)
    await assert.rejects(here.pull(image, there), /no reachable member has it/)
    assert.deepEqual(await here.store.list(), [])
    await other.import(base)
    await here.pull(image, there, other)
    assert.ok(content.equals(storedFile(here.store.folderOf(image), 'base')))
  })

test('a host that knows only the hash of a layer gets no image with it', async (t) => {
  const { here, there } = hosts(t)
  const secret = await here.import(base)
  here.privateImages.add(secret)
  const manifest = decodeManifest((await here.store.manifest(secret))?.bytes ?? assert.fail())
  assert.ok('layers' in manifest)
  const staging = await there.store.staging()
  mkdirSync(join(staging, 'layers'))
  const forged = await there.store.add(staging, encodeManifest({ ...manifest, files: 0 }))
  await assert.rejects(here.pull(forged, there), /no reachable member has it/)
  assert.equal(here.store.has(forged), false)
  assert.equal(await here.exchange.showsImage(there.id, forged), false)
  assert.equal(await here.exchange.showsImage(there.id, await there.import(base)), true)
})

test('a layer is served only for a permitted image that has it', async (t) => {
  const { here, there } = hosts(t)
  const secret = await there.import(base)
  const open = await there.import(top)
  const [layer] = layersOf(there.store.folderOf(secret))
  const fetch = (image: ImageHash, piece: number | null): Promise<Uint8Array> =>
    here.exchange.partFetcher(image, () => [there.id])(piece, () => true, t.signal, layer)
  assert.equal((await fetch(secret, 0)).length, pieceBytes)
  there.privateImages.add(secret)
  for (const image of [secret, open])
    for (const piece of [null, 0]) await assert.rejects(fetch(image, piece), /no reachable member has it/)
})

test('an unpacked layer is shared, and vanishes with its last image', needs('bubblewrap'), async (t) => {
  const { here } = hosts(t)
  const unpacked = new UnpackedLayers(here.store.folder)
  const first = await here.import(base)
  const second = await here.import(base, top)
  await Promise.all([first, second].map((image) => unpacked.provide(image, false)))
  const all = join(here.store.folder, '../unpacked')
  const folder = join(all, readdirSync(all)[0] ?? '')
  const namesOf = (image: ImageHash): string[] =>
    layersOf(here.store.folderOf(image)).map((layer) => `${layer}-root`)
  assert.deepEqual(readdirSync(folder).toSorted(), namesOf(second).toSorted())
  await here.store.remove(second)
  await unpacked.sweep(Date.now())
  assert.deepEqual(readdirSync(folder).toSorted(), namesOf(first).toSorted())
  assert.ok(content.equals(readFileSync(join(folder, namesOf(first)[0] ?? '', 'base'))))
  await here.store.remove(first)
  await unpacked.sweep(Date.now())
  assert.deepEqual(readdirSync(folder), [])
})
