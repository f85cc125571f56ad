/** Limits the disk space of a copy whose size a guest controls. */
import { ViolinError } from '#core/base/errors.ts'
import { freeBytes } from '../folder-jail.ts'

/** Returns the chunks of a copy while the disk of a folder has room for them. Throws ViolinError. */
export async function* withinRoom(
  copy: AsyncIterable<Uint8Array>,
  folder: string,
  { maxMiB = Infinity, minFreeMiB }: { readonly maxMiB?: number; readonly minFreeMiB: number }
): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of copy) {
    bytes += chunk.length
    if (bytes > maxMiB * 2 ** 20)
      throw new ViolinError('too-large', `they exceed ${maxMiB} MiB (keptMiB)`, 'raise that setting')
    if ((await freeBytes(folder)) - chunk.length < minFreeMiB * 2 ** 20)
      throw new ViolinError('disk-full', 'the disk is too full for the trash', 'free some space there')
    yield chunk
  }
}
