/**
 * A mesh over years, in steps of four weeks. Hosts that reach each other agree within a step, so each part of the mesh
 * has one set of records. Parts meet through the production code of synchronisation.
 */
import type { Chain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, Signer, WallTime } from '#core/base/ids.ts'
import { type RecordDraft, maxLifetimeMs, signRecord } from '#core/records/record.ts'
import { RecordSet } from '#core/records/set.ts'
import { answerSync, applySync, maxSyncRounds, syncRequest } from '#core/records/sync.ts'
import { hostBody } from '../daemon.ts'
import { RecordCache, signerNamed, virtualCrypto } from '../keys.ts'

export const dayMs: number = 24 * 3600_000
const startMs = 1_800_000_000_000

export interface Host {
  readonly name: string
  readonly id: HostId
  readonly signer: Signer
  chain: Chain
  /** Shared with all hosts of its part. */
  set: RecordSet
  /** The day on which it is on again; Infinity: it is lost. */
  offUntil: number
  version: number
}

const everything = { allows: () => true, wants: () => true, provesHolder: () => false }

export class Mesh {
  readonly root: Signer = signerNamed('root')
  readonly hosts: Host[] = []
  day = 0
  readonly #cache = new RecordCache(this.root.publicKey, virtualCrypto)

  get now(): WallTime {
    return (startMs + this.day * dayMs) as WallTime
  }

  get running(): readonly Host[] {
    return this.hosts.filter(({ offUntil }) => offUntil <= this.day)
  }

  /** Returns the running hosts by the records that they share. */
  get parts(): ReadonlyMap<RecordSet, readonly Host[]> {
    return Map.groupBy(this.running, ({ set }) => set)
  }

  emptySet(): RecordSet {
    const verify = (bytes: Uint8Array): ReturnType<RecordCache['open']> => this.#cache.open(bytes)
    return new RecordSet({ root: this.root.publicKey, crypto: virtualCrypto, verify })
  }

  /** Returns a host that belongs to no part yet. */
  createHost(name: string, chain: Chain, set: RecordSet): Host {
    return {
      name,
      id: hostIdOf(chain.subject),
      signer: signerNamed(name),
      chain,
      set,
      offUntil: 0,
      version: 0
    }
  }

  /** Returns whether the hosts with these records accept a connection of a host. */
  admits(set: RecordSet, { chain }: Host): boolean {
    return chain.endsAt > this.now && !set.isRevoked(chain)
  }

  publish(set: RecordSet, draft: RecordDraft, signer: Signer): void {
    set.merge(signRecord(draft, this.root.publicKey, signer, virtualCrypto).bytes, this.now)
  }

  publishHostRecord(host: Host, set: RecordSet = host.set): void {
    const { now } = this
    const times = { issuedAt: now, expiresAt: (now + maxLifetimeMs.host) as WallTime }
    const body = hostBody(host.id, 0, null)
    this.publish(
      set,
      { kind: 'host', version: ++host.version, ...times, body, chain: host.chain },
      host.signer
    )
  }

  /** Separates hosts from all others. They keep the records that they have now. */
  separate(hosts: readonly Host[]): void {
    for (const [set, group] of Map.groupBy(hosts, (host) => host.set)) {
      const copy = set.fork()
      for (const host of group) host.set = copy
    }
  }

  /** Joins all running parts in which a host admits one of the other part, and is admitted by it. */
  heal(): void {
    const [largest, ...others] = [...this.parts].toSorted((a, b) => b[1].length - a[1].length)
    if (largest === undefined) return
    const [set, hosts] = largest
    for (const [otherSet, group] of others) {
      if (!group.some((host) => this.admits(set, host)) || !hosts.some((host) => this.admits(otherSet, host)))
        continue
      this.#synchronise(otherSet, set)
      for (const host of group) host.set = set
    }
  }

  #synchronise(asking: RecordSet, answering: RecordSet): void {
    const { now } = this
    const violins = new Set([...asking.violins(), ...answering.violins()])
    let request: Uint8Array | null = syncRequest(asking, ['mesh', ...violins], now)
    for (let round = 0; request !== null && round < maxSyncRounds; round++)
      request = applySync(
        asking,
        answerSync(answering, request, now, everything).answer,
        now,
        everything
      ).next
  }
}
