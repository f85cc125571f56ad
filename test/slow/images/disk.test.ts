/** Disk images, made by qemu-img: their import, and their way to another host. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { gzipSync } from 'node:zlib'
import {
  decodeManifest,
  encodeManifest,
  Extents,
  type ImageHash,
  imageLimits,
  pieceBytes
} from '#core/spec/image.ts'
import { findDisk } from '#images/disk/find.ts'
import { hashOfPiece } from '#images/disk/holes.ts'
import { importFile } from '#images/import-file.ts'
import { pullImage } from '#images/pull.ts'
import { ImageStore } from '#images/store.ts'
import { readExtents } from '#images/tree.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { storedFile } from '../../images/stored-files.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-disk-'))
after(() => rmSync(folder, { recursive: true, force: true }))

const newStore = (): ImageStore => new ImageStore(mkdtempSync(join(folder, 'store-')))
const qemuImg = (...words: string[]): unknown => execFileSync('qemu-img', words, { cwd: folder })
const add = (store: ImageStore, file: string) => importFile(join(folder, file), null, store, () => undefined)
const usedBytes = (path: string): number => statSync(path).blocks * 512

/** A disk with a boot sector, data in its middle, and holes. */
const raw = Buffer.alloc(40 * pieceBytes + 512)
raw.writeUInt16BE(0x55aa, 510)
randomBytes(1000).copy(raw, 20 * pieceBytes - 500)
writeFileSync(join(folder, 'system.img'), raw)
qemuImg('convert', '-f', 'raw', '-O', 'qcow2', 'system.img', 'system.qcow2')

/** Pulls an image as another host does; returns the pieces that it asked for. */
async function pull(from: ImageStore, image: ImageHash, to: ImageStore, failAt = -1): Promise<Set<number>> {
  const { bytes, manifest } = (await from.manifest(image)) ?? assert.fail()
  assert.ok('entries' in manifest)
  const asked = new Set<number>()
  const fetch = async (piece: number | null): Promise<Uint8Array> => {
    if (piece === null) return bytes
    if (piece === failAt) throw new Error('interrupted')
    asked.add(piece)
    return readExtents(from.rootOf(image), new Extents(manifest.entries).ofPiece(piece))
  }
  await pullImage(to, image, { fetch, signal: new AbortController().signal })
  return asked
}

test('imports qcow2 and raw under the name of the file, and records the format', async () => {
  for (const [file, format] of [
    ['system.qcow2', 'qcow2'],
    ['system.img', 'raw']
  ] as const) {
    const store = newStore()
    const { hash } = await add(store, file)
    const disk = findDisk(store.rootOf(hash)) ?? assert.fail()
    assert.equal(disk.format, format)
    qemuImg('compare', '-f', 'raw', '-F', format, 'system.img', disk.path)
    assert.deepEqual(
      (await store.list()).map(({ names, disk: listed }) => [names, listed]),
      [[['system'], format]]
    )
  }
})

test('a compressed disk is the same image, and a truncated one is refused', async () => {
  const store = newStore()
  const packed = gzipSync(raw)
  writeFileSync(join(folder, 'packed.img.gz'), packed)
  assert.equal((await add(store, 'packed.img.gz')).hash, (await add(store, 'system.img')).hash)
  writeFileSync(join(folder, 'cut.img.gz'), packed.subarray(0, -100))
  await assert.rejects(add(store, 'cut.img.gz'), { message: /cut.img.gz cannot be imported: it is damaged/ })
})

test('holes are neither stored nor transferred, also after an interruption', async () => {
  const first = newStore()
  const second = newStore()
  const { hash } = await add(first, 'system.img')
  await assert.rejects(pull(first, hash, second, 20), /interrupted/)
  assert.deepEqual(await pull(first, hash, second), new Set([0, 20, 40]))
  for (const store of [first, second]) {
    const { path } = findDisk(store.rootOf(hash)) ?? assert.fail()
    assert.ok(readFileSync(path).equals(raw))
    assert.ok(usedBytes(path) < 4 * pieceBytes)
    assert.equal(statSync(path).mode & 0o777, 0o444)
    assert.equal((await store.list())[0]?.bytes, 3 * pieceBytes + 512)
  }
})

test('the manifest of the largest disk can be read, and no larger one', () => {
  const manifest = (bytes: number): Uint8Array =>
    encodeManifest({
      format: 3,
      entries: [{ kind: 'file', path: 'disk.raw', executable: false, bytes }],
      pieces: Array.from<Uint8Array>({ length: Math.ceil(bytes / pieceBytes) }).fill(new Uint8Array(32))
    })
  const largest = decodeManifest(manifest(imageLimits.diskBytes))
  assert.equal('pieces' in largest && largest.pieces.length, 262_144)
  assert.throws(() => manifest(imageLimits.diskBytes + 1), RangeError)
})

const otherFiles = {
  backing: ['-F', 'raw', '-b', 'system.img'],
  data: ['-o', 'data_file=external.raw']
}
for (const [kind, options] of Object.entries(otherFiles))
  test(`refuses a disk that names a ${kind} file, also from another host`, async () => {
    const refusal = { code: 'refused', message: new RegExp(`the disk names a ${kind} file`) }
    qemuImg('create', '-f', 'qcow2', ...options, `${kind}.qcow2`, '1M')
    const hostile = newStore()
    const store = newStore()
    await assert.rejects(add(store, `${kind}.qcow2`), refusal)
    assert.deepEqual(readdirSync(store.folder), [])

    const bytes = readFileSync(join(folder, `${kind}.qcow2`)).subarray(0, pieceBytes)
    const staging = await hostile.staging()
    await mkdir(join(staging, 'root'))
    await writeFile(join(staging, 'root/disk.qcow2'), bytes)
    const entries = [{ kind: 'file', path: 'disk.qcow2', executable: false, bytes: bytes.length }] as const
    const hash = await hostile.add(
      staging,
      encodeManifest({ format: 3, entries, pieces: [hashOfPiece(bytes)] })
    )
    await assert.rejects(pull(hostile, hash, store), refusal)
    assert.ok(!store.has(hash))
    assert.throws(() => findDisk(hostile.rootOf(hash)), refusal)
  })

test('a tree with a file of that name is no disk image, and a disk image has no other entries', async () => {
  const store = newStore()
  const staging = await store.staging()
  await mkdir(join(staging, 'root'))
  await writeFile(join(staging, 'root/disk.raw'), 'text')
  assert.equal(findDisk(store.rootOf(await store.seal(staging))), null)
  const entries = [{ kind: 'link', path: 'disk.raw', target: '/etc/passwd' }] as const
  assert.throws(() => decodeManifest(encodeManifest({ format: 3, entries, pieces: [] })), /other entries/)
})

test('says how to convert the disks of other programs', async () => {
  for (const format of ['vmdk', 'vdi', 'vhdx', 'vpc']) {
    qemuImg('create', '-f', format, `other.${format}`, '1M')
    await assert.rejects(add(newStore(), `other.${format}`), { remedy: /qemu-img convert -O qcow2/ })
  }
})

test('a container archive that takes many reads is imported whole', async () => {
  const content = randomBytes(3 * 2 ** 20)
  const store = newStore()
  writeFileSync(
    join(folder, 'web.tar'),
    await dockerArchive({ layers: [await layerOf([['data', content]])] })
  )
  const { hash } = await add(store, 'web.tar')
  assert.ok(content.equals(storedFile(store.folderOf(hash), 'data')))
})

/** Checks that a disk is imported, and that its first bytes are not, for each of these lengths. */
async function refusesCuts(file: string, lengths: (whole: number) => readonly number[]): Promise<void> {
  await add(newStore(), file)
  const whole = readFileSync(join(folder, file))
  for (const length of lengths(whole.length)) {
    const store = newStore()
    writeFileSync(join(folder, 'cut'), whole.subarray(0, length))
    const refusal = { code: 'refused', message: /it is cut off/, remedy: /download it again/ }
    await assert.rejects(add(store, 'cut'), refusal, `${length} bytes of ${file}`)
    assert.deepEqual(readdirSync(store.folder), [])
  }
}

test('refuses a qcow2 file that is cut off, in a table or in its data', async () => {
  // The last cluster of the disk is partial, and its content can be compressed.
  const content = Buffer.from(randomBytes(150_016).toString('hex'))
  writeFileSync(join(folder, 'text.img'), content)
  for (const options of [
    [],
    ['-c'],
    ['-c', '-o', 'compression_type=zstd,cluster_size=4k'],
    ['-o', 'compat=0.10,cluster_size=512'],
    ['-o', 'extended_l2=on'],
    ['-o', 'preallocation=metadata']
  ]) {
    qemuImg('convert', '-f', 'raw', '-O', 'qcow2', ...options, 'text.img', 'text.qcow2')
    await refusesCuts('text.qcow2', (whole) => [600, 100_000, whole - 70_000, whole - 513])
  }
  qemuImg('create', '-f', 'qcow2', 'empty.qcow2', '1G')
  await refusesCuts('empty.qcow2', (whole) => [whole - 1])
})

test('refuses a raw disk that ends before its last partition', async () => {
  for (const label of ['dos', 'gpt']) {
    writeFileSync(join(folder, label), Buffer.alloc(4 * 2 ** 20))
    const input = `label: ${label}\nstart=2MiB,size=1MiB\nstart=1MiB,size=1MiB\n`
    execFileSync('sfdisk', ['-q', '--no-tell-kernel', label], { cwd: folder, input })
    // The rest of the disk is unused, or has the copy of the GPT.
    truncateSync(join(folder, label), 3 * 2 ** 20)
    await refusesCuts(label, (whole) => [1_024, whole - 1])
  }
  writeFileSync(join(folder, 'code.img'), Buffer.concat([Buffer.alloc(510, 0x90), raw.subarray(510, 512)]))
  await add(newStore(), 'code.img')
})
