/**
 * Runs this host's steps of a checkpoint or a rollback, which the owner's host requests (violins/checkpoints.ts). An
 * operation ends by itself unless that host renews its lease.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { hasVersion, holdLeaseMs, isCommitted, ownMachinesOf, savesMemory } from '#core/files/checkpoints.ts'
import { keptOfAll } from '#core/files/kept-files.ts'
import { specLimits } from '#core/spec/limits.ts'
import { type Checkpoint, operationIdPattern, type SpecEntity } from '#core/spec/spec.ts'
import type { HoldStep } from '#slice/contract.ts'
import { jsonProtocol } from '../../local/wire.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import { signingKeyFor } from '../../peers/owner-keys.ts'
import { RequestVerifier, signedRequest, signRequest } from '../../peers/owner-request.ts'
import type { Archive, CheckpointStore, Operation } from './store.ts'
import type { KeptId } from '../kept-store.ts'

/** `hash`, `version`: the record on which the operation begins. `machines`: those whose state is on the asked host. */
export type Step =
  | {
      readonly step: 'begin'
      readonly hash: string
      readonly version: number
      readonly machines: readonly string[]
    }
  | { readonly step: 'stage'; readonly checkpoint: string }
  | { readonly step: (typeof plainSteps)[number] }
type StepRequest = Step & { readonly id: string }

/** Time for which an operation waits for the end of the one before, whose owner's host may have failed. */
export const queueMs: number = holdLeaseMs + 1_000
const queueCheckMs = 100
/** Each such copy has a jail that waits for the pause. Further machines are copied during it. */
const maxCopiesAhead = 64
const plainSteps = ['copy', 'pause', 'save', 'seal', 'hold', 'release', 'renew', 'finish', 'abort'] as const
const id = z.string().regex(operationIdPattern)
const stepRequest: z.ZodType<StepRequest> = z.union([
  z.object({
    id,
    step: z.literal('begin'),
    hash: z.string().max(128),
    version: z.int(),
    machines: z.array(z.string().max(128)).max(specLimits.entities)
  }),
  z.object({ id, step: z.literal('stage'), checkpoint: id }),
  z.object({ id, step: z.enum(plainSteps) })
])
/** `bytes`: the size of the host's part so far. */
const protocol = jsonProtocol('checkpoint', signedRequest, z.object({ bytes: z.int().min(0) }))

export interface CheckpointStepsParts extends HostParts<'dir' | 'host' | 'records' | 'mesh' | 'slices'> {
  readonly checkpoints: CheckpointStore
  /** Returns whether no machine uses these files. */
  readonly isUnused: (id: KeptId) => Promise<boolean>
}

interface Running extends Operation {
  readonly machines: readonly SpecEntity[]
  readonly cancel: AbortController
  readonly lease: NodeJS.Timeout
  readonly archives: Archive[]
  /** For each root or volume that was copied ahead, the function that copies the rest. */
  readonly rests: Map<string, () => Promise<Archive>>
  /** The last step; never rejects. */
  work: Promise<unknown>
  isHolding: boolean
  /** Whether all is ready for the commit. From then on, only the owner's host knows whether that has happened. */
  isPrepared: boolean
}

export class CheckpointSteps {
  readonly #parts: CheckpointStepsParts
  readonly #running = new Map<ViolinId, Running>()

  constructor(parts: CheckpointStepsParts) {
    this.#parts = parts
    const { host, records, mesh, checkpoints } = parts
    const verifier = new RequestVerifier(host.identity.id, records)
    protocol.serve(mesh, (signed, from) => {
      const { violin, request } = verifier.verify('checkpoint', signed, stepRequest, {
        host: from,
        needs: 'owner'
      })
      return this.#run(violin, request)
    })
    records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin' || kind === 'runs')) void checkpoints.prune()
    })
    void checkpoints.prune()
  }

  /** Runs a step on a connected host, or on this one. Returns the size of that host's part. Throws ViolinError. */
  async runOn(to: HostId, violin: ViolinId, request: StepRequest, signal: AbortSignal): Promise<number> {
    const { host, records, mesh } = this.#parts
    if (to === host.identity.id) return (await this.#run(violin, request)).bytes
    const { signer } = signingKeyFor(host.ownerKeys, records.view.violins.get(violin))
    const signed = signRequest('checkpoint', to, violin, request, host.identity.mesh, signer)
    return (await protocol.ask(mesh, to, signed, signal)).bytes
  }

  async #run(violin: ViolinId, request: StepRequest): Promise<{ readonly bytes: number }> {
    if (request.step === 'begin') await this.#begin(violin, request)
    const running = this.#running.get(violin)
    if (running?.id !== request.id)
      throw new ViolinError('timeout', 'its daemon has restarted, or waited too long', 'try again')
    running.lease.refresh()
    if (request.step === 'abort') await this.#end(running, true)
    else if (request.step === 'finish') await this.#finish(running)
    else if (request.step === 'renew') await this.#onSlice(running, 'renew')
    else {
      const work = this.#work(running, request)
      running.work = work.catch(() => undefined)
      await work
    }
    return { bytes: running.archives.reduce((sum, { bytes }) => sum + bytes, 0) }
  }

  async #begin(
    violin: ViolinId,
    { id, machines, ...base }: Extract<StepRequest, { step: 'begin' }>
  ): Promise<void> {
    const { records, slices, checkpoints } = this.#parts
    const until = performance.now() + queueMs
    while (checkpoints.running.has(violin) && performance.now() < until) await sleep(queueCheckMs)
    const view = records.view.violins.get(violin)
    if (view?.spec == null || !hasVersion(view, base))
      throw new ViolinError('refused', 'it has another version of the VIOLIN', 'try again')
    if (slices.isUnjailed(violin))
      throw new ViolinError('refused', 'checkpoints need a jail, which it lacks', 'run `violin doctor` there')
    if (checkpoints.running.has(violin))
      throw new ViolinError('refused', 'another checkpoint or rollback is running', 'try again after it')
    const cancel = new AbortController()
    const names = new Set(machines)
    const running: Running = {
      violin,
      id,
      cancel,
      signal: cancel.signal,
      archives: [],
      work: Promise.resolve(),
      rests: new Map(),
      machines: ownMachinesOf(view.spec).filter(({ name }) => names.has(name)),
      lease: setTimeout(() => void this.#end(running, !running.isPrepared), holdLeaseMs).unref(),
      isHolding: false,
      isPrepared: false
    }
    this.#running.set(violin, running)
    checkpoints.running.set(violin, id)
    // A sole owner that still has this version has not committed an earlier attempt.
    await checkpoints.prune((other) => other === violin && view.sharing === null)
  }

  async #work(running: Running, request: StepRequest): Promise<void> {
    const { dir, records, checkpoints } = this.#parts
    const withMemory = running.machines.filter(savesMemory)
    if (request.step === 'copy') await this.#copyAhead(running)
    else if (request.step === 'pause') {
      // The memory is on the disk twice until the checkpoint is sealed.
      await checkpoints.assertSpace(
        running.violin,
        dir,
        2 * withMemory.reduce((sum, { memoryMiB }) => sum + memoryMiB * 2 ** 20, 0)
      )
      await this.#onSlice(running, 'pause')
    } else if (request.step === 'save') await this.#save(running)
    else if (request.step === 'seal') {
      for (const machine of withMemory) running.archives.push(await checkpoints.saveMemory(running, machine))
      await checkpoints.seal(running, running.archives)
      running.isPrepared = true
    } else if (request.step === 'stage') {
      const all = records.view.violins.get(running.violin)?.spec?.checkpoints ?? []
      const machines = asSaved(
        running.machines,
        all.find((one) => one.id === request.checkpoint)
      )
      if (machines.length > 0) await checkpoints.stage(running, request.checkpoint, machines)
      running.isPrepared = true
    } else if (request.step === 'hold' || request.step === 'release')
      await this.#onSlice(running, request.step)
  }

  async #copyAhead(running: Running): Promise<void> {
    const { machines, signal, rests } = running
    for (const kept of keptOfAll(machines).slice(0, maxCopiesAhead)) {
      const ahead = Promise.withResolvers<void>()
      const paused = Promise.withResolvers<void>()
      const saved = this.#parts.checkpoints.saveFiles(running, kept, async () => {
        ahead.resolve()
        await paused.promise
        signal.throwIfAborted()
      })
      rests.set(kept.key, () => {
        paused.resolve()
        return saved
      })
      await Promise.race([ahead.promise, saved])
    }
  }

  async #save(running: Running): Promise<void> {
    const { checkpoints, isUnused } = this.#parts
    await this.#onSlice(running, 'save')
    for (const { name, keptSince, stopped } of running.machines) {
      const isStopping =
        stopped === true &&
        keptSince !== undefined &&
        !(await isUnused({ violin: running.violin, entity: name, since: keptSince }))
      if (isStopping) throw new ViolinError('refused', `${name} has not stopped yet`, 'try again')
    }
    for (const kept of keptOfAll(running.machines))
      running.archives.push(
        await (running.rests.get(kept.key)?.() ??
          checkpoints.saveFiles(running, kept, () => Promise.resolve()))
      )
    await this.#onSlice(running, 'check')
  }

  /** Runs a step of the slice's hold to its end. A host whose machines are all stopped may have no slice, and no hold. */
  async #onSlice(running: Running, step: HoldStep): Promise<void> {
    const slice = this.#parts.slices.get(running.violin)
    const begins = step === 'pause' || step === 'hold'
    const needsHold = step === 'pause' && running.machines.some(({ stopped }) => stopped !== true)
    if (!running.isHolding && !needsHold && (!begins || slice === null)) return
    if (slice === null) throw new ViolinError('refused', 'its slice has ended', 'try again')
    if (step === 'release') running.isHolding = false
    const call = async (): Promise<boolean> => (await slice.call('hold', { id: running.id, step })).isDone
    // The request is sent before any renewal.
    const first = call()
    if (begins) running.isHolding = true
    for (let isDone = await first; !isDone; isDone = await call()) running.signal.throwIfAborted()
  }

  /** Ends an operation. Throws ViolinError unless this host has the record that commits it, and has kept its part. */
  async #finish(running: Running): Promise<void> {
    const { records, checkpoints } = this.#parts
    await this.#end(running, false)
    const view = records.view.violins.get(running.violin)
    if (view === undefined || !isCommitted(view, running.id))
      throw new ViolinError(
        'refused',
        'it lacks the new version',
        'it gets the version when it is reachable again'
      )
    if (running.archives.length > 0) await checkpoints.archivesOf(running.violin, running.id)
  }

  async #end(running: Running, isAbandoned: boolean): Promise<void> {
    const { checkpoints } = this.#parts
    clearTimeout(running.lease)
    this.#running.delete(running.violin)
    running.cancel.abort(new ViolinError('refused', 'it was cancelled', 'try again'))
    // Otherwise the slice has ended, or its lease ends the hold.
    await this.#onSlice(running, 'release').catch(() => undefined)
    await running.work
    await Promise.allSettled(Array.from(running.rests.values(), (rest) => rest()))
    checkpoints.running.delete(running.violin)
    await checkpoints.prune((_, id) => isAbandoned && id === running.id)
  }
}

/** Returns machines as they were at a checkpoint: stopped or running. */
function asSaved(machines: readonly SpecEntity[], checkpoint: Checkpoint | undefined): SpecEntity[] {
  return machines.map((machine) => {
    const { stopped: _, ...rest } = machine
    return checkpoint?.stopped.includes(machine.name) === true ? { ...rest, stopped: true } : rest
  })
}
