/**
 * Saves the checkpoints of this host's owner, and returns VIOLINs to them. All hosts prepare their part first. Then one
 * version of the record commits the operation (core/files/checkpoints.ts).
 */
import { randomBytes } from 'node:crypto'
import type { Service } from '#api/contract.ts'
import type { CheckpointRow, Progress } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { ViolinView } from '#core/records/view.ts'
import {
  assertCanRollBack,
  assertCanSave,
  findCheckpoint,
  hasState,
  hasVersion,
  locationOf,
  operationId,
  ownMachinesOf,
  savesMemory,
  topologyDigest,
  withCheckpoint,
  withoutCheckpoint,
  withRollback
} from '#core/files/checkpoints.ts'
import type { Checkpoint, Spec, SpecEntity } from '#core/spec/spec.ts'
import { waitKind } from '#core/status/reasons.ts'
import { crypto } from '../local/crypto.ts'
import { entityState, type StatusMap } from '../status/show.ts'
import type { StateWaiter } from '../status/state-waiter.ts'
import type { Statuses } from '../status/statuses.ts'
import type { Violins } from '../status/violins.ts'
import { CheckpointHosts, type CheckpointHostsParts } from './checkpoint-hosts.ts'
import type { ViolinEditor } from '../violins/editor.ts'

const maxNamed = 3

type Request<M extends keyof Service> = Parameters<Service[M]>[0]
type Steps<Result = void> = AsyncGenerator<Progress, Result, void>
type Running = ViolinView & { readonly spec: Spec }

export interface CheckpointsParts extends CheckpointHostsParts {
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly statuses: Statuses
  readonly waiting: StateWaiter
  /** Returns the spec with its files and shared folders, as far as this host has them. */
  readonly specOf: (violin: ViolinView) => Spec | null
}

export class Checkpoints {
  readonly #parts: CheckpointsParts

  constructor(parts: CheckpointsParts) {
    this.#parts = parts
  }

  /** Returns the checkpoints of a VIOLIN, oldest first. Throws ViolinError. */
  list(name: string): CheckpointRow[] {
    const { violins, peers } = this.#parts
    const { spec } = violins.assertRole(violins.find(name), 'viewer')
    return (spec?.checkpoints ?? []).map(({ name, at, parts }) => ({
      name,
      at: new Date(at).toISOString(),
      bytes: sizeOf(parts),
      hosts: parts.map(({ host }) => peers.nameOf(host)),
      machines: parts.flatMap(({ machines }) => machines)
    }))
  }

  /** Saves a checkpoint. Throws ViolinError. */
  async *save({ violin: target, name: given, replace = false, timeoutMs }: Request<'checkpoint'>): Steps {
    const violin = this.#parts.violins.findOwned(target) as Running
    const { spec, runs, version } = violin
    const name = given ?? `v${version}`
    assertCanSave(spec, name, replace)
    const machines = ownMachinesOf(spec)
    const groups = Map.groupBy(machines.filter(hasState), (entity) => locationOf(entity, runs))
    const machinesOn = new Map(Array.from(groups, ([host, all]) => [host, all.map((one) => one.name)]))
    const id = operationId(version, randomBytes(8))
    await using hosts = new CheckpointHosts(this.#parts, violin, id, timeoutMs)
    yield* hosts.begin(machinesOn)
    yield* this.#waitFor(hosts, violin, machines.filter(hasState), isSettled)
    yield* hosts.all({ step: 'copy' }, 'copying the files of the machines')
    const pausedAt = performance.now()
    yield* hosts.all({ step: 'pause' }, 'pausing the machines')
    const at = Date.now()
    yield* hosts.all({ step: 'save' }, 'saving the machines')
    yield* hosts.all({ step: 'release' }, 'resuming the machines')
    yield {
      kind: 'step',
      text: `the machines were paused for ${((performance.now() - pausedAt) / 1000).toFixed(1)} s`
    }
    const sizes = yield* hosts.all({ step: 'seal' }, 'verifying the checkpoint')
    const parts = Array.from(machinesOn, ([host, names]) => ({
      host,
      bytes: sizes.get(host) ?? 0,
      machines: names
    }))
    const stopped = machines.flatMap((one) => (one.stopped === true ? [one.name] : []))
    const checkpoint = { name, id, at, topology: digestOf(spec), stopped, parts }
    const signed = await this.#commit(hosts, violin, (now) => withCheckpoint(now.spec, checkpoint))
    yield* afterCommit(`the checkpoint ${name}`, violin, this.#finish(hosts, signed, violin))
    yield* this.#gaps(violin, checkpoint, 'a rollback starts', 'does not restore')
    const where = listFirst(
      parts.map(({ host }) => this.#parts.peers.nameOf(host)),
      maxNamed
    )
    const size = `${Math.ceil(sizeOf(parts) / 2 ** 20)} MiB`
    yield { kind: 'done', text: `saved the checkpoint ${name} of ${spec.name}: ${size} on ${where}` }
  }

  /** Deletes a checkpoint. Throws ViolinError. */
  async *delete({ violin: target, name }: Request<'deleteCheckpoint'>): Steps {
    const { violins, changes } = this.#parts
    const before = violins.findOwned(target)
    const violin = await changes.change(before.id, (spec) =>
      withoutCheckpoint(spec, findCheckpoint(spec, name).name)
    )
    yield* changes.distribute(violin, before)
    yield { kind: 'done', text: `deleted the checkpoint ${name} of ${violin.name}` }
  }

  /** Returns a VIOLIN to a checkpoint, and waits until it runs. Throws ViolinError. */
  async *rollBack({ violin: target, name, timeoutMs }: Request<'rollback'>): Steps {
    const { violins, peers, records } = this.#parts
    const violin = violins.findOwned(target) as Running
    const checkpoint = findCheckpoint(violin.spec, name)
    const assertWhole = (now: Running): void =>
      assertCanRollBack(now, checkpoint, digestOf(now.spec), {
        nameOf: (host) => peers.nameOf(host),
        hasLeft: (host) => peers.isFormerMember(host)
      })
    assertWhole(violin)
    const draining = checkpoint.parts.find(
      ({ host }) => records.view.members.get(host)?.body.draining === true
    )
    if (draining !== undefined)
      throw new ViolinError(
        'refused',
        `${peers.nameOf(draining.host)} has a part of the checkpoint ${checkpoint.name}, and accepts no machines`,
        'run `violin drain --off` there'
      )
    const runners = ownMachinesOf(violin.spec)
      .filter((one) => one.stopped !== true || !checkpoint.stopped.includes(one.name))
      .map((one) => [locationOf(one, violin.runs), []] as const)
    const keepers = checkpoint.parts.map(({ host, machines }) => [host, machines] as const)
    const id = operationId(violin.version, randomBytes(8))
    await using hosts = new CheckpointHosts(this.#parts, violin, id, timeoutMs)
    const deadline = AbortSignal.timeout(timeoutMs)
    yield* hosts.begin(new Map<HostId, readonly string[]>([...runners, ...keepers]))
    yield* hosts.all({ step: 'stage', checkpoint: checkpoint.id }, 'verifying the checkpoint')
    yield* hosts.all({ step: 'hold' }, 'holding the ports')
    const signed = await this.#commit(hosts, violin, (now) => {
      assertWhole(now)
      return withRollback(now.spec, now.runs, checkpoint, id)
    })
    yield { kind: 'step', text: `version ${signed.version} is stored` }
    yield* afterCommit('the rollback', violin, this.#restore(hosts, signed, deadline, timeoutMs))
    yield* this.#gaps(violin, checkpoint, 'started', 'did not restore')
    yield { kind: 'done', text: `${violin.name} has returned to the checkpoint ${checkpoint.name}` }
  }

  /** Signs the version that commits an operation, unless the VIOLIN has changed since its beginning. */
  async #commit(hosts: CheckpointHosts, base: ViolinView, edit: (now: Running) => Spec): Promise<Running> {
    const signed = await this.#parts.changes.change(base.id, (_, now) => {
      hosts.signal.throwIfAborted()
      if (!hasVersion(now, base)) throw changedError(base)
      const spec = edit(now as Running)
      hosts.mayBeCommitted = true
      return spec
    })
    return signed as Running
  }

  async *#finish(hosts: CheckpointHosts, signed: ViolinView, before: ViolinView): Steps {
    yield* this.#parts.changes.distribute(signed, before)
    yield* hosts.all({ step: 'finish' }, 'confirming the checkpoint')
  }

  /** Waits until all former machines have ended and all memory is loaded. Then releases the hosts. */
  async *#restore(hosts: CheckpointHosts, violin: Running, deadline: AbortSignal, timeoutMs: number): Steps {
    const { changes, waiting } = this.#parts
    yield* changes.distribute(violin)
    yield* this.#waitFor(hosts, violin, ownMachinesOf(violin.spec), isRestored)
    yield* hosts.all({ step: 'release' }, 'resuming the machines')
    yield* hosts.all({ step: 'finish' }, 'resuming the machines')
    const stopped = violin.spec.entities.flatMap((one) =>
      one.stopped === true ? [[one.name, ''] as const] : []
    )
    yield* waiting.waitUntilRunning(violin, { kind: 'all', away: new Map(stopped) }, deadline, timeoutMs)
  }

  async *#waitFor(
    hosts: CheckpointHosts,
    violin: Running,
    machines: readonly SpecEntity[],
    isReady: typeof isSettled
  ): Steps {
    const { statuses, records } = this.#parts
    let awaited = machines
    const all = [...new Set(machines.flatMap((one) => one.hosts))]
    for await (const latest of statuses.follow(all, violin.id, hosts.signal)) {
      // Hosts report only the version that they have.
      if (!hasVersion(records.view.violins.get(violin.id), violin)) throw changedError(violin)
      awaited = awaited.filter((entity) => !isReady(violin, entity, latest))
      if (awaited.length === 0) return
      yield {
        kind: 'waiting',
        text: `waiting for ${listFirst(
          awaited.map(({ name }) => name),
          maxNamed
        )}`
      }
    }
    hosts.signal.throwIfAborted()
  }

  /** Reports what a checkpoint does not contain. */
  *#gaps(
    violin: Running,
    { parts, stopped }: Checkpoint,
    starts: string,
    lacks: string
  ): Generator<Progress> {
    const machines = ownMachinesOf(this.#parts.specOf(violin) ?? violin.spec)
    const known = new Set([...stopped, ...parts.flatMap((part) => part.machines)])
    const fresh = machines.flatMap(({ name }) => (known.has(name) ? [] : [name]))
    const sharing = machines.flatMap(({ name, shared }) => (shared === undefined ? [] : [name]))
    const image = fresh.length === 1 ? 'its image: it has' : 'their images: they have'
    if (fresh.length > 0)
      yield { kind: 'warning', text: `${starts} ${listFirst(fresh, maxNamed)} from ${image} no \`keep:\`` }
    if (sharing.length > 0)
      yield {
        kind: 'warning',
        text: `a rollback ${lacks} the shared folders of ${listFirst(sharing, maxNamed)}`
      }
  }
}

/** Adds to an error that the operation has happened nevertheless. */
async function* afterCommit(what: string, { name }: ViolinView, steps: Steps): Steps {
  try {
    yield* steps
  } catch (error: unknown) {
    const { code, message } = errorData(error)
    const next = code === 'boot-failed' ? 'roll back again, or' : 'hosts complete it by themselves:'
    const remedy = `${next} see \`violin show ${name}\``
    throw new ViolinError(code, `${what} is committed, but not confirmed: ${message}`, remedy, {
      cause: error
    })
  }
}

/** Returns whether a machine is stopped, or runs where the records say. Throws ViolinError `refused` if waiting is useless. */
function isSettled(violin: Running, entity: SpecEntity, statuses: StatusMap): boolean {
  const { state, host, again, isChanging } = entityState(violin, entity, statuses)
  if (isChanging) return false
  if (
    entity.stopped === true
      ? state === 'stopped'
      : state === 'running' && host === locationOf(entity, violin.runs)
  )
    return true
  if (state === 'running' && entity.stopped !== true)
    throw new ViolinError('refused', `${entity.name} is moving`, 'try again when it has arrived')
  if (state !== 'refused' && (state !== 'failed' || again)) return false
  throw new ViolinError(
    'refused',
    `${entity.name} does not run`,
    `see \`violin show ${violin.name}\`, or stop it: violin stop ${violin.name}/${entity.name}`
  )
}

/** Returns whether the former machine of an entity has ended, and the new one needs only its release. Throws ViolinError. */
function isRestored(violin: ViolinView, entity: SpecEntity, statuses: StatusMap): boolean {
  const { state, reason, host } = entityState(violin, entity, statuses)
  const status = host === null ? null : (statuses.get(host) ?? null)
  const report = status?.entities.find(({ name }) => name === entity.name)
  if (entity.stopped === true)
    return report === undefined || (report.state === 'stopped' && report.reason === '')
  if (state === 'refused' || (state === 'failed' && report?.state === 'failed' && savesMemory(entity)))
    throw new ViolinError('boot-failed', `${entity.name} did not start: ${reason}`, '')
  const isBooted = waitKind(reason) === 'held' || state === 'running'
  if (!savesMemory(entity)) return isBooted || state === 'booting' || report?.state === 'failed'
  if (state === 'running' && report?.isRestored === true) return true
  if (isBooted)
    throw new ViolinError('boot-failed', `${entity.name} could not load its memory, and boots`, '')
  return false
}

function changedError({ name }: ViolinView): ViolinError {
  return new ViolinError('refused', `${name} has changed meanwhile`, 'try again')
}

function digestOf(spec: Spec): string {
  return topologyDigest(spec, (bytes) => crypto.sha256(bytes))
}

function sizeOf(parts: Checkpoint['parts']): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0)
}
