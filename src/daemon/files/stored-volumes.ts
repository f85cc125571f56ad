/** Lists and deletes the volumes of a host. Its operator can use all, and another member those of its VIOLINs. */
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { findKept } from '#core/files/kept-files.ts'
import { ownsViolin } from '#core/files/trash.ts'
import { volumeKey, volumeNameOf } from '#core/spec/volumes.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { KeptFiles } from './kept-files.ts'
import type { KeptHandover } from './kept-handover.ts'
import { type KeptId, type KeptStore, volumeLabel, type VolumeLabel } from './kept-store.ts'

const maxListedVolumes = 4_000
const listTimeoutMs = 30_000
/** Time to delete many files. */
const removeTimeoutMs = 600_000

export interface StoredVolume extends VolumeLabel {
  readonly violin: ViolinId
  readonly name: string
  readonly since: number
  /** 0 unless the question asks for sizes. */
  readonly bytes: number
  /** The machines that mount it, according to the records of its host. */
  readonly machines: readonly string[]
  /** Its host has received it, but the former host has not released it. */
  readonly isUndecided: boolean
}

/** `violin`: a name; absent: all. `keeps`: the volume goes to the trash. */
export type VolumeQuestion =
  | { readonly action: 'list'; readonly violin?: string; readonly withSizes: boolean }
  | { readonly action: 'remove'; readonly volume: VolumeId; readonly keeps: boolean }
type VolumeId = Pick<StoredVolume, 'violin' | 'name' | 'since'>

const name = z.string().max(256)
const volumeId = z.object({
  violin: z.custom<ViolinId>((id) => hex256.test(String(id))),
  name,
  since: z.int().min(1)
})
const question: z.ZodType<VolumeQuestion> = z.union([
  z.object({ action: z.literal('list'), violin: name.exactOptional(), withSizes: z.boolean() }),
  z.object({ action: z.literal('remove'), volume: volumeId, keeps: z.boolean() })
])
const storedVolume: z.ZodType<StoredVolume> = volumeId
  .extend({ bytes: z.number().min(0), machines: z.array(name), isUndecided: z.boolean() })
  .and(volumeLabel)
const protocol = jsonProtocol('volumes', question, z.array(storedVolume).max(maxListedVolumes))

interface Parts extends HostParts<'records' | 'mesh'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly keptFiles: KeptFiles
}

export class StoredVolumes {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    protocol.serve(parts.mesh, (asked, from) => this.#answer(asked, from))
  }

  /** Sends a request to a connected host, or to this one. Returns the listed volumes. Throws ViolinError. */
  ask(host: HostId, asked: VolumeQuestion): Promise<readonly StoredVolume[]> {
    const { self, mesh } = this.#parts
    if (host === self) return this.#answer(asked, self)
    return protocol.ask(
      mesh,
      host,
      asked,
      answerTimeout(asked.action === 'list' ? listTimeoutMs : removeTimeoutMs)
    )
  }

  async #answer(asked: VolumeQuestion, from: HostId): Promise<StoredVolume[]> {
    const { store } = this.#parts
    if (asked.action === 'remove') {
      await this.#remove(asked.volume, asked.keeps, from)
      return []
    }
    const isAsked = (id: KeptId): boolean =>
      this.#mayUse(id, from) &&
      (asked.violin === undefined || asked.violin === store.labelOf(id)?.origin.name)
    // `up` must not find an idle volume in a place that it is about to leave.
    const idle = store.all().filter((id) => isAsked(id) && this.#usersOf(id).length === 0)
    for (const id of idle) await store.inTurn(id, () => Promise.resolve())
    const volumes: StoredVolume[] = []
    for (const id of store.all().filter(isAsked).slice(0, maxListedVolumes))
      volumes.push(...(await this.#describe(id, asked.withSizes)))
    return volumes
  }

  /** Returns nothing if this host does not have the volume after all. */
  async #describe(id: KeptId, withSizes: boolean): Promise<StoredVolume[]> {
    const { store, handover } = this.#parts
    // This completes an interrupted hand-over.
    if (store.has(id, 'received')) await handover.ownState(id)
    const isUndecided = store.has(id, 'received')
    const label = store.labelOf(id)
    if (label === undefined || !(store.has(id) || isUndecided)) return []
    const { folder, name: entry } = store.entryOf(id)
    const { bytes } = withSizes ? await measureGuestFiles(folder, entry) : { bytes: 0 }
    const { violin, entity, since } = id
    return [
      {
        ...label,
        violin,
        name: volumeNameOf(entity) ?? entity,
        since,
        bytes,
        machines: this.#usersOf(id),
        isUndecided
      }
    ]
  }

  /** An operator can delete the volume of another owner as soon as its machines do not run here. */
  async #remove({ violin, name: volume, since }: VolumeId, keeps: boolean, from: HostId): Promise<void> {
    const { self, keptFiles } = this.#parts
    const id = { violin, entity: volumeKey(volume), since }
    if (!this.#mayUse(id, from))
      throw new ViolinError('refused', 'it has no such volume', 'see `violin volumes`')
    const [user] = this.#usersOf(id)
    if (user !== undefined && (from !== self || this.#isOwner(id, self)))
      throw new ViolinError(
        'refused',
        `${user} mounts it`,
        'remove the mount first, or use `violin down --volumes`'
      )
    await keptFiles.removeVolume(id, keeps)
  }

  #usersOf({ violin, entity, since }: KeptId): string[] {
    const uses = findKept(this.#parts.records.view.violins.get(violin)?.spec, entity)
    return uses.flatMap((kept) => (kept.since === since ? kept.machine.name : []))
  }

  #mayUse(id: KeptId, host: HostId): boolean {
    const { self, store } = this.#parts
    return store.labelOf(id) !== undefined && (host === self || this.#isOwner(id, host))
  }

  #isOwner(id: KeptId, host: HostId): boolean {
    const { records, store } = this.#parts
    const label = store.labelOf(id)
    return label !== undefined && ownsViolin(records.view, host, label.origin)
  }
}
