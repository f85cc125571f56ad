/** What a host remembers of the entities that it ran, from its own records or from other hosts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { FoundingBlock, HostBody } from '#core/records/format/bodies.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { RestartPolicy } from '#core/spec/words.ts'
import { Claims } from '#daemon/runtime/claims.ts'
import type { Host } from '#daemon/peers/host.ts'
import { Records } from '#daemon/records/records.ts'
import { memoryStore } from '../../store/memory-store.ts'
import {
  type TestHost,
  dayMs,
  founder,
  invite,
  join,
  root,
  start,
  witnessOf
} from '../../core/admission/keys.ts'
import { freshFounding, hostBody, specOn, violinId } from '../../core/records/records.ts'
import { type FakeMesh, FakeNetwork } from '../fake-mesh.ts'

const owner = founder()
const { token } = invite(owner, 'token', { slots: 2 })
const runner = join(token, 'runner', witnessOf(owner), 0)
const third = join(token, 'third', witnessOf(owner), 1)
const idOf = ({ chain }: TestHost): HostId => chain.host as HostId
const times = { issuedAt: start, expiresAt: (start + dayMs) as WallTime }

/** A run of a host that starts with an empty store. */
class HostRun {
  readonly records: Records
  readonly claims: Claims
  readonly #host: TestHost

  constructor(host: TestHost, network: FakeNetwork, vms = 9) {
    this.#host = host
    this.records = new Records({
      root: root.publicKey,
      self: idOf(host),
      store: memoryStore(),
      wallNow: () => start,
      eventLog: { add: () => {} },
      log: silentLog
    })
    this.records.attach(network.join(idOf(host)).asMesh)
    // Stops automatic exchanges, so that the test controls them.
    this.records.close()
    this.claims = new Claims(
      { identity: { id: idOf(host) } } as Host,
      this.records,
      { lostForMs: () => null, isConnected: () => true, isolated: false },
      () => ({
        vms,
        memoryMiB: 4096,
        ownerMemoryMiB: 4096,
        cpus: 2,
        imagesMiB: 0,
        publicImages: [],
        allow: null,
        refuse: [],
        netns: true,
        shareUsr: false,
        withoutJail: false,
        jetways: []
      }),
      { mayRun: () => true, hasArrived: () => false },
      { isUnjailed: () => false, get: () => null }
    )
  }

  async publishHost(body: HostBody): Promise<void> {
    const { chain, signer } = this.#host
    await this.records.publish({ kind: 'host', body, ...times, version: 1, chain }, signer)
  }

  async publishViolin(founding: FoundingBlock, spec: Spec, version = 1): Promise<void> {
    const body = { founding, spec, ended: null }
    const { ownerChain: chain, owner: signer } = this.#host
    await this.records.publish({ kind: 'violin', body, ...times, version, chain }, signer)
  }

  /** Publishes the state of entities as daemon/runtime/run-state-publisher.ts does. */
  async publishClaims(violin: ViolinId): Promise<void> {
    const version = this.records.nextVersion('runs', this.#host.signer.publicKey, violin)
    const body = { violin, entities: this.claims.takeRows(violin), switches: [] }
    this.claims.setPublishedVersion(violin, version)
    const draft = { kind: 'runs', body, ...times, version, chain: this.#host.chain } as const
    await this.records.publish(draft, this.#host.signer)
  }

  syncWith(other: HostRun): Promise<void> {
    return this.records.sync.run(idOf(other.#host), [], AbortSignal.timeout(10_000))
  }

  /** Returns the claim with which the entity is to run here; undefined: it is not. */
  claimOf(violin: ViolinId): number | undefined {
    return this.claims.decide().claims.get(violin)?.get('vhost1')
  }
}

function changed(spec: Spec, change: Partial<SpecEntity>): Spec {
  return { ...spec, entities: spec.entities.map((entity) => ({ ...entity, ...change })) }
}

/**
 * Runs an entity on a host, which then restarts with its key only and learns of the VIOLIN before its own records.
 */
async function restartWithoutRecords(
  restart: RestartPolicy
): Promise<{ readonly life: HostRun; readonly violin: ViolinId }> {
  const network = new FakeNetwork()
  const other = new HostRun(owner, network)
  const first = new HostRun(runner, network)
  const unaware = new HostRun(third, network)
  const founding = freshFounding(owner.owner.publicKey)
  const violin = violinId(founding)
  const spec = changed(specOn([idOf(runner), idOf(owner), idOf(third)]), { restart })
  await other.publishHost(hostBody(owner))
  await first.publishHost(hostBody(runner))
  await unaware.publishHost(hostBody(third))
  await first.syncWith(other)
  await unaware.syncWith(other)
  await other.publishViolin(founding, spec)
  await other.syncWith(first)
  await other.syncWith(unaware)
  assert.equal(first.claimOf(violin), 1)
  await first.publishClaims(violin)
  await first.syncWith(other)
  // In a network of its own, the host starts no exchange by itself.
  const apart = new FakeNetwork()
  const life = new HostRun(runner, apart)
  network.nodes.set(idOf(runner), apart.nodes.get(idOf(runner)) as FakeMesh)
  for (const host of [owner, third]) apart.nodes.set(idOf(host), network.nodes.get(idOf(host)) as FakeMesh)
  await life.publishHost(hostBody(runner))
  await unaware.syncWith(life)
  assert.ok(life.records.view.violins.has(violin))
  assert.equal(life.claimOf(violin), undefined)
  await life.syncWith(other)
  return { life, violin }
}

test('after losing its records, a host does not run an entity with `restart: never` again', async () => {
  const { life, violin } = await restartWithoutRecords('never')
  assert.equal(life.claimOf(violin), undefined)
  assert.equal(life.claims.entities(violin).get('vhost1')?.state, 'failed')
  await life.publishClaims(violin)
  assert.equal(life.claimOf(violin), undefined)
})

test('after losing its records, a host starts its entity again with a higher claim', async () => {
  const { life, violin } = await restartWithoutRecords('on-failure')
  assert.equal(life.claimOf(violin), 2)
})

test('a running entity keeps its room before new ones when its claim changes', async () => {
  const life = new HostRun(owner, new FakeNetwork(), 1)
  const [early, late] = [freshFounding(owner.owner.publicKey), freshFounding(owner.owner.publicKey)].toSorted(
    (a, b) => (violinId(a) < violinId(b) ? -1 : 1)
  ) as [FoundingBlock, FoundingBlock]
  const spec = specOn([idOf(owner)])
  await life.publishHost(hostBody(owner))
  await life.publishViolin(late, spec)
  assert.equal(life.claimOf(violinId(late)), 1)
  await life.publishViolin(late, changed(spec, { generation: 1 }), 2)
  await life.publishViolin(early, specOn([idOf(owner)], 'new'))
  assert.equal(life.claimOf(violinId(late)), 0x1_0001)
  assert.equal(life.claims.entities(violinId(early)).get('vhost1')?.state, 'refused')
})
