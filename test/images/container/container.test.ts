import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { constants, gzipSync, zstdCompressSync } from 'node:zlib'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import { type ImportedImage, importImage } from '#images/container/import.ts'
import { FileTree, type FolderNode } from '#images/container/tree.ts'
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
  withCapabilities
} from '../saved-image.ts'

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

  /** Imports an image with these layers, and returns the folder of its files. */
  async layers(...layers: (readonly Entry[])[]): Promise<string> {
    const packed = await Promise.all(layers.map(layerOf))
    const { hash } = await this.import(this.write('image.tar', await dockerArchive({ layers: packed })))
    return this.store.rootOf(hash)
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

test('later layers change, hide and link what earlier ones have', async (t) => {
  const root = await new World(t).layers(
    [
      ['data/gone', 'gone'],
      ['data/kept', 'kept'],
      ['old/deep/x', 'x'],
      ['usr/lib/so', 'so'],
      ['lib', '', { type: 'symlink', linkname: 'usr/lib' }],
      ['null', '', { type: 'character-device' }]
    ],
    [
      ['data/.wh.gone'],
      ['data/again', '', { type: 'link', linkname: './data/kept' }],
      ['old/deep/y', 'y'],
      ['old/.wh..wh..opq'],
      ['lib/more', 'more', { mode: 0o644 }]
    ]
  )
  assert.deepEqual(readdirSync(join(root, 'data')).toSorted(), ['again', 'kept'])
  assert.equal(readFileSync(join(root, 'data/again'), 'utf8'), 'kept')
  assert.deepEqual(readdirSync(join(root, 'old/deep')), ['y'])
  assert.equal(readlinkSync(join(root, 'lib')), 'usr/lib')
  assert.equal(readFileSync(join(root, 'usr/lib/more'), 'utf8'), 'more')
  assert.deepEqual(
    [lstatSync(join(root, 'usr/lib/more')).mode & 0o777, existsSync(join(root, 'null'))],
    [0o444, false]
  )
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
  const read = (path: string): Buffer => readFileSync(join(world.store.rootOf(hash), path))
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

test('keeps hard links, times, capabilities, /mnt and /var/tmp, also beside a similar image', async (t) => {
  const world = new World(t)
  const content = 'x'.repeat(100_000)
  const at = (seconds: number): { mtime: Date } => ({ mtime: new Date(seconds * 1_000) })
  const long = `opt/${'ő'.repeat(120)}`
  await world.layers([
    ['opt/a', content, at(5)],
    ['opt/b', '', { type: 'link', linkname: 'opt/a' }],
    ['opt/c', content, at(1)]
  ])
  const layer = await layerOf([
    ['opt/', '', at(4)],
    ...['a', 'b', 'c', 'd'].map((name): Entry => [`opt/${name}`, content, at(5)]),
    [long, '', { type: 'link', linkname: 'opt/d' }],
    ['opt/link', '', { type: 'symlink', linkname: long, ...at(6) }],
    ['mnt/kept', 'k'],
    ['var/tmp/kept', 'k', { pax: capabilityRecord }]
  ])
  const { hash } = await world.import(
    world.write('b.tar', await dockerArchive({ layers: [withCapabilities(layer)] }))
  )
  const path = (name: string): string => join(world.store.rootOf(hash), name)
  const stats = ['opt', 'opt/a', 'opt/b', 'opt/c', 'opt/d', long, 'opt/link'].map((name) =>
    lstatSync(path(name))
  )
  assert.deepEqual(
    stats.map(({ mtimeMs }) => mtimeMs / 1_000),
    [4, 5, 5, 5, 5, 5, 6]
  )
  assert.deepEqual(
    stats.map(({ ino }) => stats.findIndex((one) => one.ino === ino)),
    [0, 1, 2, 3, 4, 4, 6]
  )
  assert.equal(readFileSync(path('mnt/kept'), 'utf8'), 'k')
  assert.match(
    readFileSync(path('usr/lib/violin/attributes'), 'utf8'),
    new RegExp(` ${capabilities} './var/tmp/kept'\n`)
  )
  assert.deepEqual(await world.store.needsOf(hash), { format: 2, architecture: 'amd64' })
})

test('an image gets the commands that it lacks, and keeps its own', async (t) => {
  const root = await new World(t).layers([
    ['bin/ls', 'own'],
    ['lib/ld.so', 'own'],
    ['etc/fstab', 'theirs']
  ])
  assert.equal(readFileSync(join(root, 'bin/ls'), 'utf8'), 'own')
  assert.equal(existsSync(join(root, 'usr/bin/ls')), false)
  for (const path of ['bin/sh', 'usr/bin/ip', 'usr/lib/violin/bin/ls'])
    assert.equal(readlinkSync(join(root, path)), '/usr/lib/violin/busybox', path)
  assert.equal(readlinkSync(join(root, 'lib/violin')), '/usr/lib/violin')
  assert.equal(existsSync(join(root, 'etc/fstab')), false)
  assert.equal(statSync(join(root, 'usr/lib/violin/busybox')).mode & 0o777, 0o555)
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

test('no sequence of entries and links leads out of the tree', async () => {
  const name = fc.constantFrom('a', 'b', 'c', '..', '.', '')
  const path = fc.array(name, { minLength: 1, maxLength: 4 }).map((names) => names.join('/'))
  const step = fc.tuple(
    fc.constantFrom('addFolder', 'addFile', 'addLink', 'addHardLink', 'hide', 'hideContent', 'nextLayer'),
    path,
    path
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const tree = new FileTree()
      for (const [verb, at, other] of steps)
        try {
          if (verb === 'addFolder' || verb === 'nextLayer') tree[verb](at)
          else tree[verb](at, other)
        } catch (error: unknown) {
          if (!(error instanceof ViolinError)) throw error
        }
      checkFolder(tree.root, new Set())
    })
  )
})

/** Asserts that all folders are at their own paths, each once, and that no name is a way elsewhere. */
function checkFolder(folder: FolderNode, seen: Set<FolderNode>): void {
  assert.ok(!seen.has(folder))
  seen.add(folder)
  for (const [name, node] of folder.children) {
    assert.doesNotMatch(name, /^\.{0,2}$|\//)
    if (node.kind !== 'folder') continue
    assert.equal(node.path, folder.path === '' ? name : `${folder.path}/${name}`)
    checkFolder(node, seen)
  }
}

test('a file that is larger than the limit is refused at its header', async (context) => {
  const world = new World(context)
  const header = Buffer.from(await layerOf([['layer.tar', 'x']])).subarray(0, 512)
  // A size of 20 GiB in base 256, and the checksum that results from it.
  header.fill(0, 124, 136).writeUInt8(0x80, 124)
  header.writeUIntBE(20 * 2 ** 30, 130, 6)
  const sum = header.fill(' ', 148, 156).reduce((total, byte) => total + byte, 0)
  header.write(`${sum.toString(8).padStart(6, '0')}\0`, 148)
  await world.refuses(world.write('large.tar', header), /unpacks to over 16 GiB/)
})
