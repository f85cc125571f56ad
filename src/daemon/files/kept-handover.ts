/**
 * Hands a volume or a kept root from one host to the next, so that exactly one of them may start its machines:
 *
 * 1. The former host copies the files, and stops the machine for the last round.
 *    The new host stores them as `received`.
 * 2. The new host asks for their release. The former host agrees only if the machine has not run since, notes `moved`,
 *    and deletes its files. It gives the same answer if it is asked again.
 * 3. The new host notes `here`, or deletes what it has received.
 */
import { randomBytes } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { findKept, holdTimeoutMs, type Kept, type KeptState } from '#core/files/kept-files.ts'
import { generationOf, publishedClaimHolder } from '#core/run/claims.ts'
import { runsOlderRelease } from '#core/spec/releases.ts'
import { survivesHost } from '#core/spec/spec.ts'
import { volumeNameOf } from '#core/spec/volumes.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { firstLine } from '../local/first-line.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { keptKindOf, treeFormat } from './kept-formats.ts'
import { hostIdText, type KeptId, type KeptStore, keyOf } from './kept-store.ts'
import { openMachineStream, serveMachineStream, sessionOutput } from './machine-streams.ts'
import { assertCanFetch, assertCanSend, type OverlayGateParts } from './overlay-gate.ts'
import type { SentFiles } from './sent-files.ts'

/** Time for an answer, for which a host may have to measure or delete many files. */
const answerTimeoutMs = 60_000
/** Time for the new host to write and hash a round, while the machine still runs. */
const storeTimeoutMs = 900_000
const stoppedCheckMs = 20

const idFields = {
  violin: z.string().regex(hex256) as unknown as z.ZodType<ViolinId>,
  entity: z.string().max(128),
  since: z.int().min(1)
}
const transferId = z.string().regex(/^[0-9a-f]{16}$/)
const stateQuestion = z.strictObject(idFields)
const releaseQuestion = z.strictObject({ ...idFields, transfer: transferId })
const filesRequest = z.object({
  ...idFields,
  transfer: transferId,
  /** For a volume: the machine whose claim the request has. */
  machine: z.string().max(128).exactOptional(),
  claim: z.int().min(0),
  isTree: z.literal(true)
})
const keptState: z.ZodType<KeptState> = z.union([
  z.object({ kind: z.literal('none') }),
  z.object({ kind: z.literal('here'), bytes: z.number().min(0) }),
  z.object({ kind: z.literal('received'), from: hostIdText }),
  z.object({ kind: z.literal('moved'), to: hostIdText })
])
const filesProtocol = 'kept-files'
const keptStateProtocol = jsonProtocol('kept-state', stateQuestion, keptState)
const keptReleaseProtocol = jsonProtocol('kept-release', releaseQuestion, z.boolean())

export interface KeptHandoverParts extends HostParts<'mesh' | 'log'>, OverlayGateParts {
  readonly sentFiles: SentFiles
  readonly store: KeptStore
  /** Adds the files to the store if a rollback has prepared them here, or if they have a former name of their machine. */
  readonly restore: (id: KeptId) => Promise<void>
  /** Returns the claim under which this host runs an entity or will start it; 0: none. */
  readonly claimOf: (violin: ViolinId, entity: string) => number
  /** Returns whether no machine uses these files, and none will before `onChange` is called. */
  readonly isUnused: (id: KeptId) => Promise<boolean>
  /** Returns whether a host has left the mesh or was revoked, and is gone. */
  readonly hasLeft: (host: HostId) => boolean
  readonly isLost: (host: HostId) => boolean
  /** Called when a machine must stop, or can start again. */
  readonly onChange: () => void
}

/** A machine that is stopped because its files are sent. */
interface Hold {
  readonly to: HostId
  readonly transfer: string
}

export class KeptHandover {
  readonly #parts: KeptHandoverParts
  readonly #holds = new Map<string, Hold>()

  constructor(parts: KeptHandoverParts) {
    this.#parts = parts
    const { mesh } = parts
    keptStateProtocol.serve(mesh, (id) => this.ownState(id))
    keptReleaseProtocol.serve(mesh, ({ transfer, ...id }, to) => this.#release(id, { to, transfer }))
    serveMachineStream(mesh, filesProtocol, filesRequest, (...request) => this.#send(...request))
  }

  /** Returns the host to which a machine's files are being sent; null: none. */
  receiverOf(id: KeptId): HostId | null {
    return this.#holds.get(keyOf(id))?.to ?? null
  }

  /** Returns what another host has of the files. Throws ViolinError. */
  stateOn(host: HostId, id: KeptId): Promise<KeptState> {
    return keptStateProtocol.ask(this.#parts.mesh, host, id, AbortSignal.timeout(answerTimeoutMs))
  }

  /** Returns what this host has of the files. Completes an interrupted hand-over first, if the other host answers. */
  async ownState(id: KeptId): Promise<KeptState> {
    const { store, restore, log } = this.#parts
    await restore(id)
    if (store.noteOf(id).kind === 'received')
      await this.#complete(id).catch((error: unknown) =>
        log.warn('files not released', { ...id, reason: errorData(error).message })
      )
    const note = store.noteOf(id)
    if (note.kind === 'received') return { kind: 'received', from: note.from }
    if (note.kind === 'moved') return { kind: 'moved', to: note.to }
    if (!store.has(id)) return { kind: 'none' }
    const { folder, name } = store.entryOf(id)
    return { kind: 'here', bytes: (await measureGuestFiles(folder, name)).bytes }
  }

  /** Takes the files over from a host, for a machine that this host has claimed. Throws ViolinError. */
  async fetch(from: HostId, id: KeptId, kept: Kept, maxBytes: number): Promise<void> {
    const { mesh, store, records, claimOf } = this.#parts
    // An older host would stop the machine, and then send another format.
    if (records.isOlderHost(from))
      throw new ViolinError('refused', `that host ${runsOlderRelease}`, 'see `violin upgrade --check`')
    assertCanFetch(this.#parts, id.violin, kept.machine, from)
    // That host checks the request against the record.
    await records.sync.run(from, [id.violin], AbortSignal.timeout(answerTimeoutMs))
    const transfer = randomBytes(8).toString('hex')
    const { name } = kept.machine
    const claim = claimOf(id.violin, name)
    const request = { ...id, transfer, ...(kept.volume && { machine: name }), claim, isTree: true }
    await store.inTurn(id, async () => {
      const stream = await openMachineStream(mesh, from, filesProtocol, request)
      try {
        const note = { kind: 'received', from, transfer } as const
        await store.add(
          id,
          (entry) =>
            treeFormat(keptKindOf(kept)).unpack(entry, sessionOutput(stream, maxBytes), () =>
              stream.write('\n')
            ),
          note
        )
      } finally {
        stream.destroy()
      }
    })
    await this.#complete(id)
    if (!store.has(id)) throw new ViolinError('refused', 'the machine has run there again', 'it is retried')
  }

  /** Asks for the release of received files, and keeps or deletes them. Throws ViolinError if no answer arrives. */
  async #complete(id: KeptId): Promise<void> {
    const { mesh, store, hasLeft, isLost } = this.#parts
    const note = store.noteOf(id)
    if (note.kind !== 'received') return
    const question = { ...id, transfer: note.transfer }
    // For a failover, these files are better than any copy.
    const failsOver = isLost(note.from) && this.#usesOf(id).some(({ machine }) => survivesHost(machine))
    const isReleased =
      hasLeft(note.from) ||
      failsOver ||
      (await keptReleaseProtocol.ask(mesh, note.from, question, AbortSignal.timeout(answerTimeoutMs)))
    await store.inTurn(id, async () => {
      if (store.noteOf(id) !== note) return
      await store.setNote(id, isReleased ? { kind: 'here' } : { kind: 'moved', to: note.from, transfer: '' })
      if (!isReleased) await store.removeFiles(id)
    })
  }

  async #send(request: z.infer<typeof filesRequest>, stream: Duplex, to: HostId): Promise<void> {
    const { transfer, claim, machine = request.entity, isTree: _, ...id } = request
    const { store, claimOf, isUnused, onChange, sentFiles } = this.#parts
    const kept = this.#assertMayRun(id, machine, to)
    assertCanSend(this.#parts, id.violin, kept.machine, to)
    const hold = { to, transfer }
    const assertMoves = (): void => {
      if (!store.has(id) || claim <= claimOf(id.violin, machine))
        throw new ViolinError('refused', `${machine} does not move from there to this host`, 'it is retried')
      const user = this.#stayingUser(id, machine)
      if (user !== undefined)
        throw new ViolinError(
          'refused',
          `${user} uses the volume there, so move both to one host with violin migrate`,
          'it is retried'
        )
    }
    const freeze = async (): Promise<void> => {
      await store.inTurn(id, async () => {
        assertMoves()
        this.#holds.set(keyOf(id), hold)
      })
      onChange()
      const signal = AbortSignal.timeout(holdTimeoutMs)
      while (!(await isUnused(id))) await sleep(stoppedCheckMs, undefined, { signal })
    }
    const stored = async (): Promise<void> => {
      await firstLine(stream, AbortSignal.timeout(storeTimeoutMs))
    }
    try {
      assertMoves()
      const copy = treeFormat(keptKindOf(kept)).pack(store.entryOf(id), { stored, freeze })
      await sendOutput(stream, copy, sentFiles.begin(id.violin, machine))
      setTimeout(() => this.#endHold(id, hold), holdTimeoutMs).unref()
    } catch (error: unknown) {
      this.#endHold(id, hold)
      throw error
    }
  }

  /** Ends a hold, unless another has replaced it. Runs in turn, so that the machine cannot start during a release. */
  #endHold(id: KeptId, hold: Hold): void {
    const { store, onChange } = this.#parts
    void store.inTurn(id, () => {
      if (this.#holds.get(keyOf(id)) === hold && this.#holds.delete(keyOf(id))) onChange()
      return Promise.resolve()
    })
  }

  #release(id: KeptId, { to, transfer }: Hold): Promise<boolean> {
    const { store, log } = this.#parts
    return store.inTurn(id, async () => {
      const hold = this.#holds.get(keyOf(id))
      // An idle volume stays here, where `up` may have found it already.
      const isIdle = volumeNameOf(id.entity) !== null && this.#usesOf(id).length === 0
      if (hold?.to === to && hold.transfer === transfer && !isIdle) {
        await store.setNote(id, { kind: 'moved', to, transfer }).finally(() => this.#endHold(id, hold))
        // The machine would wait for the removal.
        store
          .inTurn(id, async () => (store.noteOf(id).kind === 'moved' ? store.removeFiles(id) : undefined))
          .catch((error: unknown) =>
            log.warn('files not deleted', { ...id, reason: errorData(error).message })
          )
      }
      const note = store.noteOf(id)
      // Without files, this host has nothing newer. It forgets the note together with the VIOLIN's record.
      return note.kind === 'moved' ? note.to === to && note.transfer === transfer : note.kind === 'none'
    })
  }

  /** Returns another machine that uses a volume here, and does not move. A move begins a new generation, but a drain does not. */
  #stayingUser(id: KeptId, except: string): string | undefined {
    const { self, records, claimOf } = this.#parts
    if (records.view.members.get(self)?.body.draining === true) return undefined
    const users = this.#usesOf(id).map(({ machine }) => machine)
    const runs = records.view.runs.get(id.violin) ?? new Map()
    return users.find((user) => {
      const claim = claimOf(id.violin, user.name)
      // Another host has claimed it while this one seemed lost.
      const isTakenOver = survivesHost(user) && (publishedClaimHolder(runs, user) ?? self) !== self
      return user.name !== except && claim > 0 && generationOf(claim) === user.generation && !isTakenOver
    })?.name
  }

  #usesOf({ violin, entity: key }: KeptId): Kept[] {
    return findKept(this.#parts.records.view.violins.get(violin)?.spec, key)
  }

  #assertMayRun(id: KeptId, name: string, host: HostId): Kept {
    const kept = this.#usesOf(id).find(({ machine }) => machine.name === name)
    if (kept?.since === id.since && kept.machine.hosts.includes(host)) return kept
    throw new ViolinError('refused', `the record there does not list this host for ${name}`, 'it is retried')
  }
}
