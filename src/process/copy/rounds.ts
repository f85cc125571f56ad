/**
 * The one operation that copies the files of a machine, for moves, `snapshot:` and checkpoints. It copies ahead while the
 * machine runs, freezes it, and copies the rest. So the copy is one instant of the whole tree.
 */
import { ViolinError } from '#core/base/errors.ts'
import { copiesAheadAgain } from '#core/files/copies.ts'

/** A running `copy-tree send`. If it runs in a guest, its output is untrusted. */
export interface TreeSender {
  write(command: string): void
  /** Throws ViolinError if the program fails. */
  readonly output: AsyncIterator<Uint8Array>
  close(): void
}

export interface CopySteps {
  /** Resolves when the receiver has stored a round, so that this work does not prolong the freeze. */
  readonly stored?: () => Promise<void>
  /** Resolves when nothing changes the tree. The caller ends the freeze. */
  readonly freeze: () => Promise<void>
}

/** The steps for a tree that no machine uses. */
export const atRest: CopySteps = { freeze: () => Promise.resolve() }

const lengthBytes = 4

/** Returns the input for `copy-tree receive`, and closes the sender. Throws ViolinError. */
export async function* copyTree(
  sender: TreeSender,
  { stored, freeze }: CopySteps
): AsyncGenerator<Uint8Array> {
  try {
    const roundsMs: number[] = []
    while (copiesAheadAgain(roundsMs)) {
      const startedAt = performance.now()
      yield* round(sender, 'a')
      await stored?.()
      roundsMs.push(performance.now() - startedAt)
    }
    await freeze()
    yield* round(sender, 'l')
  } finally {
    sender.close()
  }
}

/** Returns whether a sender of `copy-tree changes` has found a reason for a copy. Throws ViolinError. */
export async function hasChanges(sender: TreeSender): Promise<boolean> {
  sender.write('?')
  return Buffer.from(await nextChunk(sender)).toString() === 'y'
}

/** Throws ViolinError if the sender has ended. */
export async function nextChunk({ output }: TreeSender): Promise<Uint8Array> {
  const next = await output.next()
  if (next.done === true) throw new ViolinError('refused', 'their copy is incomplete', 'it is retried')
  return next.value
}

/** Returns the frames of one round, up to the empty one (stream.h). */
async function* round(sender: TreeSender, command: 'a' | 'l'): AsyncGenerator<Uint8Array> {
  sender.write(command)
  const length = Buffer.alloc(lengthBytes)
  let filled = 0
  let at = 0
  for (;;) {
    const chunk = await nextChunk(sender)
    yield chunk
    while (at < chunk.length) {
      length[filled++] = chunk[at++] as number
      if (filled < lengthBytes) continue
      if (length.readUInt32LE() === 0) return
      at += length.readUInt32LE()
      filled = 0
    }
    at -= chunk.length
  }
}
