/** Keeps the name of this host unique in the mesh, and equal to its name in its private networks. */
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { correctedName } from '#core/admission/host-name.ts'
import { errorData } from '#core/base/errors.ts'
import { entryOf } from '#core/layout/networks.ts'
import type { Progress } from '#api/results.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { renameHost, type RenameParts } from './rename.ts'

/** Time after its first records in which a new host yields its name to a namesake. */
const newForMs = 60_000

export class OwnName {
  readonly #parts: RenameParts
  readonly #loop: ReconcileLoop<null> = new ReconcileLoop(
    () => (this.#loop.isDue(null) && this.#correctedName() !== null ? this.correct() : undefined),
    (failure) => this.#parts.eventLog.add('network-failed', null, failure)
  )
  #unlisten: () => void = () => undefined
  /** Until when this host is new, by the monotonic clock; null: it is new, and has no records of others yet. */
  #newUntil: number | null

  /** Must run before this daemon publishes the record of its host. */
  constructor(parts: RenameParts) {
    const { host, records } = parts
    this.#parts = parts
    const { subject, path } = host.chain
    const isKnown = records.set.chainOf(subject) !== null || records.former.hostOf(subject) !== null
    this.#newUntil = isKnown || path.length === 1 ? 0 : null
  }

  get isNew(): boolean {
    return this.#newUntil === null || performance.now() < this.#newUntil
  }

  start(): void {
    this.#unlisten = this.#parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind !== 'runs')) void this.#loop.update()
    })
    void this.correct()
  }

  close(): void {
    this.#unlisten()
    void this.#loop.close()
  }

  /** Renames this host for a command. Throws ViolinError. */
  async *rename(name: string): AsyncGenerator<Progress, void, void> {
    using _turn = await this.#loop.turn(null)
    yield* renameHost(this.#parts, name)
  }

  /** Renames this host if another one has its name. Never rejects. */
  async correct(): Promise<void> {
    using _turn = await this.#loop.turn(null)
    const name = this.#correctedName()
    if (name === null) return
    try {
      for await (const _ of renameHost(this.#parts, name)) continue
    } catch (error: unknown) {
      this.#loop.setFailure(null, `this host was not renamed to ${name}: ${errorData(error).message}`)
    }
    // Also after a success: another host may have chosen the same name.
    this.#loop.retryLater(null)
  }

  #correctedName(): string | null {
    const { host, records, memberships } = this.#parts
    const { id: self, name } = host.identity
    if (!records.view.members.has(self)) return null
    if (this.#newUntil === null && records.view.members.size > 1)
      this.#newUntil = performance.now() + newForMs
    // Any member can list this host in a network, so only those count that it has joined.
    const networks = memberships.all().flatMap(([id, { entity }]) => {
      const spec = entity === null ? null : (records.view.violins.get(id)?.spec ?? null)
      const own = entryOf(spec, self)
      return spec === null || own === undefined ? [] : [{ spec, own }]
    })
    const isNew = this.isNew || isEphemeral(host.chain)
    if (!isNew && networks.every(({ own }) => own.name === name)) return null
    return correctedName({
      self,
      name,
      isNew,
      others: records.membership
        .hostRecords()
        .map(({ body }) => body)
        .filter((one) => one.host !== self && !one.left),
      networks: networks.map(({ spec, own }) => ({
        name: own.name,
        used: [...spec.lans, ...spec.entities].flatMap((one) => (one === own ? [] : one.name))
      }))
    })
  }
}
