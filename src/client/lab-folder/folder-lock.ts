/** Lets one process at a time copy the files of a lab. */
import { closeSync, constants, openSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { tryLock } from '#process/file-lock.ts'
import { maxFetchMs } from './guest-shell.ts'

const lockPollMs = 50

/** Waits until no other process copies files of this lab. */
export async function lockFolder(lab: string, waitMs: number = maxFetchMs): Promise<Disposable> {
  const fd = openSync(lab, constants.O_RDONLY | constants.O_DIRECTORY)
  const isFree = (): boolean => {
    try {
      return tryLock(fd)
    } catch {
      // NFS locks no folder. Passes at the same time can then set more versions aside than necessary.
      return true
    }
  }
  for (const end = performance.now() + waitMs; !isFree(); await setTimeout(lockPollMs))
    if (performance.now() > end) {
      closeSync(fd)
      throw new Error('another process has locked the folder of the lab')
    }
  return { [Symbol.dispose]: () => closeSync(fd) }
}
