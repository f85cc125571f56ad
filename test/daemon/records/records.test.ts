import assert from 'node:assert/strict'
import { test } from 'node:test'
import { issueOwnerChain } from '#core/admission/chain.ts'
import type { HostId, WallTime } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { FoundingBlock } from '#core/records/format/bodies.ts'
import { ViolinError } from '#core/base/errors.ts'
import { authorBurst } from '#core/records/budget.ts'
import { decodeCbor, encodeCbor } from '#core/base/cbor.ts'
import { type RecordDraft, type SignedRecord, maxVersion } from '#core/records/record.ts'
import type { ViolinView } from '#core/records/view.ts'
import { storeKey, unreadKey } from '#daemon/records/record-store.ts'
import { Records } from '#daemon/records/records.ts'
import type { Store } from '#store/contract.ts'
import { memoryStore } from '../../store/memory-store.ts'
import {
  type TestHost,
  crypto,
  dayMs,
  founder,
  hourMs,
  invite,
  join,
  root,
  start,
  witnessOf
} from '../../core/admission/keys.ts'
import {
  freshFounding,
  hostBody,
  hostRecord,
  setOf,
  specOn,
  unknownRecord,
  violinId,
  violinRecord
} from '../../core/records/records.ts'
import { FakeNetwork } from '../fake-mesh.ts'

const minuteMs = 60_000
const first = founder()
const { token } = invite(first, 'token', { slots: 20 })
const others = Array.from({ length: 4 }, (_, i) => join(token, `host ${i}`, witnessOf(first), i))
const idOf = (host: TestHost): HostId => host.chain.host as HostId

/** A host of a fake network whose clock differs from the true time by `skewMs`. */
class Node {
  readonly host: TestHost
  readonly events: string[] = []
  readonly records: Records
  skewMs: number

  constructor(host: TestHost, network: FakeNetwork, store: Store = memoryStore(), skewMs = 0) {
    this.host = host
    this.skewMs = skewMs
    const began = performance.now()
    this.records = new Records({
      root: root.publicKey,
      self: idOf(host),
      store,
      wallNow: () => (start + performance.now() - began + this.skewMs) as WallTime,
      eventLog: { add: (kind) => void this.events.push(kind) },
      log: silentLog
    })
    this.records.attach(network.join(idOf(host)).asMesh)
    // Stops automatic exchanges, so that the test controls them.
    this.records.close()
  }

  publish(name: string, change: { readonly lifeMs?: number } = {}): ReturnType<Records['publish']> {
    const now = Math.floor(this.records.now) as WallTime
    const draft: RecordDraft = {
      kind: 'host',
      version: this.records.nextVersion('host', this.host.signer.publicKey, ''),
      issuedAt: now,
      expiresAt: (now + (change.lifeMs ?? 20 * dayMs)) as WallTime,
      body: hostBody(this.host, { name }),
      chain: this.host.chain
    }
    return this.records.publish(draft, this.host.signer)
  }

  nameOf(other: TestHost): string | undefined {
    return this.records.view.members.get(idOf(other))?.body.name
  }

  async exchange(...nodes: readonly Node[]): Promise<void> {
    for (const node of nodes) await this.records.sync.run(idOf(node.host), [], AbortSignal.timeout(10_000))
  }
}

test('a synchronisation that begins while the daemon starts waits for the mesh', async () => {
  const network = new FakeNetwork()
  const running = new Node(first, network)
  await running.publish('running')
  const self = idOf(others[0] as TestHost)
  const starting = new Records({
    root: root.publicKey,
    self,
    store: memoryStore(),
    wallNow: () => running.records.now,
    eventLog: { add: () => undefined },
    log: silentLog
  })
  const members = starting.sync
    .run(idOf(first), [], AbortSignal.timeout(10_000))
    .then(() => [...starting.view.members.keys()])
  const cancel = new AbortController()
  const cancelled = starting.sync.run(idOf(first), [], cancel.signal)
  cancel.abort()
  await assert.rejects(cancelled, { name: 'AbortError' })
  starting.attach(network.join(self).asMesh)
  starting.close()
  assert.deepEqual(await members, [idOf(first)])
})

test('hosts whose clocks differ by less than ten minutes see and expire the same records', async () => {
  const network = new FakeNetwork()
  const early = new Node(first, network, memoryStore(), -4.9 * minuteMs)
  const late = new Node(others[0] as TestHost, network, memoryStore(), 4.9 * minuteMs)
  await early.publish('early', { lifeMs: hourMs })
  await late.publish('late', { lifeMs: hourMs })
  await early.exchange(late)
  for (const node of [early, late]) {
    assert.equal(node.nameOf(first), 'early')
    assert.equal(node.nameOf(others[0] as TestHost), 'late')
  }
  for (const node of [early, late]) node.skewMs += hourMs + 20 * minuteMs
  for (const node of [early, late]) node.records.tick()
  assert.equal(early.records.set.size, 0)
  assert.equal(late.records.set.size, 0)
})

test('a host with a wrong clock reports it, keeps its records, and recovers once the clock is right', async () => {
  const network = new FakeNetwork()
  const store = memoryStore()
  const nodes = [first, ...others.slice(0, 2)].map((host) => new Node(host, network))
  for (const node of nodes) await node.publish('right', { lifeMs: hourMs })
  const wrong = new Node(others[3] as TestHost, network, store)
  await wrong.exchange(...nodes)
  assert.equal(wrong.records.set.size, 3)
  wrong.skewMs = 5 * hourMs
  await wrong.exchange(...nodes)
  assert.equal(wrong.records.clockIsWrong, true)
  assert.ok(Math.abs((wrong.records.clockAheadMs ?? 0) - 5 * hourMs) < minuteMs)
  wrong.records.tick()
  assert.deepEqual(wrong.events, ['clock-wrong'])
  assert.equal(wrong.records.set.size, 3)
  assert.equal(store.entries('records').length, 3)
  // After a restart with a wrong clock, the host has no clock samples yet and still removes nothing.
  const again = new Node(others[3] as TestHost, network, store, 5 * hourMs)
  again.records.tick()
  assert.equal(store.entries('records').length, 3)
  again.skewMs = 0
  await again.exchange(...nodes)
  again.records.tick()
  assert.equal(again.records.set.size, 3)
  wrong.skewMs = 0
  await wrong.exchange(...nodes)
  wrong.records.tick()
  assert.deepEqual(wrong.events, ['clock-wrong', 'clock-right'])
})

test('records that expired while a host was off are removed once its clock is known to be right', async () => {
  const network = new FakeNetwork()
  const store = memoryStore()
  const before = new Node(others[1] as TestHost, network, store)
  await before.publish('short', { lifeMs: hourMs })
  const node = new Node(others[1] as TestHost, network, store, 5 * hourMs)
  assert.equal(node.records.set.size, 0)
  node.records.tick()
  assert.equal(store.entries('records').length, 1)
  const other = new Node(others[0] as TestHost, network, memoryStore(), 5 * hourMs)
  await node.exchange(other)
  node.records.tick()
  await Promise.resolve()
  assert.equal(store.entries('records').length, 0)
})

test('twenty hosts synchronise all records without gossip', async () => {
  const network = new FakeNetwork()
  const invited = invite(first, 'crowd', { slots: 20 }).token
  const nodes = Array.from(
    { length: 20 },
    (_, i) => new Node(join(invited, `crowd ${i}`, witnessOf(first), i), network)
  )
  for (const [i, node] of nodes.entries()) await node.publish(`host-${i}`)
  for (let round = 1; round <= 32; round *= 2)
    for (const [i, node] of nodes.entries()) await node.exchange(nodes[(i + round) % nodes.length] as Node)
  const whole = setOf(nodes.flatMap((node) => [...node.records.set.all()])).tree('hosts')?.sum
  for (const node of nodes) assert.equal(node.records.set.tree('hosts')?.sum, whole)
  assert.equal(nodes[7]?.records.set.size, 20)
})

test('a restored host publishes its record above the version that others have', async () => {
  const network = new FakeNetwork()
  const disk = new Map<string, Map<string, Uint8Array>>()
  const node = new Node(first, network, memoryStore(disk))
  const other = new Node(others[0] as TestHost, network)
  await node.publish('old')
  const backup = new Map([...disk].map(([name, values]) => [name, new Map(values)] as const))
  for (const name of ['newer', 'newest']) await node.publish(name)
  await other.exchange(node)
  assert.equal(other.nameOf(first), 'newest')
  const restored = new Node(first, network, memoryStore(backup))
  assert.equal(restored.nameOf(first), 'old')
  await restored.exchange(other)
  assert.equal(restored.nameOf(first), 'newest')
  const spoken = await restored.publish('restored')
  assert.equal(spoken.version, 4)
  await other.exchange(restored)
  assert.equal(other.nameOf(first), 'restored')
  assert.ok(hostRecord(first, {}, { version: 3 }).version < spoken.version)
})

/** Changes a VIOLIN of `first` on a host that has a copy of its owner key. */
function change(node: Node, founding: FoundingBlock, name: string, version = 1): Promise<SignedRecord> {
  const now = Math.floor(node.records.now) as WallTime
  const spec = specOn([idOf(first), idOf(others[0] as TestHost)], name)
  const until = (now + dayMs) as WallTime
  const { chain, signer } = node.host
  const draft: RecordDraft = {
    kind: 'violin',
    version,
    issuedAt: now,
    expiresAt: until,
    body: { founding, spec, ended: null },
    chain: issueOwnerChain(chain, signer, first.owner.publicKey, until, crypto)
  }
  return node.records.publish(draft, first.owner)
}

test('of two equal versions signed with one owner key, one wins and the other is reported lost once', async () => {
  const network = new FakeNetwork()
  const stores = [memoryStore(), memoryStore()]
  const nodes = [first, others[0] as TestHost].map((host, index) => new Node(host, network, stores[index]))
  const [left, right] = nodes as [Node, Node]
  const founding = freshFounding(first.owner.publicKey)
  const bodies = [await change(left, founding, 'laptop'), await change(right, founding, 'copied')]
  const violin = violinId(founding)
  await left.records.sync.run(idOf(right.host), [violin], AbortSignal.timeout(10_000))
  const standing = bodies.map(({ hash }) => hash).toSorted()[0]
  const viewOf = (node: Node): ViolinView => node.records.view.violins.get(violin) as ViolinView
  for (const node of nodes) assert.equal(viewOf(node).record.hash, standing)
  const [winner, loser] = bodies[0]?.hash === standing ? [0, 1] : [1, 0]
  const lost = (nodes[loser] as Node).events.filter((kind) => kind === 'version-lost')
  assert.equal(lost.length, 1)
  assert.ok(!(nodes[winner] as Node).events.includes('version-lost'))
  const again = new Node((nodes[loser] as Node).host, new FakeNetwork(), stores[loser])
  assert.ok(!again.events.includes('version-lost'), 'it was reported before the restart')
  const known = again.records.superseded.lost(viewOf(again))
  assert.deepEqual([known?.version, known?.current.hash], [1, standing])
  again.records.superseded.acknowledge(viewOf(again))
  assert.equal(again.records.superseded.lost(viewOf(again)), null)
})

test('damaged entries about signed versions do not prevent a start', () => {
  const words = ['{', '{"version":1}', 'null', '']
  const signed = new Map(words.map((text, index) => [`${index}`.repeat(64), Buffer.from(text)]))
  const disk = new Map([['signed', new Map<string, Uint8Array>(signed)]])
  const node = new Node(first, new FakeNetwork(), memoryStore(disk))
  assert.deepEqual(node.records.superseded.violins(), [])
})

/** Returns the record with an additional field, as a newer release might write it. */
function newer({ bytes }: SignedRecord): Uint8Array {
  const wire = decodeCbor(bytes, bytes.length) as unknown[]
  return encodeCbor(wire.map((field, index) => (index === 8 ? { ...(field as object), more: 1 } : field)))
}

test('records of a newer release survive a downgrade, are reported, and apply again after an upgrade', async () => {
  const founding = freshFounding(first.owner.publicKey)
  const own = hostRecord(first, {}, { version: 7 })
  const violin = violinRecord(first, founding, specOn([idOf(first)], 'net'), { version: 3 })
  const written = [own, violin].map((record) => [storeKey(record), newer(record)] as const)
  const disk = new Map([['records', new Map(written)]])
  const node = new Node(first, new FakeNetwork(), memoryStore(disk))
  assert.match(node.records.unread.notice ?? '', /^2 records .* VIOLINs net among them/)
  // The host publishes its own record in a version above the unreadable one.
  assert.equal((await node.publish('older')).version, 8)
  const isRefused = (error: unknown): boolean =>
    error instanceof ViolinError && error.message.startsWith('net was signed by a newer release')
  await assert.rejects(change(node, founding, 'net', 4), isRefused)
  assert.throws(() => node.records.unread.assertReadable('net'), isRefused)
  const again = new Node(first, new FakeNetwork(), memoryStore(disk))
  assert.equal(again.records.unread.size, 2)
  const kept = memoryStore(disk).entries('unread')
  assert.deepEqual(
    new Set(kept.map(({ value }) => Buffer.from(value).toString('hex'))),
    new Set(written.map(([, bytes]) => Buffer.from(bytes).toString('hex')))
  )
  // After the upgrade the newest version of each record applies, in whichever section it was stored.
  const aside = [own, violin].map(
    (record) => [unreadKey(storeKey(record), record.bytes), record.bytes] as const
  )
  disk.set('unread', new Map(aside))
  const upgraded = new Node(first, new FakeNetwork(), memoryStore(disk))
  assert.equal(upgraded.records.unread.notice, null)
  assert.equal(upgraded.nameOf(first), 'older')
  assert.equal(upgraded.records.view.violins.get(violinId(founding))?.version, 3)
  assert.deepEqual(memoryStore(disk).entries('unread'), [])
  assert.equal((await change(upgraded, founding, 'net', 4)).version, 4)
})

test('records of unknown kinds survive a downgrade and the upgrade after it', () => {
  const record = unknownRecord(first)
  // The newer release knows the name of the kind.
  const disk = new Map([['records', new Map([[`colours ${record.author} `, record.bytes]])]])
  for (const _ of ['downgrade', 'restart']) {
    const node = new Node(first, new FakeNetwork(), memoryStore(disk))
    assert.equal(node.records.unread.notice, null)
    assert.deepEqual(memoryStore(disk).entries('records'), [{ key: storeKey(record), value: record.bytes }])
    assert.deepEqual([...node.records.set.all()], [record])
  }
})

test('a version that is superseded while it is stored does not apply, and is reported lost', async () => {
  const network = new FakeNetwork()
  const store = memoryStore()
  const gate = Promise.withResolvers<void>()
  let isHeld = false
  const slow: Store = {
    get: (section, key) => store.get(section, key),
    entries: (section) => store.entries(section),
    close: () => store.close(),
    async write(changes, options) {
      const waits = isHeld
      isHeld = false
      if (waits) await gate.promise
      await store.write(changes, options)
    }
  }
  const held = new Node(first, network, slow)
  const other = new Node(others[0] as TestHost, network)
  const founding = freshFounding(first.owner.publicKey)
  const violin = violinId(founding)
  const rival = await change(other, founding, 'rival', 2)
  isHeld = true
  const writing = change(held, founding, 'slow', 1)
  await other.records.sync.run(idOf(held.host), [violin], AbortSignal.timeout(10_000))
  assert.equal(held.records.view.violins.get(violin)?.record.hash, rival.hash)
  gate.resolve()
  await writing
  assert.equal(held.records.view.violins.get(violin)?.record.hash, rival.hash)
  assert.ok(held.events.includes('version-lost'))
})

test('rejects a version above the maximum, at which a VIOLIN can still be deleted', async () => {
  const network = new FakeNetwork()
  const node = new Node(first, network)
  const top = hostRecord(first, {}, { version: maxVersion, issuedAt: start })
  node.records.set.merge(top.bytes, start)
  await assert.rejects(
    async () => node.publish('above'),
    (error: unknown) => error instanceof ViolinError && /already has the highest version/.test(error.message)
  )
  const founding = freshFounding(first.owner.publicKey)
  const last = violinRecord(first, founding, specOn([idOf(first)]), { version: maxVersion })
  const set = setOf([last, violinRecord(first, founding, null, { version: maxVersion })])
  assert.equal(set.get('violin', first.owner.publicKey, violinId(founding))?.body.spec, null)
  assert.throws(() => hostRecord(first, {}, { version: maxVersion + 1 }), ViolinError)
})

test('forwards the records of one author within its rate limit only', async () => {
  const network = new FakeNetwork()
  const [honest, author] = others.slice(0, 2).map((host) => new Node(host, network)) as [Node, Node]
  for (let n = 0; n < 3 * authorBurst; n++) {
    await author.publish(`version-${n}`)
    await author.exchange(honest)
  }
  assert.equal(honest.nameOf(author.host), `version-${3 * authorBurst - 1}`)
  const passedOn = network.nodes.get(idOf(honest.host))?.published ?? 0
  // The budget may have grown by one meanwhile.
  assert.ok(passedOn >= authorBurst && passedOn <= authorBurst + 1, `${passedOn} were passed on`)
})
