/** Pulls of images from honest, faulty and slow sources. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import {
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { decodeManifest, encodeManifest, Extents, type ImageHash, pieceBytes } from '#core/spec/image.ts'
import { type FetchPart, pullImage, type PullProgress } from '#images/pull.ts'
import { ImageStore } from '#images/store.ts'
import { readExtents, sealTree } from '#images/tree.ts'

const pieces = 7
const timed = ['bin', 'usr', 'usr/bin/large']
const never = new AbortController().signal

interface World {
  readonly image: ImageHash
  readonly source: ImageStore
  readonly target: ImageStore
}

/** Returns a store with an image of seven pieces, and an empty one. */
async function world(context: TestContext): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-pull-'))
  context.after(() => rmSync(folder, { recursive: true, force: true }))
  const source = new ImageStore(join(folder, 'source'))
  const target = new ImageStore(join(folder, 'target'))
  const staging = await source.staging()
  const root = join(staging, 'root')
  mkdirSync(join(root, 'usr/bin'), { recursive: true })
  writeFileSync(join(root, 'usr/bin/large'), randomBytes(3 * pieceBytes + 5), { mode: 0o755 })
  writeFileSync(join(root, 'usr/empty'), '')
  writeFileSync(join(root, 'usr/rest'), randomBytes((pieces - 3) * pieceBytes - 100))
  symlinkSync('usr/bin', join(root, 'bin'))
  const sealed = decodeManifest(await sealTree(root))
  assert.ok('entries' in sealed)
  // Release 0.6.0 imported container images with hard links and times.
  linkSync(join(root, 'usr/bin/large'), join(root, 'usr/same'))
  const all = [...sealed.entries, { kind: 'hard-link', path: 'usr/same', target: 'usr/bin/large' } as const]
  const entries = all.map((entry) => ({
    ...entry,
    modified: Math.max(0, timed.indexOf(entry.kind === 'hard-link' ? entry.target : entry.path))
  }))
  return {
    image: await source.add(staging, encodeManifest({ ...sealed, format: 2, entries })),
    source,
    target
  }
}

/** Returns a source that answers correctly. */
function honest({ image, source }: World): (piece: number | null) => Promise<Uint8Array> {
  return async (piece) => {
    const read = await source.manifest(image)
    assert.ok(read !== null && 'entries' in read.manifest)
    if (piece === null) return read.bytes
    return readExtents(source.rootOf(image), new Extents(read.manifest.entries).ofPiece(piece))
  }
}

/** Returns a fetch function that asks the sources in turn for a valid piece, and logs the requests. */
function fetching(
  sources: readonly ((piece: number | null) => Promise<Uint8Array>)[],
  requests: (number | null)[] = []
): FetchPart {
  return async (piece, isRight) => {
    requests.push(piece)
    for (const source of sources) {
      const bytes = await source(piece)
      if (isRight(bytes)) return bytes
    }
    throw new Error('nobody has it')
  }
}

function assertSameImage(world: World): void {
  const from = world.source.rootOf(world.image)
  const to = world.target.rootOf(world.image)
  assert.equal(lstatSync(join(to, 'usr/same')).ino, lstatSync(join(to, 'usr/bin/large')).ino)
  assert.deepEqual(
    timed.map((path) => lstatSync(join(to, path)).mtimeMs),
    [0, 1_000, 2_000]
  )
  for (const path of ['usr/bin/large', 'usr/empty', 'usr/rest']) {
    assert.ok(readFileSync(join(from, path)).equals(readFileSync(join(to, path))), path)
    assert.equal(statSync(join(from, path)).mode, statSync(join(to, path)).mode, path)
  }
  assert.equal(readlinkSync(join(to, 'bin')), 'usr/bin')
}

test('pulls an image unchanged, and reports progress', async (t) => {
  const here = await world(t)
  const progress: PullProgress[] = []
  await pullImage(here.target, here.image, {
    fetch: fetching([honest(here)]),
    onProgress: (one) => progress.push(one),
    signal: never
  })
  assertSameImage(here)
  assert.equal(progress.length, pieces)
  assert.equal(progress.at(-1)?.bytes, progress.at(-1)?.totalBytes)
  assert.equal(existsSync(join(here.target.folder, `.pull-${here.image}`)), false)
  assert.equal((await here.target.list()).length, 1)
})

test('asks another source for damaged pieces, and stores nothing if none has them', async (t) => {
  const here = await world(t)
  const liar = async (piece: number | null): Promise<Uint8Array> => {
    const bytes = Uint8Array.from(await honest(here)(piece))
    bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1
    return bytes
  }
  const requests: (number | null)[] = []
  await assert.rejects(
    pullImage(here.target, here.image, { fetch: fetching([liar], requests), signal: never }),
    /nobody has it/
  )
  assert.deepEqual(requests, [null])
  assert.deepEqual(await here.target.list(), [])
  await pullImage(here.target, here.image, { fetch: fetching([liar, honest(here)]), signal: never })
  assertSameImage(here)
})

test('an interrupted pull fetches only missing and damaged pieces', async (t) => {
  const here = await world(t)
  const broken = async (piece: number | null): Promise<Uint8Array> => {
    if (piece !== null && piece >= 5) throw new Error('broken off')
    return honest(here)(piece)
  }
  await assert.rejects(
    pullImage(here.target, here.image, { fetch: fetching([broken]), signal: never }),
    /broken off/
  )
  const content = join(here.target.folder, `.pull-${here.image}`, 'content')
  assert.equal(statSync(content).size, 5 * pieceBytes)
  // Damages the fourth piece and truncates the last one.
  truncateSync(content, 4 * pieceBytes + 100)
  const bytes = readFileSync(content)
  bytes[3 * pieceBytes + 7] = (bytes[3 * pieceBytes + 7] as number) ^ 1
  writeFileSync(content, bytes)
  const requests: (number | null)[] = []
  await pullImage(here.target, here.image, { fetch: fetching([honest(here)], requests), signal: never })
  assert.deepEqual(requests, [3, 4, 5, 6])
  assertSameImage(here)
})

test('fetches at most four pieces at a time, and none after a cancellation', async (t) => {
  const here = await world(t)
  const stop = new AbortController()
  let underWay = 0
  let most = 0
  const slow: FetchPart = async (piece, _isRight, signal) => {
    most = Math.max(most, ++underWay)
    if (piece === 2) stop.abort(new Error('stopped'))
    signal.throwIfAborted()
    const bytes = await honest(here)(piece)
    underWay--
    return bytes
  }
  await assert.rejects(pullImage(here.target, here.image, { fetch: slow, signal: stop.signal }), /stopped/)
  assert.ok(most > 1 && most <= 4, `${most} pieces`)
  assert.deepEqual(await here.target.list(), [])
})

test('rejects a large image after its manifest, before its content', async (t) => {
  const here = await world(t)
  const requests: (number | null)[] = []
  const accept = (): Promise<void> => Promise.reject(new Error('too large'))
  const pulling = pullImage(here.target, here.image, {
    fetch: fetching([honest(here)], requests),
    accept,
    signal: never
  })
  await assert.rejects(pulling, /too large/)
  assert.deepEqual(requests, [null])
})
