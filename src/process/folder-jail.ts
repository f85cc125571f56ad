/**
 * Runs a command of busybox on a folder that guests have written. The jail contains nothing else, so links in the folder
 * lead nowhere. The command may ignore the modes of files that belong to the folder's owner, or to the users of
 * its machines (ids/subordinate-ids.ts), whose ids it sees as those machines do.
 */
import { statSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { busyboxPath } from './guest-system.ts'
import { programPath } from './programs.ts'
import { run } from './spawn.ts'
import { grantedIds, idMapOf } from './ids/subordinate-ids.ts'
import { inheritedUsers, inNewUsers, inUsers } from './ids/user-namespace.ts'
import { nextTurn } from './trees/tree.ts'
import { libraryArguments } from './node-runtime.ts'

const busybox = '/busybox'

interface FolderOptions {
  /** The user id, if the caller is root; absent: the owner of the folder. */
  readonly user?: number
  /** A program of this host; absent: busybox. */
  readonly program?: string
  /** That program is not static. */
  readonly needsLibraries?: true
}

/** Returns the program and the arguments that run a command in the folder. */
export function inFolder(
  folder: string,
  command: readonly string[],
  { user = statSync(folder).uid, program: own, needsLibraries }: FolderOptions = {}
): [program: string, args: string[]] {
  const isRoot = process.getuid?.() === 0
  const { enter, asRoot } = isRoot ? { enter: [], asRoot: [] } : rootOfMachines()
  const args = [
    ['--unshare-net', '--unshare-pid', '--unshare-ipc', '--die-with-parent', '--new-session'],
    isRoot
      ? // The shell starts a background command only with /dev/null.
        ['--proc', '/proc', '--dev-bind', '/dev/null', '/dev/null']
      : asRoot,
    needsLibraries ? ['--dir', '/usr', ...libraryArguments()] : [],
    own === undefined ? [] : ['--ro-bind', own, '/program'],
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
    [
      '--',
      ...(isRoot && user !== 0 ? become(user) : []),
      own === undefined ? busybox : '/program',
      ...command
    ]
  ]
  const [program, ...rest] = [...enter, programPath('bwrap'), ...args.flat()] as [string, ...string[]]
  return [program, rest]
}

/** Returns the program and the arguments that run a program of this host with these rights. Only `folder` is writable. */
export function withRightsOfMachines(
  folder: string,
  command: readonly string[]
): [program: string, args: string[]] {
  const { enter, asRoot } = rootOfMachines()
  const jail = ['--unshare-net', '--unshare-ipc', '--die-with-parent', '--new-session', ...asRoot]
  const mounts = ['--ro-bind', '/', '/', '--bind', folder, folder]
  const [program, ...rest] = [...enter, programPath('bwrap'), ...jail, ...mounts, '--', ...command]
  return [program as string, rest]
}

/**
 * Runs a command in the folder, and throws as `run` does. Each one starts in its own turn of the event loop. The forks for
 * hundreds of machines would otherwise block a daemon until other hosts take it for dead.
 */
export async function runInFolder(folder: string, command: readonly string[]): Promise<string> {
  await nextTurn()
  return run(...inFolder(folder, command))
}

/** Returns the command before bubblewrap, and its arguments, that give an ordinary user the rights of its machines' root. */
function rootOfMachines(): { readonly enter: string[]; readonly asRoot: string[] } {
  const enter = withMachineIds()
  const capabilities = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'SETFCAP']
  const asRoot = enter.length === 0 ? ['--unshare-user', '--uid', '0', '--gid', '0'] : ['--cap-drop', 'ALL']
  return { enter, asRoot: [...asRoot, ...capabilities.flatMap((one) => ['--cap-add', `CAP_${one}`])] }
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

/** Returns the space that ordinary users can still fill on the disk of a folder, bytes. */
export async function freeBytes(folder: string): Promise<number> {
  const { bavail, bsize } = await statfs(folder)
  return bavail * bsize
}
