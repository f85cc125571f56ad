/** Copies the overlay of a machine with a disk image as blocks. The copy is the disk as after a power cut. */
import { lstat, mkdir, rename, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { receiveTree, senderOf, startInFolder } from '#process/copy/program.ts'
import type { IncomingCopy, Layer } from '../contract.ts'
import { refuse } from './guest.ts'
import type { Pauses } from './saving/pauses.ts'

/** `sync` makes the guest write its files, and never rejects. */
export function overlayLayer(overlay: string, pauses: Pauses, sync: () => Promise<void>): Layer {
  return {
    async send(roomMiB = Infinity) {
      await sync()
      await assertFits(overlay, roomMiB)
      return senderOf(startInFolder(dirname(overlay), ['send', basename(overlay)]))
    },
    freeze: () => sync().then(() => pauses.begin()),
    thaw: () => pauses.end()
  }
}

/** Throws ViolinError `too-large` unless the new host has room for an overlay. */
async function assertFits(overlay: string, roomMiB: number): Promise<void> {
  const sizeMiB = Math.ceil((await stat(overlay)).size / 2 ** 20)
  if (sizeMiB <= roomMiB) return
  const remedy = 'raise keptMiB there, or free some space'
  // Only the message reaches the user.
  const problem = `its disk has ${sizeMiB} MiB, and the new host has room for ${roomMiB}; ${remedy}`
  throw new ViolinError('too-large', problem, remedy)
}

/** Returns the path of the received overlay in the machine's folder. The slice limits that folder. Throws ViolinError. */
export async function receiveOverlay(folder: string, { stream }: IncomingCopy): Promise<string> {
  const staging = join(folder, 'received')
  const overlay = join(folder, 'overlay')
  await mkdir(staging)
  await receiveTree(startInFolder(staging, ['receive', 'overlay']), stream)
  await rename(join(staging, 'overlay'), overlay)
  if (!(await lstat(overlay)).isFile()) refuse('the copy of its disk is damaged', 'use violin restart')
  return overlay
}
