/** Restores the volumes and kept roots of machines with `snapshot:` from their newest copy, after their host has failed. */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { failoverGroupOf, findIn, type KeptCopy } from '#core/files/kept-copies.ts'
import { decidingUser, findKept, type Kept, keptOfAll } from '#core/files/kept-files.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { FileLosses } from './file-losses.ts'
import type { KeptCopies } from './kept-copies.ts'
import type { KeptCopyStore } from './kept-copy-store.ts'
import { keptKindOf, treeFormat } from './kept-formats.ts'
import { idOf, type KeptId, type KeptStore, type VolumeLabel } from './kept-store.ts'

export interface KeptFailoverParts {
  readonly store: KeptStore
  readonly copies: KeptCopyStore
  readonly keptCopies: KeptCopies
  readonly losses: FileLosses
  /** Returns the claim under which this host runs an entity or will start it; 0: none. */
  readonly claimOf: (violin: ViolinId, entity: string) => number
  /** Throws ViolinError unless so many further bytes of a VIOLIN fit on the disk. */
  readonly assertSpace: (violin: ViolinId, bytes: number) => Promise<void>
}

export interface Takeover {
  readonly violin: ViolinView
  readonly kept: Kept
  /** The host that had the files; null: none is known. */
  readonly from: HostId | null
  /** Returns false if that host is back, and so can hand over newer files. */
  readonly isStillNeeded: () => boolean
  readonly labelOf: (id: KeptId) => VolumeLabel | undefined
}

export class KeptFailover {
  readonly #parts: KeptFailoverParts
  /** Each machine of a group asks for its files, and the first restores all of them. */
  readonly #restores = new SerialQueue<ViolinId>()

  constructor(parts: KeptFailoverParts) {
    this.#parts = parts
  }

  /** Restores these files, and all others of their group from the same copy. Returns false if no host has one. Throws ViolinError. */
  restore(takeover: Takeover): Promise<boolean> {
    const { store, keptCopies } = this.#parts
    const { violin, kept } = takeover
    const id = idOf(violin.id, kept)
    return this.#restores.runFor(violin.id, async () => {
      if (store.has(id)) return true
      const copy = await keptCopies.findNewest(id, kept.machine.hosts)
      if (copy === undefined) return false
      await keptCopies.fetch(violin.id, copy, copy.on)
      await this.#restoreGroup(takeover, copy)
      return true
    })
  }

  async #restoreGroup(takeover: Takeover, copy: KeptCopy): Promise<void> {
    const { store, losses, claimOf } = this.#parts
    const { violin, kept, from, isStillNeeded, labelOf } = takeover
    const machines = failoverGroupOf(violin.spec, kept.machine.name).filter(({ stopped }) => stopped !== true)
    const absent = machines.find(({ name }) => claimOf(violin.id, name) === 0)
    if (absent !== undefined)
      throw new ViolinError('refused', `it fails over only together with ${absent.name}`, 'it is retried')
    const unpacked: Kept[] = []
    for (const one of keptOfAll(machines)) if (await this.#unpack(violin.id, copy, one)) unpacked.push(one)
    // Their notes come last, so that no machine starts with a part of the copy.
    const isNeeded = isStillNeeded()
    for (const one of unpacked) {
      const id = idOf(violin.id, one)
      const { name: machine } = decidingUser(findKept(violin.spec, one.key)) ?? one.machine
      const claim = claimOf(violin.id, machine)
      await store.inTurn(id, async () => {
        if (store.noteOf(id).kind !== 'none') return
        if (!isNeeded) return store.removeFiles(id)
        await store.setNote(
          id,
          { kind: 'here', claim, machine, ...(from && { replaces: from }) },
          labelOf(id)
        )
      })
    }
    const isRestored = (machine: (typeof machines)[number]): boolean =>
      keptOfAll([machine]).some(({ key }) => unpacked.some((one) => one.key === key))
    for (const { name } of isNeeded ? machines.filter(isRestored) : []) losses.usesCopy(violin, name, copy)
  }

  /** Writes files without their note. Returns false if this host has them, or the copy lacks them. */
  #unpack(violin: ViolinId, copy: KeptCopy, kept: Kept): Promise<boolean> {
    const { store, copies, assertSpace } = this.#parts
    const id = idOf(violin, kept)
    const files = findIn(copy, kept)
    return store.inTurn(id, async () => {
      if (files === undefined || store.has(id) || store.has(id, 'received')) return false
      await assertSpace(violin, files.bytes)
      const input = copies.unpack(violin, copy, files)
      await store.add(id, (entry) => treeFormat(keptKindOf(kept)).unpack(entry, input), { kind: 'none' })
      return true
    })
  }
}
