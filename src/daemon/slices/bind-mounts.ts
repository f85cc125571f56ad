/** Mounts the folders of binds in the running jail of a slice, which passes them on to its machines. */
import { closeSync, fstatSync, openSync, type Stats } from 'node:fs'
import { chmod, mkdir, rm, stat, writeFile } from 'node:fs/promises'
import { once } from 'node:events'
import { join } from 'node:path'
import { errorData, nullOn } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { type BoundFolder, boundFoldersOf } from '#core/spec/binds.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { namesIn } from '#process/files/read.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { blockOf, blockOwners, machineIds } from '#process/ids/subordinate-ids.ts'
import { type IdMap, openUsersScript, usersDescriptor } from '#process/ids/user-namespace.ts'
import { spawn } from '#process/spawn.ts'
import { bindName, bindsFolder } from '#slice/bind-name.ts'
import { attachMount, openBind } from '#syscalls/jails/enter.ts'
import { inside } from './jail.ts'

export interface BindJail {
  /** Its first process. */
  readonly pid: number
  /** Null: the daemon is not root, so root of each machine is the daemon's user. */
  readonly user: number | null
  /** The folder of the host that the jail can only read. */
  readonly daemon: string
  readonly log: Log
}

/** Makes the mounts of a jail those of its machines. A folder that the user has replaced is mounted again. */
export async function provideBinds(jail: BindJail, entities: readonly SpecEntity[]): Promise<void> {
  const folder = join(jail.daemon, bindsFolder)
  // A machine with `fileSets` stays as it is. Nobody has checked its next binds, and its present ones are unknown here.
  const ready = entities.filter(({ fileSets }) => fileSets === undefined)
  const wanted = new Map(
    ready.flatMap((entity) =>
      boundFoldersOf(entity).map((bind) => [bindName(bind, entity), { bind, entity }])
    )
  )
  // The removal of a mount point also ends its mount in another namespace. Machines keep their own copies of the mount.
  for (const name of await namesIn(folder)) {
    const bind = wanted.get(name)?.bind
    if (bind !== undefined && (await isMounted(jail, name, bind))) wanted.delete(name)
    else if (bind !== undefined || ready.length === entities.length)
      await removeMountPoint(join(folder, name))
  }
  for (const [name, { bind, entity }] of wanted) {
    await mkdir(folder, { recursive: true })
    await chmod(folder, 0o755)
    try {
      using mount = await openFolder(bind, jail.user, entity.users === true)
      await createMountPoint(join(folder, name), fstatSync(mount.fd))
      attachMount(jail.pid, mount.fd, pathInJail(name))
    } catch (error: unknown) {
      // The machine reports that the mount is missing.
      await removeMountPoint(join(folder, name))
      jail.log.warn('bind not mounted', { folder: bind.folder, error: errorData(error).message })
    }
  }
}

/** Throws if this host cannot mount a folder. */
export async function tryBind(folder: string): Promise<void> {
  const user = process.getuid?.() === 0 ? blockOwners.first : null
  using _mount = await openFolder({ folder, isReadOnly: false }, user, true)
}

async function createMountPoint(path: string, source: Stats): Promise<void> {
  if (source.isDirectory()) return mkdir(path)
  if (!source.isFile()) throw new Error('it is neither a folder nor a plain file')
  return writeFile(path, '')
}

/** A mount point is empty outside of the jail. */
function removeMountPoint(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true })
}

function pathInJail(name: string): string {
  return join(inside.daemon, bindsFolder, name)
}

async function isMounted({ pid }: BindJail, name: string, { folder }: BoundFolder): Promise<boolean> {
  const [source, mount] = await Promise.all(
    [folder, `/proc/${pid}/root${pathInJail(name)}`].map((path) =>
      stat(path, { bigint: true }).catch(nullOn('ENOENT', 'ENOTDIR', 'EACCES'))
    )
  )
  return source != null && source.dev === mount?.dev && source.ino === mount.ino
}

async function openFolder(
  { folder, isReadOnly }: Omit<BoundFolder, 'path'>,
  user: number | null,
  hasUsers: boolean
): Promise<{ readonly fd: number } & Disposable> {
  using opened = new DisposableStack()
  const map = user === null ? null : idMapFor(await stat(folder), user, hasUsers)
  const users = map && opened.adopt(await openUserNamespace(map), closeSync)
  const fd = openBind(folder, isReadOnly, users)
  return { fd, [Symbol.dispose]: () => closeSync(fd) }
}

/** As in Docker, files have the ids of the disk. If the machine lacks the id of the folder's owner, that owner is its root. */
function idMapFor({ uid, gid }: Stats, user: number, hasUsers: boolean): IdMap {
  const linesFor = (owner: number): string => {
    if (!hasUsers) return `${owner} ${user} 1`
    return `${owner < machineIds ? 0 : owner} ${user} 1\n1 ${(blockOf(user) as number) + 1} ${machineIds - 1}`
  }
  return { users: linesFor(uid), groups: linesFor(gid) }
}

async function openUserNamespace(map: IdMap): Promise<number> {
  const script = `${openUsersScript(busyboxPath, map, null)} && echo && read -r _`
  const holder = spawn(busyboxPath, ['sh', '-c', script], { stdio: ['pipe', 'pipe', 'ignore'] })
  try {
    await once(holder.stdout, 'readable')
    if (holder.stdout.read() === null) throw new Error('this host lacks the ids for the owners of its files')
    return openSync(`/proc/${holder.pid}/fd/${usersDescriptor}`, 'r')
  } finally {
    holder.stdin.destroy()
    holder.stdout.destroy()
  }
}
