/**
 * Runs a command of busybox on a folder that guests have written. The jail contains nothing else, so links in the folder
 * lead nowhere. The command may ignore the modes of files that belong to the folder's owner.
 */
import { statSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { busyboxPath } from './guest-system.ts'
import { programPath } from './programs.ts'
import { run } from './spawn.ts'

const busybox = '/busybox'

/** Returns the program and the arguments that run a command in the folder. `user`: the user id, if the caller is root. */
export function inFolder(
  folder: string,
  command: readonly string[],
  user: number = statSync(folder).uid
): [program: string, args: string[]] {
  const isRoot = process.getuid?.() === 0
  // Only root can reach the folder, so it builds the jail before it becomes the user.
  const become = [busybox, 'nsenter', '-G', String(user), '-S', String(user), busybox, 'unshare', '-r']
  const args = [
    ['--unshare-net', '--unshare-pid', '--unshare-ipc', '--die-with-parent', '--new-session'],
    isRoot
      ? ['--proc', '/proc']
      : ['--unshare-user', '--uid', '0', '--gid', '0', '--cap-add', 'CAP_DAC_OVERRIDE'],
    [
      '--ro-bind',
      busyboxPath,
      busybox,
      '--bind',
      folder,
      '/folder',
      '--remount-ro',
      '/',
      '--chdir',
      '/folder'
    ],
    ['--', ...(isRoot && user !== 0 ? become : []), busybox, ...command]
  ]
  return [programPath('bwrap'), args.flat()]
}

/** Returns the disk space of an entry of the folder, bytes. Throws as `run` does. */
export async function usedBytes(folder: string, name: string): Promise<number> {
  // du also fails for files that vanish meanwhile, and still prints the sum.
  const output = await run(...inFolder(folder, ['du', '-sk', `./${name}`])).catch((error: unknown) => {
    const { stdout = '' } = error as { readonly stdout?: string }
    if (/^\d+\s/.test(stdout)) return stdout
    throw error
  })
  return Number.parseInt(output, 10) * 1_024
}

/** Returns the space that ordinary users can still fill on the disk of a folder, bytes. */
export async function freeBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder)
  return bavail * bsize
}
