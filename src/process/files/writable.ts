import { accessSync, constants } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'

/** Throws ViolinError `refused` if a host's folder is on a read-only file system. Its user reports any other fault. */
export function assertWritable(dir: string): void {
  try {
    accessSync(dir, constants.W_OK)
  } catch (error: unknown) {
    if ((error as NodeJS.ErrnoException).code !== 'EROFS') return
    throw new ViolinError(
      'refused',
      `the daemon must write to ${dir}, whose file system is read-only`,
      'look for disk errors with dmesg, then mount it with `-o remount,rw`'
    )
  }
}
