/** Copies the volumes and kept roots of running machines at one instant. The machines pause only for the last changes. */
import { writeFile } from 'node:fs/promises'
import { errorData, errorFrom, ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { holdTimeoutMs, type Kept } from '#core/files/kept-files.ts'
import type { KeptCopy } from '#core/files/kept-copies.ts'
import { readResult } from '#process/sessions/program-result.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import type { Slice } from '../slices/slice.ts'
import { appendFiles } from './kept-copy-store.ts'
import { keptKindOf, treeFormat } from './kept-formats.ts'
import { idOf, type KeptStore } from './kept-store.ts'
import { withRoom } from './machine-streams.ts'

export interface CopyOrder {
  readonly violin: ViolinId
  readonly slice: Slice
  readonly store: KeptStore
  /** All machines that can write the files. */
  readonly machines: readonly string[]
  readonly files: readonly Kept[]
  /** Throws ViolinError unless so many further bytes fit on the disk. */
  readonly assertSpace: (bytes: number) => Promise<void>
}

/** Writes the data of a copy to a path. Throws ViolinError, with the code `not-running-here` while the machines change. */
export async function takeKeptCopy(order: CopyOrder, data: string): Promise<Pick<KeptCopy, 'at' | 'files'>> {
  const { violin, store, files, assertSpace } = order
  const ids = files.map((kept) => idOf(violin, kept))
  let bytes = 0
  for (const { folder, name } of ids.map((id) => store.entryOf(id)))
    bytes += (await measureGuestFiles(folder, name)).bytes
  // A copy that fills the disk would stop the machines that it protects.
  await assertSpace(2 * bytes)
  const partOf = ({ key }: Kept): string => `${data}.${key}`
  const at = await writeParts(order, partOf)
  if (!ids.every((id) => store.has(id)))
    throw new ViolinError('not-running-here', 'the files have left this host', 'it is retried')
  return { at, files: await Array.fromAsync(files, (kept) => appendFiles(data, partOf(kept), kept)) }
}

/** Writes one stream of copy-tree for each root and volume. Returns the time of the pause. */
async function writeParts(order: CopyOrder, partOf: (kept: Kept) => string): Promise<number> {
  const { violin, slice, store, machines, files, assertSpace } = order
  const paused = Promise.withResolvers<void>()
  paused.promise.catch(() => undefined)
  const writes: Promise<void>[] = []
  let at = 0
  const writeLastRounds = async (): Promise<string> => {
    at = Date.now()
    paused.resolve()
    await Promise.all(writes).catch((error: unknown) => Promise.reject(errorFrom(errorData(error))))
    return '\n'
  }
  try {
    for (const kept of files) {
      const ahead = Promise.withResolvers<void>()
      const freeze = (): Promise<void> => {
        ahead.resolve()
        return paused.promise
      }
      const copy = treeFormat(keptKindOf(kept)).pack(store.entryOf(idOf(violin, kept)), { freeze })
      const write = writeFile(partOf(kept), withRoom(copy, { free: assertSpace }), { mode: 0o600 })
      writes.push(write)
      await Promise.race([ahead.promise, write])
    }
    const session = await slice.session({ violin, pauseOf: machines })
    const signal = AbortSignal.timeout(holdTimeoutMs)
    const { status } = await readResult(session, { signal, reply: writeLastRounds })
    if (status !== 0) throw new ViolinError('refused', 'the pause has ended too early', 'it is retried')
    return at
  } finally {
    paused.reject(new Error('the copy has failed'))
    await Promise.allSettled(writes)
  }
}
