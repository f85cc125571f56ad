import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { constants, gzipSync, zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import { type ImportedImage, importImage } from '#images/container/import.ts'
import { TreeBuilder } from '#images/container/tree-builder.ts'
import { decodeLayer, encodeLayer } from '#core/spec/layer.ts'
import { layerFolder, layersOf, readRoot } from '#images/layers/stored.ts'
import { entriesOf, type FolderNode, nodeAt, ofRoot } from '#images/layers/tree.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { ImageStore } from '#images/store.ts'
import { fileNeeds } from '../../support/abilities.ts'
import {
  capabilities,
  capabilityRecord,
  dockerArchive,
  type Entry,
  layerOf,
  ociFiles,
  withCapabilities,
  writeChecksum
} from '../saved-image.ts'
import { contentAt, namesAt, storedFile } from '../stored-files.ts'

await fileNeeds('the guest system')

class World {
  readonly folder: string
  readonly store: ImageStore

  constructor(context: TestContext) {
    this.folder = mkdtempSync(join(tmpdir(), 'violin-container-'))
    context.after(() => rmSync(this.folder, { recursive: true, force: true }))
    this.store = new ImageStore(join(this.folder, 'images'))
  }

  path(...names: string[]): string {
    return join(this.folder, ...names)
  }

  write(name: string, content: Uint8Array): string {
    writeFileSync(this.path(name), content)
    return this.path(name)
  }

  import(file: string, name: string | null = null): Promise<ImportedImage> {
    return importImage(file, name, this.store, () => undefined)
  }

  /** Imports an image with these layers, and returns its root. */
  async layers(...layers: (readonly Entry[])[]): Promise<FolderNode> {
    const packed = await Promise.all(layers.map(layerOf))
    const { hash } = await this.import(this.write('image.tar', await dockerArchive({ layers: packed })))
    return readRoot(this.store.folderOf(hash))
  }

  /** Asserts that an import fails with this message, and leaves nothing in the store. */
  async refuses(file: string, why: RegExp): Promise<void> {
    await assert.rejects(this.import(file), (error: unknown) => {
      assert.ok(error instanceof ViolinError, String(error))
      assert.match(`${error.message}; ${error.remedy}`, why)
      assert.doesNotMatch(error.message, /\n/)
      return true
    })
    assert.deepEqual(readdirSync(this.store.folder), [])
  }
}

function targetAt(root: FolderNode, path: string): string | null {
  const node = nodeAt(root, path)
  return node?.kind === 'link' ? node.target : null
}

test('a link at /run becomes a folder that leads to the entries of its target', async (t) => {
  const root = await new World(t).layers([
    ['var/run/app/pid', '1'],
    ['var/run/violin', 'reserved'],
    ['run', '', { type: 'symlink', linkname: 'var/run' }]
  ])
  assert.equal(nodeAt(root, 'run')?.kind, 'folder')
  assert.equal(nodeAt(root, 'run/app/pid')?.kind, 'file')
  assert.equal(nodeAt(root, 'run/violin'), null)
})

test('all formats and compressions of an image give the same image', async (t) => {
  const world = new World(t)
  const layers = [
    await layerOf([
      ['etc/motd', 'hello'],
      ['scripts/run', 'run']
    ]),
    await layerOf([['etc/more', 'x']])
  ]
  const config = { Env: ['PATH=/app', 'A=b=c'], Entrypoint: ['run', 'a b'], WorkingDir: '/srv', User: 'web' }
  const saved = { layers, config }
  const first = await world.import(world.write('docker.tar', await dockerArchive(saved)))
  assert.equal(first.name, 'web')
  assert.equal(await world.store.find(imageNameOf('example.org/some/web:1.2')), first.hash)
  assert.deepEqual(first.program, {
    env: { PATH: '/app:/usr/sbin:/usr/bin:/sbin:/bin', A: 'b=c' },
    argv: ['run', 'a b'],
    entrypointWords: 2,
    hasInitFiles: true,
    folder: '/srv',
    user: 'web',
    stopSignal: 'TERM',
    volumes: [],
    ports: [],
    health: null
  })
  for (const stored of [undefined, gzipSync, zstdCompressSync]) {
    const files = ociFiles(stored === undefined ? saved : { ...saved, stored })
    const folder = world.path('folder')
    for (const [name, content = ''] of files) {
      mkdirSync(dirname(join(folder, name)), { recursive: true })
      writeFileSync(join(folder, name), content)
    }
    const archive = world.write('My_lab.oci.tar', gzipSync(await layerOf(files)))
    const imported = [await world.import(archive), await world.import(folder)]
    assert.deepEqual(
      imported.map(({ name, hash }) => [name, hash]),
      [
        ['my-lab', first.hash],
        ['folder', first.hash]
      ]
    )
    rmSync(folder, { recursive: true })
  }
})

test('an image that podman built is found with and without `localhost/`', async (t) => {
  const world = new World(t)
  const saved = { layers: [await layerOf([['etc/motd', 'hello']])], reference: 'localhost/mine:2' }
  const { hash } = await world.import(world.write('mine.tar', await dockerArchive(saved)))
  for (const name of ['mine', imageNameOf('mine:2'), imageNameOf('localhost/mine:2')])
    assert.equal(await world.store.find(name), hash)
})

test('later layers change and hide what earlier ones have, and follow only their own links', async (t) => {
  const root = await new World(t).layers(
    [
      ['data/gone', 'gone'],
      ['data/kept', 'kept'],
      ['old/deep/x', 'x'],
      ['opt/real/so', 'so'],
      ['lower', '', { type: 'symlink', linkname: 'opt/real' }],
      ['null', '', { type: 'character-device' }]
    ],
    [
      ['data/.wh.gone'],
      ['old/deep/y', 'y'],
      ['old/.wh..wh..opq'],
      ['lower/more', 'more'],
      ['own', '', { type: 'symlink', linkname: '/data' }],
      ['own/new', 'new']
    ]
  )
  assert.deepEqual(
    ['data', 'old/deep', 'opt/real', 'lower'].map((path) => namesAt(root, path)),
    [['kept', 'new'], ['y'], ['so'], ['more']]
  )
  assert.equal(nodeAt(root, 'null'), null)
})

test('a hard link must name a file of its own layer', async (t) => {
  const layers = new World(t).layers([['a', 'a']], [['b', '', { type: 'link', linkname: 'a' }]])
  await assert.rejects(layers, /"b" is a hard link to "a", which is not a file of its layer/)
})

test('imports /var as a link, a name with a control character, and pipes', async (t) => {
  const root = await new World(t).layers(
    [
      ['data/var/kept', 'kept'],
      ['var', '', { type: 'symlink', linkname: 'data/var' }],
      ['Icon\r', 'icon'],
      ['replaced', 'file']
    ],
    [
      ['replaced', '', { type: 'fifo' }],
      ['same', '', { type: 'link', linkname: 'replaced' }]
    ]
  )
  assert.equal(targetAt(root, 'var'), 'data/var')
  assert.deepEqual(
    ['var/kept', 'Icon\r'].map((path) => String(contentAt(root, path))),
    ['kept', 'icon']
  )
  assert.equal(nodeAt(root, 'replaced')?.kind, 'pipe')
  assert.equal(nodeAt(root, 'same'), nodeAt(root, 'replaced'))
})

test('two Latin-1 names that differ in an accent are two files', async (t) => {
  const world = new World(t)
  const names = ['caf\xe9', 'caf\xe8']
  const layer = Buffer.from(await layerOf(names.map((name) => ['cafe', name])))
  for (const [index, name] of names.entries()) {
    const header = layer.subarray(index * 1_024).subarray(0, 512)
    header.write(name, 'latin1')
    writeChecksum(header)
  }
  const { hash } = await world.import(world.write('a.tar', await dockerArchive({ layers: [layer] })))
  assert.deepEqual(
    names.map((name) => String(storedFile(world.store.folderOf(hash), name))),
    names
  )
})

test('a second import unpacks only new layers, and shares the others until the last image goes', async (t) => {
  const world = new World(t)
  const { store } = world
  const base = await layerOf([['base', randomBytes(100_000)]])
  const first = await world.import(world.write('a.tar', await dockerArchive({ layers: [base] })))
  const firstBytes = await store.totalBytes()
  const file = world.write('b.tar', await dockerArchive({ layers: [base, await layerOf([['top', 'x']])] }))
  const steps: string[] = []
  const second = await importImage(file, null, store, (step) => steps.push(step))
  assert.deepEqual(
    steps.filter((step) => step.startsWith('unpacking')),
    ['unpacking layer 2 of 2']
  )
  assert.equal(await store.totalBytes(), firstBytes + 4_096)
  const folder = store.folderOf(second.hash)
  const linkCounts = (): number[] =>
    layersOf(folder).map((layer) => statSync(join(layerFolder(folder, layer), 'content')).nlink)
  assert.deepEqual(linkCounts(), [2, 1, 2])
  await store.remove(first.hash)
  assert.deepEqual([linkCounts(), storedFile(folder, 'base').length], [[1, 1, 1], 100_000])
  await store.remove(second.hash)
  assert.deepEqual(readdirSync(store.folder, { recursive: true }), ['names'])
})

test('two imports of one image at once both finish', async (t) => {
  const world = new World(t)
  const content = randomBytes(3_000_000)
  const file = world.write('a.tar', await dockerArchive({ layers: [await layerOf([['a', content]])] }))
  const [first, second] = await Promise.all([world.import(file), world.import(file)])
  assert.equal(first.hash, second.hash)
  assert.deepEqual(readdirSync(world.store.folder).toSorted(), [first.hash, 'names'])
  assert.ok(content.equals(storedFile(world.store.folderOf(first.hash), 'a')))
})

test('imports layers that end early, are empty, or have several frames', async (t) => {
  const world = new World(t)
  const large = randomBytes(300_000)
  const whole = await layerOf([
    ['large', large],
    ['etc/a', 'a']
  ])
  const unpadded = whole.subarray(0, Buffer.from(whole).lastIndexOf('a') + 1)
  const skippable = Buffer.from('502a4d1803000000746f63', 'hex')
  const params = { [constants.ZSTD_c_checksumFlag]: 1 }
  const inFrames = (layer: Uint8Array): Buffer =>
    Buffer.concat(
      [layer.subarray(0, 700), layer.subarray(700)].flatMap((part) => [
        skippable,
        zstdCompressSync(part, { params })
      ])
    )
  const layers = [whole, whole.subarray(0, -512), whole.subarray(0, -1024), unpadded, new Uint8Array()]
  const { hash } = await world.import(world.write('a.tar', await dockerArchive({ layers, stored: inFrames })))
  const read = (path: string): Buffer => storedFile(world.store.folderOf(hash), path)
  assert.deepEqual([read('large'), String(read('etc/a'))], [large, 'a'])
  const other = new World(t)
  for (const saved of [
    { layers: [whole.subarray(0, 2_000)] },
    { layers: [whole], stored: (layer: Uint8Array) => inFrames(layer).subarray(0, -5) }
  ])
    await other.refuses(
      other.write('b.tar', await dockerArchive(saved)),
      /not a whole tar archive: it is cut off/
    )
})

test('imports a layer of zstd:chunked from which podman dropped the last zeros', async (t) => {
  const world = new World(t)
  const stored = (layer: Uint8Array): Uint8Array => zstdCompressSync(layer.subarray(0, -512))
  const saved = { layers: [await layerOf([['a', 'text']])], stored }
  await world.refuses(world.write('a.tar', await layerOf(ociFiles(saved))), /its layer 1 is damaged/)
  const annotations = { 'io.containers.zstd-chunked.manifest-position': '1:2:3:1' }
  await world.import(world.write('a.tar', await layerOf(ociFiles({ ...saved, annotations }))))
})

test('keeps owners, modes, hard links, times, capabilities, /mnt and /var/tmp', async (t) => {
  const world = new World(t)
  const content = 'x'.repeat(100_000)
  const at = (seconds: number): { mtime: Date } => ({ mtime: new Date(seconds * 1_000) })
  const long = `opt/${'ő'.repeat(120)}`
  const layer = await layerOf([
    ['opt/', '', at(4)],
    ...['a', 'b', 'c', 'd'].map((name): Entry => [`opt/${name}`, content, at(5)]),
    [long, '', { type: 'link', linkname: 'opt/d' }],
    ['opt/link', '', { type: 'symlink', linkname: long, ...at(6) }],
    ['mnt/kept', 'k', { uid: 7, gid: 8, mode: 0o4640, ...at(7) }],
    ['var/tmp/kept', 'k', { pax: capabilityRecord, ...at(8) }]
  ])
  const { hash } = await world.import(
    world.write('b.tar', await dockerArchive({ layers: [withCapabilities(layer)] }))
  )
  const root = readRoot(world.store.folderOf(hash))
  const paths = ['opt', 'opt/a', 'opt/b', 'opt/d', long, 'opt/link', 'mnt/kept', 'var/tmp/kept']
  const nodes = paths.map((path) => nodeAt(root, Buffer.from(path).toString('latin1')))
  assert.deepEqual(
    nodes.map((node) => node !== null && 'attributes' in node && node.attributes),
    [
      ...[4, 5, 5, 5, 5].map((seconds) => ofRoot(0o755, seconds)),
      ofRoot(0o777, 6),
      { uid: 7, gid: 8, mode: 0o4640, modified: 7 },
      { ...ofRoot(0o755, 8), capabilities }
    ]
  )
  assert.deepEqual(
    nodes.map((node) => nodes.indexOf(node)),
    [0, 1, 2, 3, 3, 5, 6, 7]
  )
  assert.deepEqual(await world.store.needsOf(hash), { format: 4, architecture: 'amd64' })
})

test('an image gets the commands that it lacks, and keeps its own', async (t) => {
  const root = await new World(t).layers([
    ['bin/ls', 'own'],
    ['lib/ld.so', 'own'],
    ['etc/fstab', 'theirs']
  ])
  assert.equal(String(contentAt(root, 'bin/ls')), 'own')
  for (const path of ['usr/bin/ls', 'etc/fstab']) assert.equal(nodeAt(root, path), null, path)
  for (const path of ['bin/sh', 'usr/lib/violin/bin/ls'])
    assert.equal(targetAt(root, path), '/usr/lib/violin/busybox', path)
  assert.equal(targetAt(root, 'lib/violin'), '/usr/lib/violin')
  for (const path of ['usr/lib/violin/busybox', 'usr/bin/ip']) assert.equal(nodeAt(root, path)?.kind, 'file')
})

test('rejects what is damaged, incomplete or for other machines, in one line', async (t) => {
  const world = new World(t)
  const layers = [await layerOf([['a', 'text']])]
  const whole = await dockerArchive({ layers })
  const changed = (layer: Uint8Array): Uint8Array => Buffer.from(layer).fill('x', 512, 513)
  const archives: [Uint8Array, RegExp][] = [
    [Buffer.from('no archive'), /cannot be imported: it is not a whole tar archive/],
    [whole.subarray(0, whole.length / 2), /it is not a whole tar archive/],
    [gzipSync(whole).subarray(0, 200), /it is not a whole tar archive/],
    [await layerOf([['etc/motd', 'a layer']]), /it has no file "index.json"/],
    [await layerOf([['manifest.json', '[{}]']]), /its manifest.json is not valid: 0.Config /],
    [await dockerArchive({ layers, stored: changed }), /its layer 1 is damaged/],
    [
      await layerOf(
        ociFiles({ layers }).map(([name, content = '']) => [name, name === 'index.json' ? content : 'x'])
      ),
      /sha256:[0-9a-f]{64} is damaged/
    ],
    [
      await dockerArchive({ layers, architecture: 'arm64' }),
      /is for linux\/arm64, and this host is linux\/amd64; .*--platform linux\/amd64/
    ]
  ]
  for (const [bytes, why] of archives) await world.refuses(world.write('bad.tar', bytes), why)
  const bad: [Entry, RegExp][] = [
    [['../out', 'x'], /the path "\.\.\/out" leads out of the image/],
    [['x', '', { type: 'link', linkname: '../../etc/passwd' }], /leads out of the image/],
    [['x', '', { type: 'link', linkname: 'none' }], /is a hard link to "none", which is not a file/],
    [['usr', '', { type: 'symlink', linkname: '/tmp' }], /its \/usr is not a folder/]
  ]
  for (const [entry, why] of bad) {
    const archive = await dockerArchive({ layers: [await layerOf([entry])] })
    await world.refuses(world.write('bad.tar', archive), why)
  }
  await assert.rejects(world.import(world.path('none.tar')), /none.tar cannot be read/)
  for (const name of ['host', 'No!'])
    await assert.rejects(world.import('x', name), /built-in|not a valid name/)
})

test('every sequence of entries and links gives a layer that other hosts accept', async () => {
  const name = fc.constantFrom('a', 'b', 'c', '..', '.', '')
  const path = fc.array(name, { minLength: 1, maxLength: 4 }).map((names) => names.join('/'))
  const step = fc.tuple(
    fc.constantFrom('addFolder', 'addFile', 'addLink', 'addHardLink', 'hide', 'hideContent'),
    path,
    path
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const tree = new TreeBuilder()
      const attributes = ofRoot(0o755)
      for (const [verb, at, other] of steps)
        try {
          if (verb === 'addFolder') tree.addFolder(at, attributes)
          else if (verb === 'addFile') tree.add(at, { kind: 'file', attributes, source: '', at: 0, bytes: 0 })
          else if (verb === 'addLink') tree.add(at, { kind: 'link', attributes, target: other })
          else tree[verb](at, other)
        } catch (error: unknown) {
          if (!(error instanceof ViolinError)) throw error
        }
      decodeLayer(encodeLayer({ entries: entriesOf(tree.root), contentBytes: 0, pieces: [] }))
    })
  )
})

test('a file that is larger than the limit is refused at its header', async (context) => {
  const world = new World(context)
  const header = Buffer.from(await layerOf([['layer.tar', 'x']])).subarray(0, 512)
  // A size of 20 GiB in base 256, and the checksum that results from it.
  header.fill(0, 124, 136).writeUInt8(0x80, 124)
  header.writeUIntBE(20 * 2 ** 30, 130, 6)
  writeChecksum(header)
  await world.refuses(world.write('large.tar', header), /unpacks to over 16 GiB/)
})
