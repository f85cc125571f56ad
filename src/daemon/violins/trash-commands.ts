/** Lists, restores and empties the trash of all hosts, and reports what other commands put there. */
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { Progress } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { withPower } from '#core/layout/edits.ts'
import { volumeUsersFor, withRestored } from '#core/plan/restores.ts'
import type { ViolinView } from '#core/records/view.ts'
import { assertCanSave, withVersionUpTo, withCheckpoint } from '#core/files/checkpoints.ts'
import { hostsWithFormerRoots } from '#core/files/former-roots.ts'
import { findKept } from '#core/files/kept-files.ts'
import { asideFolder } from '#core/files/lab-paths.ts'
import { volumeKey } from '#core/spec/volumes.ts'
import { expectedRunner } from '#core/run/claims.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import {
  assertFits,
  describeItem,
  expiryOf,
  newlyKept,
  storesFiles,
  trashDays,
  type TrashItem
} from '#core/files/trash.ts'
import type { Checkpoint, Spec, SpecEntity } from '#core/spec/spec.ts'
import type { KeptFiles } from '../files/kept-files.ts'
import { storedFilesOf } from '../files/given-up-files.ts'
import { type TrashQuestion, type TrashRequests, wrongKindError } from '../files/trash-requests.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import type { Violins } from '../status/violins.ts'
import { askHosts } from './ask-hosts.ts'
import type { DryRuns } from './dry-run/dry-runs.ts'
import type { ViolinEditor } from './editor.ts'
import type { EntityChanges } from './entity-changes.ts'

const maxNamed = 3

type Steps = AsyncGenerator<Progress, void, void>
type Notice = { readonly kind: 'step' | 'warning'; readonly text: string }
type Found = TrashItem & { readonly host: HostId }

interface Answers {
  readonly items: readonly Found[]
  readonly unreachable: readonly string[]
}

interface Parts {
  readonly self: HostId
  readonly records: Records
  readonly peers: Peers
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly entityChanges: EntityChanges
  readonly keptFiles: KeptFiles
  readonly dryRuns: DryRuns
  readonly trashRequests: TrashRequests
}

export class TrashCommands {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Lists or deletes items on all hosts. */
  async onAllHosts(question: TrashQuestion): Promise<TrashList> {
    const { items, unreachable } = await this.#ask(question)
    const rows = items.map((item) => ({
      id: item.id,
      host: this.#parts.peers.nameOf(item.host),
      violin: item.violin.name,
      kind: item.kind,
      name: item.name,
      bytes: item.bytes,
      at: new Date(item.at).toISOString(),
      expiresAt: new Date(expiryOf(item)).toISOString()
    }))
    return { items: rows, unreachable }
  }

  async forecast({ violin: name, only }: Request<'forecastTrash'>): ReturnType<Service['forecastTrash']> {
    const { violins, dryRuns } = this.#parts
    const { deleted: warnings } = await dryRuns.ofRemoval(violins.findOwned(name), (spec) => {
      const givenUp = storedFilesOf(spec).filter(
        (files) =>
          only === undefined || (files.kind === only.kind && files.name === (only.name ?? files.name))
      )
      return () => givenUp
    })
    return { warnings }
  }

  async *read(id: string): AsyncGenerator<{ readonly data: string }> {
    for await (const chunk of this.#parts.trashRequests.read((await this.#find(id)).host, id))
      yield { data: Buffer.from(chunk).toString('base64') }
  }

  /** Restores kept files, a volume or a checkpoint. The record changes first, so a failure leaves the item in the trash. */
  async *restore({ id, violin: target, name: given, timeoutMs }: Request<'restoreTrash'>): Steps {
    const { violins, records } = this.#parts
    const item = await this.#find(id)
    if (item.kind !== 'kept' && item.kind !== 'volume' && item.kind !== 'checkpoint')
      throw wrongKindError(item)
    const exists = records.view.violins.get(item.violin.id)?.spec != null
    const violin = violins.findOwned(target ?? (exists ? item.violin.id : item.violin.name))
    const name = given ?? item.name
    if (item.kind !== 'checkpoint')
      yield* this.reporting(violin.id, this.#restoreFiles(item, violin, name, timeoutMs))
    else yield* this.#restoreCheckpoint({ ...item.checkpoint, name }, violin)
    yield { kind: 'done', text: `restored ${describeItem(item)} to ${violin.name}/${name}` }
  }

  /** Runs a change of a VIOLIN, and reports what it has put into the trash. Unless `keeps`, deletes that instead. */
  async *reporting(name: string, change: AsyncIterable<Progress>, keeps: boolean = true): Steps {
    const before = this.#current(name)
    yield* withReport(change, async () => [
      ...(await this.#report(before, keeps)),
      ...(await this.#formerFiles(before))
    ])
  }

  /** Runs a change of this host, and reports what it has put into the trash here. */
  reportingHere(change: AsyncIterable<Progress>): Steps {
    const { self, trashRequests } = this.#parts
    const since = Date.now()
    return withReport(change, async () =>
      noticeOf(
        (await trashRequests.ask(self, { action: 'list', withDeleted: true })).filter(({ at }) => at >= since)
      )
    )
  }

  /** Stops, starts or resets entities, with the report of {@link reporting}. */
  async power(request: Request<'power'>): ReturnType<Service['power']> {
    const isReported = request.report !== false && (!request.on || request.reset === true)
    const before = isReported ? this.#current(request.violin) : null
    const result = await this.#parts.entityChanges.power(request)
    const rows = await this.#report(before, request.trash ?? true)
    const warnings = [...(result.warnings ?? []), ...rows.map(({ text }) => text)]
    return warnings.length === 0 ? result : { ...result, warnings }
  }

  /** Moves all files of a host that leaves to its trash. Unless `keeps`, empties it. */
  async leave(keeps: boolean): Promise<Progress[]> {
    const { self, trashRequests } = this.#parts
    const folder = await trashRequests.discardAll()
    const items = await trashRequests.ask(self, { action: keeps ? 'list' : 'delete' })
    if (!keeps || items.length === 0) return []
    const what = listFirst(items.toReversed().map(describeItem), maxNamed)
    const text = `the trash in ${folder} keeps ${what}; use \`violin trash\` after the next init or join, or delete that folder`
    return [{ kind: 'warning', text }]
  }

  /** Returns null for a name that the change itself creates or rejects. */
  #current(name: string): ViolinView | null {
    try {
      return this.#parts.violins.find(name)
    } catch {
      return null
    }
  }

  async #report(before: ViolinView | null, keeps: boolean): Promise<Notice[]> {
    const { peers, records } = this.#parts
    if (before?.spec == null) return []
    const after = records.view.violins.get(before.id)?.spec
    const hosts = storesFiles(before.spec)
      ? namedHosts(before.spec).filter((host) => !keeps || peers.isConnected(host))
      : (after == null ? [] : hostsWithFormerRoots(before.spec, after, before.runs)).filter((host) =>
          peers.isConnected(host)
        )
    if (hosts.length === 0) return []
    const { items, unreachable } = await this.#ask(
      {
        action: keeps ? 'list' : 'delete',
        after: { violin: before.id, version: before.version },
        ...(keeps && { withDeleted: true })
      },
      hosts
    )
    if (!keeps)
      return unreachable.map((host) => ({
        kind: 'warning',
        text: `${host} did not answer, so its files go to its trash; later run: violin trash empty ${before.name}`
      }))
    return noticeOf(items)
  }

  /** Names the last files in the trash of each machine that a change has added again, as after a rename and its undoing. */
  async #formerFiles(before: ViolinView | null): Promise<Notice[]> {
    const { records, peers } = this.#parts
    const after = before && records.view.violins.get(before.id)?.spec
    if (before?.spec == null || after == null) return []
    const added = newlyKept(before.spec, after)
    if (added.length === 0) return []
    const hosts = [...records.view.members.keys()].filter((host) => peers.isConnected(host))
    const { items } = await this.#ask({ action: 'list', which: before.name }, hosts)
    const kept = items.filter(({ kind, violin }) => kind === 'kept' && violin.id === before.id)
    return added
      .flatMap((machine) => kept.findLast(({ name }) => name === machine) ?? [])
      .map(({ name, id }) => ({
        kind: 'warning',
        text: `${name} starts without its former files; get them back with \`violin trash restore ${id}\``
      }))
  }

  /** Stops the machines of a root or a volume, and starts them with the files of the item. */
  async *#restoreFiles(item: Found, before: ViolinView, name: string, timeoutMs: number): Steps {
    const { changes, entityChanges } = this.#parts
    let entity: string[] = []
    const violin = await changes.change(before.id, async (spec, { runs }) => {
      const users =
        item.kind === 'kept' ? [await this.#machineFor(item, spec, name)] : volumeUsersFor(item, spec, name)
      entity = users.map((user) => user.name)
      const stop = (next: Spec, user: SpecEntity): Spec =>
        withPower(next, user.name, false, expectedRunner(runs, user))
      return users.reduce(stop, withRestored(spec, item, name, item.host))
    })
    yield* changes.distribute(violin, before)
    yield { kind: 'waiting', text: `restoring the files of ${name}` }
    await this.#place(item, violin, name)
    for (const on of [false, true]) await entityChanges.power({ violin: violin.id, entity, on, timeoutMs })
    const mirror = findKept(violin.spec, volumeKey(name))[0]?.volume?.mirror
    if (item.kind !== 'volume' || mirror === undefined) return
    const text = `${name} follows ${printable(mirror)}; if that folder has changed since, the restored files that differ go to ${asideFolder} in the project`
    yield { kind: 'warning', text }
  }

  async #machineFor(item: TrashItem & { kind: 'kept' }, spec: Spec, name: string): Promise<SpecEntity> {
    const entity = findByName(spec.entities, name)
    if (entity === undefined)
      throw new ViolinError(
        'unknown-entity',
        `${spec.name} has no machine ${name}`,
        `add it and run \`violin up FILE\`, or name another: violin trash restore ${item.id} ${spec.name}/MACHINE`
      )
    assertFits(item, entity, await this.#parts.keptFiles.formatOf(entity))
    return entity
  }

  async *#restoreCheckpoint(checkpoint: Checkpoint, before: ViolinView): Steps {
    const { changes, peers } = this.#parts
    const hosts = checkpoint.parts.map(({ host }) => host)
    const { items } = await this.#ask({ action: 'list' }, hosts)
    const parts = items.filter((item) => item.kind === 'checkpoint' && item.checkpoint.id === checkpoint.id)
    const violin = await changes.change(before.id, (spec) => {
      // An earlier attempt has failed halfway.
      if (findByName(spec.checkpoints ?? [], checkpoint.name)?.at === checkpoint.at) return spec
      const lacking = hosts.find((host) => !parts.some((part) => part.host === host))
      if (lacking !== undefined)
        throw new ViolinError(
          'refused',
          `${peers.nameOf(lacking)} does not answer, or no longer has its part of the checkpoint`,
          'see `violin trash`'
        )
      if (findByName(spec.checkpoints ?? [], checkpoint.name) !== undefined)
        throw new ViolinError(
          'name-taken',
          `${spec.name} already has a checkpoint ${checkpoint.name}`,
          `add another name to the command, such as ${spec.name}/restored`
        )
      assertCanSave(spec, checkpoint.name, false)
      return withCheckpoint(spec, withVersionUpTo(checkpoint, before.version))
    })
    yield* changes.distribute(violin, before)
    for (const part of parts) await this.#place(part, violin, checkpoint.name)
  }

  async #place({ host, id }: Found, violin: ViolinView, name: string): Promise<void> {
    const { trashRequests, peers } = this.#parts
    await trashRequests
      .ask(host, { action: 'restore', which: id, to: { violin: violin.id, name } })
      .catch((error: unknown) => {
        const { code, message } = errorData(error)
        const remedy = `repeat the command before you use ${violin.name}/${name}`
        throw new ViolinError(code, `${peers.nameOf(host)} has not restored ${id}: ${message}`, remedy, {
          cause: error
        })
      })
  }

  async #find(id: string): Promise<Found> {
    const { items } = await this.#ask({ action: 'list', which: id })
    const [item, ...others] = items.filter((one) => one.id === id)
    // The question reveals the id, so another member could offer its own files under it.
    if (item !== undefined && others.length === 0) return item
    const problem = item === undefined ? 'no reachable host has' : 'several hosts have'
    throw new ViolinError('refused', `${problem} the item ${id}`, 'see `violin trash`')
  }

  async #ask(question: TrashQuestion, among?: readonly HostId[]): Promise<Answers> {
    const { self, records, peers, trashRequests } = this.#parts
    const hosts = among ?? [self, ...records.view.members.keys()]
    const { found, silent } = await askHosts(this.#parts, hosts, (host) => trashRequests.ask(host, question))
    return {
      items: found.toSorted((a, b) => a.at - b.at),
      unreachable: silent.map((host) => peers.nameOf(host))
    }
  }
}

/** Returns the rows of a change, with a report before the last one. */
async function* withReport(change: AsyncIterable<Progress>, report: () => Promise<Progress[]>): Steps {
  const last: Progress[] = []
  for await (const row of change)
    if (row.kind === 'done') last.push(row)
    else yield row
  yield* await report()
  yield* last
}

function noticeOf(items: readonly TrashItem[]): Notice[] {
  return Array.from(
    Map.groupBy(
      items,
      ({ isDeleted, problem = 'the disk is too full for the trash' }) => isDeleted && problem
    ),
    ([problem, group]) => {
      const what = listFirst([...new Set(group.map(describeItem))], maxNamed)
      return problem !== undefined
        ? { kind: 'warning', text: `deleted ${what} for good: ${printable(problem)}` }
        : {
            kind: 'step',
            text: `moved ${what} to the trash for up to ${trashDays} days; see \`violin trash\``
          }
    }
  )
}
