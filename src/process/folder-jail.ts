/**
 * Runs a command of busybox on a folder that guests have written. The jail contains nothing else, so links in the folder
 * lead nowhere. The command may ignore the modes of files that belong to the folder's owner, or to the users of
 * its machines (ids/subordinate-ids.ts), whose ids it sees as those machines do.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { rename, rm, statfs } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { busyboxPath } from './guest-system.ts'
import { programPath } from './programs.ts'
import { run } from './spawn.ts'
import { grantedIds, idMapOf } from './ids/subordinate-ids.ts'
import { inheritedUsers, inNewUsers, inUsers } from './ids/user-namespace.ts'

const busybox = '/busybox'

/** Returns the program and the arguments that run a command in the folder. `user`: the user id, if the caller is root. */
export function inFolder(
  folder: string,
  command: readonly string[],
  user: number = statSync(folder).uid
): [program: string, args: string[]] {
  const isRoot = process.getuid?.() === 0
  const enter = isRoot ? [] : withMachineIds()
  const asRoot =
    enter.length === 0
      ? ['--unshare-user', '--uid', '0', '--gid', '0']
      : [
          '--cap-drop',
          'ALL',
          ...['CAP_CHOWN', 'CAP_FOWNER', 'CAP_FSETID'].flatMap((one) => ['--cap-add', one])
        ]
  const args = [
    ['--unshare-net', '--unshare-pid', '--unshare-ipc', '--die-with-parent', '--new-session'],
    isRoot
      ? // The shell starts a background command only with /dev/null.
        ['--proc', '/proc', '--dev-bind', '/dev/null', '/dev/null']
      : [...asRoot, '--cap-add', 'CAP_DAC_OVERRIDE'],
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
    // Only root can reach the folder, so it builds the jail before it becomes the user.
    ['--', ...(isRoot && user !== 0 ? become(user) : []), busybox, ...command]
  ]
  const [program, ...rest] = [...enter, programPath('bwrap'), ...args.flat()] as [string, ...string[]]
  return [program, rest]
}

let lastStart: Promise<void> = Promise.resolve()

/**
 * Runs a command in the folder, and throws as `run` does. Each one starts in its own turn of the event loop. The forks for
 * hundreds of machines would otherwise block a daemon until other hosts take it for dead.
 */
export async function runInFolder(folder: string, command: readonly string[]): Promise<string> {
  lastStart = lastStart.then(() => setImmediate())
  await lastStart
  return run(...inFolder(folder, command))
}

/** Returns the start of a command that has the ids of the machines of this slice or ordinary user; empty: they have one. */
function withMachineIds(): string[] {
  const users = inheritedUsers()
  if (users !== null) return inUsers(busyboxPath, users)
  const granted = grantedIds()
  return granted === null ? [] : inNewUsers(busyboxPath, granted.asRoot, null)
}

/** Returns the start of a command that runs as a user, who is root of a new user namespace. */
function become(user: number): string[] {
  const map = idMapOf(user)
  if (map !== null) return inNewUsers(busybox, map, user)
  return [busybox, 'nsenter', '-G', String(user), '-S', String(user), busybox, 'unshare', '-r']
}

/**
 * Removes a folder if it exists. It can have files of machines, which no longer run. A user who has lost the ids of their
 * owners cannot remove them, so they get another name. Throws the system's errors.
 */
export async function removeGuestFiles(path: string): Promise<void> {
  const remove = (): Promise<void> => rm(path, { recursive: true, force: true })
  if (process.getuid?.() === 0 || !existsSync(path)) return remove()
  try {
    await runInFolder(dirname(path), ['rm', '-rf', `./${basename(path)}`])
  } catch {
    // The host may permit no jails.
    await remove().catch(async () => {
      const rest = `${path}.undeleted-${randomBytes(3).toString('hex')}`
      await rename(path, rest)
      process.stderr.write(`${rest} has files of other users; only root can delete it\n`)
    })
  }
}

/** Returns the disk space of an entry of the folder, bytes. Throws as `run` does. */
export async function usedBytes(folder: string, name: string): Promise<number> {
  // du also fails for files that vanish meanwhile, and still prints the sum.
  const output = await runInFolder(folder, ['du', '-sk', `./${name}`]).catch((error: unknown) => {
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
