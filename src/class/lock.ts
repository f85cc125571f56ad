/** Keeps two commands from changing the students or the versions of classes at once. */
import { open } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { cannotWrite } from '#client/base/user-file.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import { ViolinError } from '#core/base/errors.ts'
import { makeFolder } from '#process/durable.ts'
import { tryLock } from '#process/file-lock.ts'
import { classesFolder } from '#store/classes/class-file.ts'

const retryMs = 200

/** Waits for the lock, at most for `timeoutMs`. Throws ViolinError. */
export async function lockClasses(dir: string, timeoutMs: number = Infinity): Promise<AsyncDisposable> {
  const path = classesFolder(dir)
  await makeFolder(path, 0o700).catch((error: unknown) => {
    throw cannotWrite(path, error)
  })
  const folder = await open(path, 'r')
  const deadline = performance.now() + timeoutMs
  while (!tryLock(folder.fd)) {
    if (performance.now() > deadline) {
      await folder.close()
      throw new ViolinError('timeout', 'another command is changing a class', 'try again when it has ended')
    }
    reportFileNote('waiting for another command that changes a class')
    await sleep(retryMs)
  }
  return folder
}
