/** Sends and answers the requests for the trash of a host. Its operator can use all items, and another member those of its VIOLINs. */
import { createReadStream, lstatSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { describeItem, ownsViolin, type TrashItem } from '#core/files/trash.ts'
import type { Mesh } from '#mesh/contract.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { outputOf } from '#process/jailed-tar.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { packDisk } from '#process/ext4.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { Records } from '../records/records.ts'
import type { CheckpointStore } from './checkpoints/store.ts'
import { type FormerRoots, packFormerRoot } from './former-roots.ts'
import type { KeptFiles } from './kept-files.ts'
import { openMachineStream, serveMachineStream, sessionOutput } from './machine-streams.ts'
import type { ReplacedEdits } from './replaced-edits.ts'
import type { SharedFiles } from './shared-files.ts'
import { type Trash, trashId, trashItem } from './trash.ts'

/** Items in an answer to another host, the newest. */
const maxListedItems = 2_000
/** A command waits this long for the items that it only reports. */
const settleMs = 3_000
const listTimeoutMs = 5_000
/** Time to copy or delete many files. */
const changeTimeoutMs = 600_000

export interface TrashQuestion {
  readonly action: 'list' | 'delete' | 'restore'
  /** The id of an item, or the name of a VIOLIN; absent: all items. */
  readonly which?: string
  /** Only the items that a VIOLIN gave up after this version. The host first waits for them. */
  readonly after?: { readonly violin: ViolinId; readonly version: number }
  /** For `list`: also the items that the host could not keep. */
  readonly withDeleted?: true
  /** For `restore`: the machine or the checkpoint whose record expects the item. */
  readonly to?: { readonly violin: ViolinId; readonly name: string }
}

const violinId = z.string().regex(hex256) as unknown as z.ZodType<ViolinId>
const question: z.ZodType<TrashQuestion> = z.strictObject({
  action: z.enum(['list', 'delete', 'restore']),
  which: z.string().max(256).exactOptional(),
  after: z.strictObject({ violin: violinId, version: z.int() }).exactOptional(),
  withDeleted: z.literal(true).exactOptional(),
  to: z.strictObject({ violin: violinId, name: z.string().max(128) }).exactOptional()
})
const protocol = jsonProtocol('trash', question, z.array(trashItem).max(maxListedItems))

export interface TrashRequestsParts {
  readonly self: HostId
  readonly records: Records
  readonly mesh: Mesh
  readonly trash: Trash
  readonly keptFiles: KeptFiles
  readonly sharedFiles: SharedFiles
  readonly checkpoints: CheckpointStore
  readonly replacedEdits: ReplacedEdits
  readonly formerRoots: FormerRoots
  readonly nameOf: (host: HostId) => string
}

export class TrashRequests {
  readonly #parts: TrashRequestsParts

  constructor(parts: TrashRequestsParts) {
    this.#parts = parts
    protocol.serve(parts.mesh, async (asked, from) =>
      (await this.#answer(asked, from)).slice(-maxListedItems)
    )
    serveMachineStream(parts.mesh, 'trash-files', z.object({ id: trashId }), ({ id }, stream, from) =>
      sendOutput(stream, this.#pack(id, from))
    )
  }

  /** Sends a request to a connected host, or to this one. Returns the items that it concerned. Throws ViolinError. */
  async ask(host: HostId, asked: TrashQuestion): Promise<readonly TrashItem[]> {
    const { self, mesh, records } = this.#parts
    if (host === self) return this.#answer(asked, self)
    const signal = answerTimeout(asked.action === 'list' ? listTimeoutMs : changeTimeoutMs)
    const violin = (asked.after ?? asked.to)?.violin
    if (violin !== undefined && asked.action !== 'list')
      await records.sync.run(host, [violin], answerTimeout(listTimeoutMs))
    return protocol.ask(mesh, host, asked, signal)
  }

  /** Returns a shared folder, changed files or replaced edits as a tar archive, which a guest controls. Throws ViolinError. */
  async *read(host: HostId, id: string): AsyncGenerator<Uint8Array> {
    const { self, mesh } = this.#parts
    if (host === self) yield* this.#pack(id, self)
    else yield* sessionOutput(await openMachineStream(mesh, host, 'trash-files', { id }), Infinity)
  }

  /** Moves all files of users to the trash, and returns its folder. No slice may run. */
  async discardAll(): Promise<string> {
    const { keptFiles, sharedFiles, checkpoints, trash } = this.#parts
    await checkpoints.discardAll()
    await sharedFiles.discardAll()
    await keptFiles.discardAll()
    return trash.folder
  }

  async #answer(
    { action, which, after, withDeleted, to }: TrashQuestion,
    from: HostId
  ): Promise<TrashItem[]> {
    const { trash, nameOf } = this.#parts
    if (action === 'restore') return [await this.#restore(this.#find(which, from), to, from)]
    if (after !== undefined) {
      const settled = this.#settled(after.violin)
      await (action === 'list'
        ? Promise.race([settled, sleep(settleMs, undefined, { ref: false })])
        : settled)
    }
    if (withDeleted) await trash.makeRoom(0)
    const items = this.#itemsOf(from, withDeleted ? trash.evicted() : [])
      .filter(({ id, violin }) => which === undefined || which === id || which === violin.name)
      .filter(
        ({ violin }) => after === undefined || (violin.id === after.violin && violin.version > after.version)
      )
    if (action === 'delete')
      for (const item of items) await trash.delete(item, `requested on ${nameOf(from)}`)
    return items
  }

  #settled(violin: ViolinId): Promise<unknown> {
    const { keptFiles, sharedFiles, checkpoints, replacedEdits, formerRoots } = this.#parts
    return Promise.allSettled(
      [keptFiles, sharedFiles, checkpoints, replacedEdits, formerRoots].map((one) => one.settled(violin))
    )
  }

  async #restore(item: TrashItem, to: TrashQuestion['to'], from: HostId): Promise<TrashItem> {
    const { records, keptFiles, checkpoints } = this.#parts
    if (to === undefined || !ownsViolin(records.view, from, { id: to.violin, keys: [], hosts: [] }))
      throw new ViolinError('not-owner', 'only an owner can restore files into a VIOLIN', 'see `violin list`')
    if (item.kind === 'kept' || item.kind === 'volume') await keptFiles.restore(item, to.violin, to.name)
    else if (item.kind === 'checkpoint') await checkpoints.restorePart(item, to.violin, to.name)
    else throw wrongKindError(item)
    return item
  }

  async *#pack(id: string, from: HostId): AsyncGenerator<Uint8Array> {
    const item = this.#find(id, from)
    using entry = this.#parts.trash.open(item)
    if (item.kind === 'edits')
      yield* createReadStream(join(entry.folder, entry.name)) as AsyncIterable<Buffer>
    else if (item.kind === 'shared' && lstatSync(join(entry.folder, entry.name)).isFile())
      yield* packDisk(entry.folder, entry.name)
    else if (item.kind === 'changes') yield* packFormerRoot(entry)
    else if (item.kind === 'shared')
      yield* outputOf(entry.folder, ['tar', '-c', '-f', '-', '-C', entry.name, '.'])
    else throw wrongKindError(item)
  }

  #find(id: string | undefined, from: HostId): TrashItem {
    const item = this.#itemsOf(from).find((one) => one.id === id)
    if (item === undefined)
      throw new ViolinError('refused', `the trash has no item ${id}`, 'see `violin trash`')
    return item
  }

  #itemsOf(host: HostId, deleted: readonly TrashItem[] = []): TrashItem[] {
    const { self, records, trash } = this.#parts
    const items = [...deleted, ...trash.all()]
    if (host === self) return items
    // The previous release would reject the whole list.
    const knowsAllKinds = records.hasCapability(host, 'thisRelease')
    return items.filter(
      ({ kind, violin }) =>
        ownsViolin(records.view, host, violin) && (knowsAllKinds || (kind !== 'volume' && kind !== 'changes'))
    )
  }
}

export function wrongKindError(item: TrashItem): ViolinError {
  return new ViolinError(
    'usage',
    `${describeItem(item)} cannot be restored there`,
    'see `violin trash restore --help`'
  )
}
