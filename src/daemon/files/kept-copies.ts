/** Takes the copies of volumes and kept roots for `snapshot:`, and fetches those of machines that may fail over to this host. */
import { randomBytes } from 'node:crypto'
import { stat } from 'node:fs/promises'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import {
  failoverGroupOf,
  failoverGroups,
  findIn,
  isCopyDue,
  type KeptCopy,
  newestKeptCopy
} from '#core/files/kept-copies.ts'
import { findKept, type Kept, keptOfAll, startedOn } from '#core/files/kept-files.ts'
import type { ViolinView } from '#core/records/view.ts'
import { renewalNeeded } from '#core/spec/releases.ts'
import { lacksKeptCopies, type SpecEntity } from '#core/spec/spec.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import { copyId, keptCopy, type KeptCopyStore, packedBytesOf } from './kept-copy-store.ts'
import { idOf, type KeptId, type KeptStore } from './kept-store.ts'
import { openMachineStream, openTimeoutMs, receive, serveMachineStream } from './machine-streams.ts'
import { takeKeptCopy } from './take-kept-copy.ts'

/** Interval at which this host looks for copies that are due, and for new ones of other hosts. */
const checkMs = 2_000
/** First pause after a failed copy. */
const retryMs = 10_000

const violinId = z.custom<ViolinId>((id) => hex256.test(String(id)))
const filesId = z.object({ violin: violinId, entity: z.string().max(128), since: z.int().min(1) })
const newestProtocol = jsonProtocol('kept-copy', filesId, keptCopy.nullable())
const dataProtocol = 'kept-copy-data'
const dataRequest = z.object({ violin: violinId, id: copyId })

type Group = readonly SpecEntity[]

/** A host that runs a machine, and the root of that machine. */
interface Source {
  readonly host: HostId
  readonly root: KeptId
}

export interface KeptCopiesParts extends HostParts<'records' | 'mesh' | 'slices' | 'eventLog'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly copies: KeptCopyStore
  readonly nameOf: (host: HostId) => string
  readonly isConnected: (host: HostId) => boolean
  readonly refusesMachinesOf: (violin: ViolinView) => boolean
  /** Returns whether a machine runs on this host. */
  readonly runsHere: (violin: ViolinId, entity: string) => boolean
  /** Returns the claim under which this host runs an entity or will start it; 0: none. */
  readonly claimOf: (violin: ViolinId, entity: string) => number
  /** Throws ViolinError unless so many further bytes of a VIOLIN fit on the disk. */
  readonly assertSpace: (violin: ViolinId, bytes: number) => Promise<void>
}

export class KeptCopies {
  readonly #parts: KeptCopiesParts
  /** Its subjects are the groups, each with the host that runs it. */
  readonly #loop = new ReconcileLoop<string>(() => this.#check())
  /** Fetches of one copy run one after the other. */
  readonly #fetches = new SerialQueue<string>()

  constructor(parts: KeptCopiesParts) {
    this.#parts = parts
    this.#loop.repeat(checkMs)
    parts.records.onChange((changed) => changed.some(({ kind }) => kind === 'violin') && this.#prune())
    newestProtocol.serve(parts.mesh, (id, from) => {
      const copy = this.#ownNewest(id)
      return Promise.resolve(copy !== undefined && this.#mayFetch(id.violin, copy, from) ? copy : null)
    })
    serveMachineStream(parts.mesh, dataProtocol, dataRequest, (...request) => this.#send(...request))
  }

  close(): void {
    void this.#loop.close()
  }

  /** Returns a warning if the last copy of a machine on this host has failed; empty: it has not. */
  warningOf(violin: ViolinId, machine: string): string {
    if (this.#loop.failedSubjects.length === 0) return ''
    const group = failoverGroupOf(this.#parts.records.view.violins.get(violin)?.spec, machine)
    const failure = this.#loop.failureOf(subjectOf(violin, group, this.#parts.self))
    return failure === null ? '' : `its files are not copied: ${failure}`
  }

  /** Returns the newest copy with these files among this host and the connected ones, with its host. Throws ViolinError. */
  async findNewest(id: KeptId, hosts: readonly HostId[]): Promise<(KeptCopy & { on: HostId }) | undefined> {
    const { self, mesh, isConnected } = this.#parts
    const ask = async (on: HostId): Promise<(KeptCopy & { on: HostId })[]> => {
      const copy =
        on === self
          ? this.#ownNewest(id)
          : await newestProtocol.ask(mesh, on, id, AbortSignal.timeout(openTimeoutMs))
      return copy == null ? [] : [{ ...copy, on }]
    }
    const asked = [self, ...hosts.filter((host) => host !== self && isConnected(host))]
    return newestKeptCopy((await Promise.all(asked.map(ask))).flat())
  }

  /** Stores the copy of a host, unless this host has it. Throws ViolinError. */
  fetch(violin: ViolinId, copy: KeptCopy, from: HostId): Promise<void> {
    const { mesh, copies, assertSpace } = this.#parts
    const maxBytes = packedBytesOf(copy.files)
    const write = async (data: string): Promise<KeptCopy> => {
      await assertSpace(violin, maxBytes)
      const stream = await openMachineStream(mesh, from, dataProtocol, { violin, id: copy.id })
      await receive(stream, data, { maxBytes, free: (bytes) => assertSpace(violin, bytes) })
      if ((await stat(data)).size === maxBytes) return keptCopy.parse(copy)
      throw new ViolinError('not-running-here', 'a newer copy has replaced it', 'it is retried')
    }
    return this.#fetches.runFor(copy.id, async () => {
      if (!copies.of(violin).some(({ id }) => id === copy.id)) await this.#add(violin, copy.id, write)
    })
  }

  #check(): void {
    const { self, records, refusesMachinesOf } = this.#parts
    this.#prune()
    const subjects = new Set<string>()
    for (const violin of records.view.violins.values())
      for (const group of failoverGroups(violin.spec)) {
        const source = listsHost(group, self) && !refusesMachinesOf(violin) && this.#sourceOf(violin, group)
        if (!source) continue
        const subject = subjectOf(violin.id, group, source.host)
        subjects.add(subject)
        if (this.#loop.isDue(subject)) void this.#update(subject, violin, group, source)
      }
    for (const subject of this.#loop.failedSubjects) if (!subjects.has(subject)) this.#loop.succeeded(subject)
  }

  /** Returns the host that runs a machine of a group; undefined: no connected host does. */
  #sourceOf({ id, runs }: ViolinView, group: Group): Source | undefined {
    const { self, runsHere, isConnected } = this.#parts
    for (const machine of group) {
      const root = { violin: id, entity: machine.name, since: machine.keptSince ?? 0 }
      if (runsHere(id, machine.name)) return { host: self, root }
      const host = startedOn(machine, runs)
      if (host !== undefined && host !== self && isConnected(host)) return { host, root }
    }
    return undefined
  }

  async #update(subject: string, violin: ViolinView, group: Group, source: Source): Promise<void> {
    const { self, eventLog, nameOf } = this.#parts
    using _turn = await this.#loop.turn(subject)
    try {
      await (source.host === self ? this.#takeIfDue(violin, group, source.root) : this.#fetchFrom(source))
      this.#loop.succeeded(subject)
    } catch (error: unknown) {
      const { code, message } = errorData(error)
      if (code !== 'not-running-here') {
        const names = group.map(({ name }) => name).join(', ')
        const text = `the files of ${names} could not be copied from ${nameOf(source.host)}: ${message}`
        if (this.#loop.failureOf(subject) !== message) eventLog.add('snapshot-failed', violin, text)
        this.#loop.setFailure(subject, message)
        this.#loop.retryLater(subject, retryMs)
      }
    }
    // The end of a turn begins the next check at once.
    await sleep(checkMs, undefined, { ref: false })
  }

  async #takeIfDue(violin: ViolinView, group: Group, root: KeptId): Promise<void> {
    const { self, slices, store, nameOf, claimOf } = this.#parts
    const slice = slices.get(violin.id)
    const files = keptOfAll(group).filter((kept) => store.has(idOf(violin.id, kept)))
    const last = this.#ownNewest(root)
    const isDue = isCopyDue(group, files, last?.host === self ? last : undefined, Date.now())
    if (slice === null || !store.has(root) || !isDue) return
    if (isPreviousSlice(slice))
      throw new Error(sentenceOf(renewalNeeded(violin.name, nameOf(self), lacksKeptCopies)))
    const machines = group.map(({ name }) => name)
    const assertSpace = (bytes: number): Promise<void> => this.#parts.assertSpace(violin.id, bytes)
    const id = randomBytes(8).toString('hex')
    const claim = Math.max(...machines.map((name) => claimOf(violin.id, name)))
    await this.#add(violin.id, id, async (data) => ({
      id,
      host: self,
      version: violin.version,
      claim,
      ...(await takeKeptCopy({ violin: violin.id, slice, store, machines, files, assertSpace }, data))
    }))
  }

  async #fetchFrom({ host, root }: Source): Promise<void> {
    const signal = AbortSignal.timeout(openTimeoutMs)
    // Other events report a host that does not answer.
    const copy = await newestProtocol.ask(this.#parts.mesh, host, root, signal).catch(() => null)
    // Right after a move, that host has only the copy of an earlier one.
    if (copy?.host === host) await this.fetch(root.violin, copy, host)
  }

  async #add(violin: ViolinId, id: string, write: (data: string) => Promise<KeptCopy>): Promise<void> {
    const latest = await this.#parts.copies.add(violin, id, write)
    this.#parts.copies.prune(violin, this.#neededIn(violin), latest)
  }

  #send({ violin, id }: z.infer<typeof dataRequest>, stream: Duplex, to: HostId): Promise<void> {
    const { copies } = this.#parts
    const copy = copies.of(violin).find((one) => one.id === id)
    if (copy === undefined || !this.#mayFetch(violin, copy, to))
      throw new ViolinError('not-running-here', 'it has no such copy', 'it is retried')
    return sendOutput(stream, copies.read(violin, copy))
  }

  /** Returns whether the record lists a host for all machines whose files are in a copy. */
  #mayFetch(violin: ViolinId, { files }: KeptCopy, host: HostId): boolean {
    const spec = this.#parts.records.view.violins.get(violin)?.spec
    const machines = files.flatMap(({ key }) => findKept(spec, key).map(({ machine }) => machine))
    return machines.length > 0 && listsHost(machines, host)
  }

  #ownNewest({ violin, entity: key, since }: KeptId): KeptCopy | undefined {
    const copies = this.#parts.copies.of(violin)
    return newestKeptCopy(copies.filter((copy) => findIn(copy, { key, since }) !== undefined))
  }

  #prune(): void {
    const { records, copies } = this.#parts
    for (const violin of copies.violins())
      // After a start, the record may not be here yet.
      if (records.view.violins.has(violin) || records.missingRecordGraceMs(violin) <= 0)
        copies.prune(violin, this.#neededIn(violin))
  }

  #neededIn(violin: ViolinId): Kept[] {
    const { self, records } = this.#parts
    const groups = failoverGroups(records.view.violins.get(violin)?.spec)
    return keptOfAll(groups.filter((group) => listsHost(group, self)).flat())
  }
}

function listsHost(machines: Group, host: HostId): boolean {
  return machines.every(({ hosts }) => hosts.includes(host))
}

function subjectOf(violin: ViolinId, [first]: Group, source: HostId): string {
  return `${violin} ${first?.name} ${source}`
}
