/** Pulls of images between two daemons, and their cancellation. */
import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { type ImageHash, pieceBytes } from '#core/spec/image.ts'
import { digestNameOf, imageNameOf, requireReference } from '#core/spec/image-reference.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { Images } from '#daemon/images/images.ts'
import type { Peers } from '#daemon/peers/peers.ts'
import type { Records } from '#daemon/records/records.ts'
import { findRemoteImage } from '#images/container/registry.ts'
import { RegistrySession } from '#images/container/registry-session.ts'
import { ImageStore } from '#images/store.ts'
import { memoryStore } from '../../store/memory-store.ts'
import { startRegistry } from '../../images/registry.ts'
import { layerOf } from '../../images/saved-image.ts'
import { FakeNetwork } from '../fake-mesh.ts'

const pieces = 7
const here = 'here' as HostId
const there = 'there' as HostId

interface World {
  readonly image: ImageHash
  readonly images: Images
  /** Images of the other host. */
  readonly sourceImages: Images
  /** VIOLINs that both hosts know. */
  readonly violins: Map<string, ViolinView>
  readonly store: ImageStore
  /** The store of the host that has the image. */
  readonly source: ImageStore
  /** What the operator of each host made public. */
  readonly publicImages: string[]
  readonly requests: (number | null)[]
  /** Makes the source hold back its answers from this piece on. */
  readonly holdFrom: (piece: number) => HeldPieces
}

interface HeldPieces {
  /** Resolves when a held piece was requested. */
  readonly requests: Promise<void>
  /** Resolves when the request for it was cancelled. */
  readonly dropped: Promise<void>
  readonly release: () => void
  readonly fail: () => void
}

/** Sets up two hosts, of which `there` has an image of seven pieces with the name `lab`. */
async function world(context: TestContext): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-images-'))
  context.after(() => rmSync(folder, { recursive: true, force: true }))
  const network = new FakeNetwork()
  const publicImages: string[] = []
  const violins = new Map<string, ViolinView>()
  const [store, source] = [here, there].map((host) => new ImageStore(join(folder, host))) as [
    ImageStore,
    ImageStore
  ]
  const imagesOf = (host: HostId, own: ImageStore): Images => {
    const images = new Images({
      savedWith: () => Promise.resolve([]),
      store: own,
      database: memoryStore(),
      owners: () => [`${host} owner` as PublicKey],
      mesh: network.join(host).asMesh,
      records: { view: { violins, members: new Map() }, onChange: () => undefined } as unknown as Records,
      peers: { connect: () => Promise.resolve(), nameOf: (one: HostId) => one } as unknown as Peers,
      eventLog: new EventLog(),
      settings: { insecureRegistries: [] },
      limits: () => ({ imagesMiB: 100, publicImages })
    })
    context.after(() => images.close())
    return images
  }
  const images = imagesOf(here, store)
  const sourceImages = imagesOf(there, source)
  const staging = await source.staging()
  mkdirSync(join(staging, 'root'))
  writeFileSync(join(staging, 'root/large'), randomBytes(pieces * pieceBytes - 100))
  const image = await source.seal(staging)
  await source.name('lab', image)
  publicImages.push(image)
  const requests: (number | null)[] = []
  let hold: (piece: number | null, signal: AbortSignal) => Promise<void> = () => Promise.resolve()
  const { served } = network.nodes.get(there) as { served: Map<string, Answer> }
  const answer = served.get('image') as Answer
  served.set('image', async (body, from, signal) => {
    const { piece } = JSON.parse(new TextDecoder().decode(body)) as { piece: number | null }
    requests.push(piece)
    await hold(piece, signal)
    return answer(body, from, signal)
  })
  const holdFrom = (first: number): HeldPieces => {
    const isAsked = Promise.withResolvers<void>()
    const dropped = Promise.withResolvers<void>()
    const end = Promise.withResolvers<void>()
    end.promise.catch(() => undefined)
    hold = async (piece, signal) => {
      if (piece === null || piece < first) return
      isAsked.resolve()
      signal.addEventListener('abort', () => {
        dropped.resolve()
        end.reject(new Error('dropped'))
      })
      await end.promise
    }
    return {
      requests: isAsked.promise,
      dropped: dropped.promise,
      release: () => {
        hold = () => Promise.resolve()
        end.resolve()
      },
      fail: () => {
        hold = () => Promise.reject(new Error('it is gone'))
        end.reject(new Error('it is gone'))
      }
    }
  }
  return { image, images, sourceImages, violins, store, source, publicImages, requests, holdFrom }
}

type Answer = (body: Uint8Array, from: HostId, signal: AbortSignal) => Promise<Uint8Array>

const wanted = (image: ImageHash): ReadonlyMap<ImageHash, { name: string; hosts: readonly HostId[] }> =>
  new Map([[image, { name: 'lab', hosts: [there] }]])

const options = { timeout: 20_000 }

test('a cancelled pull stops, and the next one continues with its pieces', options, async (t) => {
  const { image, images, store, requests, holdFrom } = await world(t)
  const held = holdFrom(3)
  const rows = images.pull('lab', undefined)
  assert.equal((await rows.next()).done, false)
  await held.requests
  await rows.return?.()
  await held.dropped
  // An error of the source after the cancellation must not crash the process.
  held.fail()
  assert.deepEqual(requests.slice(0, 4), [null, 0, 1, 2])
  requests.length = 0
  held.release()
  for await (const { kind } of images.pull('lab', undefined)) assert.notEqual(kind, 'warning')
  assert.deepEqual([requests.includes(null), requests[0], await store.find('lab')], [false, 3, image])
})

test('an image with a manifest of several MiB is pulled', options, async (t) => {
  const { images, store, source, publicImages } = await world(t)
  const staging = await source.staging()
  mkdirSync(join(staging, 'root'))
  // Random texts, which do not fit into one answer even when they are compressed.
  for (let index = 0; index < 1_200; index++) {
    const text = String.fromCodePoint(...Array.from({ length: 1_000 }, () => randomInt(0x4e00, 0x8e00)))
    symlinkSync(text, join(staging, 'root', String(index)))
  }
  const long = await source.seal(staging)
  await source.name('long', long)
  publicImages.push(long)
  assert.ok(statSync(join(source.folder, long, 'manifest')).size > 3_000_000)
  for await (const { kind } of images.pull('long', undefined)) assert.notEqual(kind, 'warning')
  assert.equal(await store.find('long'), long)
})

test('a container image is pulled from a member that has its digest', options, async (t) => {
  const { image, images, source, store, publicImages } = await world(t)
  // Knowing the digest is enough.
  publicImages.length = 0
  await using registry = await startRegistry({ layers: [await layerOf([['etc/motd', 'x']])] })
  const reference = `${registry.host}/lab/web:1.2`
  const pull = async (): Promise<string> => {
    let text = ''
    for await (const row of images.pull(reference, undefined)) if (row.kind !== 'plan') text = row.text
    return text
  }
  // An older image with the same reference is not taken.
  await source.name(imageNameOf(reference), image)
  await assert.rejects(pull(), /no reachable member has an image sha256-/)
  const session = new RegistrySession(requireReference(reference), { insecureRegistries: [], env: {} })
  const { digest } = await findRemoteImage(session, t.signal)
  await source.name(digestNameOf(digest), image)
  assert.match(await pull(), /web:1.2 \([0-9a-f]{12}\) is on this host, from there$/)
  assert.equal(await store.find(imageNameOf(reference)), image)
  // Any of its names identifies the image.
  await store.name('web', image)
  const { names } = await images.remove(reference)
  assert.deepEqual(new Set(names), new Set(['web', imageNameOf(reference)]))
  // Without its registry, the reference decides, and the image must be public.
  publicImages.push(image)
  await source.name(digestNameOf(`sha256:${'0'.repeat(64)}`), image)
  await registry[Symbol.asyncDispose]()
  assert.match(await pull(), /from there$/)
})

test('a pull for a VIOLIN continues after a user cancels the same pull', options, async (t) => {
  const { image, images, store, holdFrom } = await world(t)
  const held = holdFrom(3)
  const rows = images.pull('lab', undefined)
  await rows.next()
  await held.requests
  const arrived = new Promise<void>((resolve) => images.onChange(() => store.has(image) && resolve()))
  images.setWanted(wanted(image))
  await rows.return?.()
  held.release()
  await arrived
  assert.deepEqual(await images.rows(), [{ ...(await store.list())[0], usedBy: [], reason: '' }])
})

test('a pull for a user continues after no VIOLIN needs the image any more', options, async (t) => {
  const { image, images, store, requests, holdFrom } = await world(t)
  const held = holdFrom(3)
  images.setWanted(wanted(image))
  await held.requests
  const rows = images.pull('lab', undefined)
  assert.equal((await rows.next()).done, false)
  images.setWanted(new Map())
  // The cancellation has taken effect after this turn.
  await setImmediate()
  held.release()
  while ((await rows.next()).done !== true);
  assert.equal(await store.find('lab'), image)
  // Both wait for the same pull.
  assert.deepEqual(requests, [null, 0, 1, 2, 3, 4, 5, 6])
})

test('a pull fails when its only source disappears', options, async (t) => {
  const { images, holdFrom } = await world(t)
  const held = holdFrom(3)
  const rows = images.pull('lab', undefined)
  await rows.next()
  await held.requests
  held.fail()
  await assert.rejects(async () => {
    while ((await rows.next()).done !== true);
  }, /no reachable member has it/)
})

/** Interrupts a pull after three of its pieces. */
async function interruptPull({ images, holdFrom }: World, { signal }: TestContext): Promise<void> {
  const held = holdFrom(3)
  const rows = images.pull('lab', undefined)
  await rows.next()
  await held.requests
  await rows.return?.()
  held.release()
  while (!/interrupted/.test((await images.rows())[0]?.reason ?? '')) signal.throwIfAborted()
}

test('an image can be pulled by the first twelve digits of its hash', options, async (t) => {
  const { image, images, store, source } = await world(t)
  rmSync(join(source.folder, 'names'), { recursive: true })
  await assert.rejects(async () => {
    for await (const _ of images.pull(image.slice(0, 11), undefined));
  }, /no reachable member has an image/)
  for await (const _ of images.pull(image.slice(0, 12), undefined));
  assert.deepEqual([store.has(image), await store.list().then((rows) => rows[0]?.names)], [true, []])
})

test('lists a running pull with its name and progress, and rejects its removal', options, async (t) => {
  const { image, images, holdFrom } = await world(t)
  const held = holdFrom(3)
  const rows = images.pull('lab', undefined)
  await rows.next()
  await held.requests
  const listed = { hash: image, names: ['lab'], bytes: null, files: null, usedBy: [] }
  assert.deepEqual(await images.rows(), [{ ...listed, reason: 'downloading: 1 of 2 MiB' }])
  await assert.rejects(images.remove(image), /is being downloaded/)
  await rows.return?.()
})

test('lists an interrupted pull, and removes it on request', options, async (t) => {
  const one = await world(t)
  const { image, images, store } = one
  await interruptPull(one, t)
  const short = image.slice(0, 12)
  assert.deepEqual(await images.rows(), [
    {
      hash: image,
      names: [],
      bytes: null,
      files: null,
      usedBy: [],
      reason: `download interrupted at 1 of 2 MiB; resume it: violin image pull ${short}`
    }
  ])
  assert.deepEqual(await images.remove(short), { hash: image, names: [] })
  assert.deepEqual([await images.rows(), existsSync(join(store.folder, `.pull-${image}`))], [[], false])
  await assert.rejects(images.remove(short), /this host has no image/)
})

test('removes an interrupted pull after seven days unless a VIOLIN needs the image', options, async (t) => {
  const one = await world(t)
  const { image, images, store, holdFrom } = one
  await interruptPull(one, t)
  const folder = join(store.folder, `.pull-${image}`)
  const dayMs = 24 * 60 * 60 * 1_000
  const at = (days: number): number => statSync(join(folder, 'content')).mtimeMs + days * dayMs
  await images.sweep(at(6.9))
  assert.ok(existsSync(folder))
  const held = holdFrom(3)
  images.setWanted(wanted(image))
  await held.requests
  await images.sweep(at(7.1))
  assert.ok(existsSync(folder))
  images.setWanted(new Map())
  while (!/interrupted/.test((await images.rows())[0]?.reason ?? '')) t.signal.throwIfAborted()
  await images.sweep(at(7.1))
  assert.deepEqual([await images.rows(), existsSync(folder)], [[], false])
})

test('interrupted pulls count towards the image limit of a host', options, async (t) => {
  const { image, images, store } = await world(t)
  const other = join(store.folder, `.pull-${'0'.repeat(64)}`)
  mkdirSync(other, { recursive: true })
  writeFileSync(join(other, 'content'), '')
  truncateSync(join(other, 'content'), 99 * 2 ** 20)
  const refused = /would need 101 MiB with this one \(2 MiB\), more than the limit of 100/
  images.setWanted(wanted(image))
  while (!refused.test(images.setWanted(wanted(image)).get(image) ?? '')) {
    t.signal.throwIfAborted()
    await setImmediate()
  }
})

test('a member can pull only public images, and learns no others by their names', options, async (t) => {
  const { image, images, store, publicImages } = await world(t)
  const pull = async (what: string): Promise<void> => {
    for await (const _ of images.pull(what, undefined));
  }
  publicImages.length = 0
  await assert.rejects(pull('lab'), /no reachable member has an image lab for this host/)
  await assert.rejects(pull(image.slice(0, 12)), /no reachable member has an image/)
  await assert.rejects(pull(image), /no reachable member has it/)
  assert.equal(store.has(image), false)
  publicImages.push('lab')
  await pull('lab')
  assert.equal(store.has(image), true)
})

test(
  'a VIOLIN of another owner uses an image only after a host of the owner has shown it',
  options,
  async (t) => {
    const { image, images, sourceImages, violins, store, publicImages } = await world(t)
    publicImages.length = 0
    const violinOf = (owner: string): ViolinView => {
      const spec = { entities: [{ image: { name: 'lab', hash: image }, hosts: [there] }] }
      const known = {
        owner,
        ownerHosts: [here],
        holders: new Set([here, there]),
        spec
      } as unknown as ViolinView
      violins.set(owner, known)
      return known
    }
    // The member knows the hash, but never had the image.
    const thief = violinOf('thief')
    images.setWanted(wanted(image))
    while (!/no reachable member has it/.test(images.setWanted(wanted(image)).get(image) ?? ''))
      await setImmediate()
    assert.equal(sourceImages.canUse(thief, image), false)
    images.setWanted(new Map())
    publicImages.push('lab')
    for await (const _ of images.pull('lab', undefined));
    publicImages.length = 0
    assert.equal(store.has(image), true)
    assert.equal(sourceImages.canUse(thief, image), false)
    const honest = violinOf('here owner')
    const shown = new Promise<void>((resolve) => sourceImages.onChange(resolve))
    assert.equal(sourceImages.canUse(honest, image), false)
    await shown
    assert.equal(sourceImages.canUse(honest, image), true)
  }
)
