/** Moves the changed files that slices have saved of their machines without `keep:` to the trash (slice/copies/former-roots.ts). */
import { createReadStream, lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ignoring, ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { sparedFreeMiB } from '#core/files/disk-shares.ts'
import { parseFormerRoot, unfinishedSuffix } from '#core/files/former-roots.ts'
import { receiveTree, startInFolder } from '#process/copy/program.ts'
import { withinRoom } from '#process/copy/room.ts'
import { outputOf } from '#process/jailed-tar.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import type { KeptEntry } from './kept-formats.ts'
import { storedViolins } from './last-runs.ts'
import { originOf, type Trash } from './trash.ts'

export interface FormerRootsParts extends HostParts<'records' | 'slices' | 'log'> {
  readonly trash: Trash
  readonly keptFolder: string
}

export class FormerRoots {
  readonly #parts: FormerRootsParts
  /** Keeps the copies of each machine in order. */
  readonly #queue = new SerialQueue<string>()
  /** The copies in that queue, by their random names. */
  readonly #moves = new Map<string, { readonly violin: ViolinId; readonly ended: Promise<void> }>()

  constructor(parts: FormerRootsParts) {
    this.#parts = parts
  }

  /** Handles the report of a slice. `problem`: why the files are lost. */
  saved(violin: ViolinId, name: string, problem: string | undefined): void {
    const { records, trash } = this.#parts
    if (problem === undefined) void this.collect(violin)
    else
      trash.noteLoss(originOf(violin, records.view.violins.get(violin)), { kind: 'changes', name }, problem)
  }

  /** Collects what slices have saved while no daemon ran. All running slices must be adopted. Never rejects. */
  async collectAll(): Promise<void> {
    await Promise.all(storedViolins(this.#parts.keptFolder).map((violin) => this.collect(violin)))
  }

  /** Resolves when the files of the machines that are ending now are in the trash. */
  async settled(violin: ViolinId): Promise<void> {
    const slice = this.#parts.slices.get(violin)
    // A slice that ends has saved its files before.
    if (!isPreviousSlice(slice)) await slice?.call('awaitRoots', {}).catch(() => undefined)
    await this.collect(violin)
  }

  /** Moves the complete copies, the oldest first, and removes those that an ended slice has not finished. Never rejects. */
  async collect(violin: ViolinId): Promise<void> {
    const { records, slices, trash, keptFolder, log } = this.#parts
    const origin = originOf(violin, records.view.violins.get(violin))
    const folder = keptFilesFolder(keptFolder, violin)
    const timeOf = (name: string): number =>
      lstatSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
    const found = (ignoring(['ENOENT', 'EACCES'], () => readdirSync(folder)) ?? [])
      .filter((name) => !name.endsWith(unfinishedSuffix) || slices.get(violin) === null)
      .flatMap((name) => {
        const root = this.#moves.has(name) ? null : parseFormerRoot(name)
        return root === null ? [] : { ...root, name, time: timeOf(name) }
      })
    for (const { name, entity, isAutomatic } of found.toSorted((a, b) => a.time - b.time)) {
      const move = (): Promise<void> =>
        name.endsWith(unfinishedSuffix)
          ? removeGuestFiles(join(folder, name))
          : trash.put({ folder, name }, origin, {
              kind: 'changes',
              name: entity,
              ...(isAutomatic && { isAutomatic })
            })
      const ended = this.#queue
        .runFor(entity, move)
        .catch((error: unknown) =>
          log.warn('former root not moved', { violin, entity, reason: errorData(error).message })
        )
        .finally(() => this.#moves.delete(name))
      this.#moves.set(name, { violin, ended })
    }
    await Promise.all(this.#moves.values().flatMap((one) => (one.violin === violin ? [one.ended] : [])))
    if (found.length > 0) await slices.closeKeptFolder(violin).catch(() => undefined)
  }
}

/** Returns the files of an item as a tar archive. They are unpacked beside it meanwhile. Throws ViolinError. */
export async function* packFormerRoot({ folder, name }: KeptEntry): AsyncGenerator<Uint8Array> {
  const unpacked = 'unpacked'
  // The slice has made this entry, and no longer reaches it.
  if (!lstatSync(join(folder, name)).isFile())
    throw new ViolinError('refused', 'the item is damaged', 'delete it with `violin trash empty`')
  await removeGuestFiles(join(folder, unpacked))
  try {
    const copy = createReadStream(join(folder, name)) as AsyncIterable<Buffer>
    const room = { minFreeMiB: sparedFreeMiB.own }
    await receiveTree(startInFolder(folder, ['unpack', unpacked]), withinRoom(copy, folder, room))
    yield* outputOf(folder, ['tar', '-c', '-f', '-', '-C', unpacked, '.'])
  } finally {
    await removeGuestFiles(join(folder, unpacked))
  }
}
