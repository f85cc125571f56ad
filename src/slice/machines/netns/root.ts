/** Describes the root file system of a `netns` machine, a tmpfs. It has busybox, or an image's /usr and a copy of its other files. */
import { existsSync, readdirSync, readlinkSync } from 'node:fs'
import { mkdir, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { busyboxCommands } from '#images/busybox.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { hostUsrTools, toolsFolder, toolsOf } from '#images/layout.ts'
import { busyboxPath, usualBusyboxPath } from '#process/guest-system.ts'
import { readOnlyView, tunMount } from '../../contract.ts'
import type { HostFolder } from '../stored-files.ts'
import { accountsScript, ownCopies } from './accounts.ts'
import { firstProcessScript } from './first-process.ts'
import { hostUsrMounts } from './host-usr.ts'
import { keptMount } from './kept-root.ts'
import { memoryMounts, type SavedMemory } from './memory.ts'
import { sharedHostsMount } from './shared-hosts.ts'
import { extensible, maxMountedFiles, userFolders } from './user-folders.ts'

/** Share of the entity's memory that its files may use, because they are in a tmpfs. */
export const filesMemoryShare = 0.5

/** Mount point of the image while its files are copied. */
const imageMount = '/.image'
/** An empty folder in each root that has writable folders of the image's users. */
const userFoldersMark = '/usr/.writable'
/** Top-level folders of an image that are not copied. */
const notCopied: ReadonlySet<string> = new Set(['usr', 'proc', 'sys', 'dev', 'tmp'])

export interface JailOptions {
  readonly name: string
  readonly hostname: string
  readonly memoryMiB: number
  /** Limit for programs and files together; null: none. */
  readonly limitMiB: number | null
  /** Folder of links for /bin ({@link makeTools}). */
  readonly tools: string
  /** Folder with the image's root file system; null: busybox alone. */
  readonly image: string | null
  /** The program of the image; null: none. */
  readonly program: Pick<ImageProgram, 'folder' | 'volumes'> | null
  /** Folders that get files of the topology; absent: none. */
  readonly fileFolders?: readonly string[]
  /** Saved programs that continue in the jail; null: none. */
  readonly memory: SavedMemory | null
  /** Folder on the host's disk for the changed files; absent: they are in the tmpfs. */
  readonly kept?: string | undefined
  /** Folder with the shared /etc/hosts; absent: none. */
  readonly sharedHosts?: string | undefined
  readonly folders?: readonly HostFolder[]
  /** It has users other than root. */
  readonly users?: true | undefined
  /** Counts only without an image. */
  readonly usr?: 'host' | undefined
}

/**
 * Creates a folder that has a link to busybox for each busybox command. All entities of a slice with the same `usr:`
 * share it. Returns its path.
 */
export async function makeTools(folder: string, usr?: 'host'): Promise<string> {
  const target = join(folder, usr === 'host' ? hostUsrTools : '.bin')
  const commands = await busyboxCommands()
  const staging = `${target}.new`
  await rm(staging, { recursive: true, force: true })
  await mkdir(staging, { recursive: true, mode: 0o755 })
  for (const name of [...commands, 'busybox']) await symlink(busyboxAt(usr), join(staging, name))
  await rm(target, { recursive: true, force: true })
  await rename(staging, target)
  return target
}

export function jailArguments(options: JailOptions): string[] {
  const bytes = Math.max(1, Math.floor(options.memoryMiB * filesMemoryShare)) * 2 ** 20
  return [
    options.users
      ? ['--unshare-ipc', '--unshare-pid', '--unshare-net', '--unshare-uts', '--unshare-cgroup-try']
      : ['--unshare-all', '--unshare-user', '--uid', '0', '--gid', '0'],
    ['--cap-add', 'ALL'],
    ['--as-pid-1', '--die-with-parent', '--new-session', '--hostname', options.hostname, '--info-fd', '3'],
    ['--size', String(bytes), '--tmpfs', '/', '--proc', '/proc', '--dev', '/dev', '--dir', '/run'],
    ['--dir', '/run/violin', '--chmod', '1777', '/dev/shm'],
    tunMount,
    ['--perms', '1777', '--dir', '/tmp', '--dir', '/sys', '--chdir', '/'],
    options.memory === null ? [] : memoryMounts(options.memory),
    options.kept === undefined ? [] : ['--bind', options.kept, keptMount],
    options.sharedHosts === undefined ? [] : mountShared(options.sharedHosts, sharedHostsMount),
    ...(options.folders ?? []).map((one) => [
      one.isWritable ? '--bind' : '--ro-bind',
      one.source,
      one.target
    ]),
    options.image === null ? tinyRoot(options) : imageRoot(options.image, options)
  ].flat()
}

/**
 * Returns the arguments that mount a folder of the slice which several machines share. A guest can make its own mounts
 * writable again, but not one that was read-only in the slice already.
 */
function mountShared(folder: string, target: string): string[] {
  return ['--ro-bind', existsSync(readOnlyView) ? join(readOnlyView, folder) : folder, target]
}

function busyboxAt(usr: JailOptions['usr']): string {
  return usr === 'host' ? '/.busybox' : usualBusyboxPath
}

/** Returns the folder with busybox's commands inside a jail. */
export function toolsIn({ image, usr }: JailOptions): string {
  return toolsOf({ image: { hash: image }, usr })
}

/** Returns bubblewrap's arguments for a root without an image, and for the first process. */
function tinyRoot(options: JailOptions): string[] {
  const { usr, users = false, kept } = options
  const tools = toolsIn(options)
  const accounts = accountsScript(usr ?? 'tiny', users)
  return [
    // Create the parent folders here: bubblewrap would create them without access for other users.
    ['/usr', '/etc', '/root', '/var', '/var/log'].flatMap((path) => ['--dir', path]),
    ['--symlink', '/run', '/var/run'],
    usr === 'host' ? hostUsrMounts() : ['--dir', '/usr/bin', '--symlink', 'bin', '/sbin'],
    ['--ro-bind', busyboxPath, busyboxAt(usr), ...mountShared(options.tools, tools)],
    ['--', `${tools}/sh`, '-c', `${accounts}; ${firstProcessScript(tools, kept !== undefined)}`]
  ].flat()
}

/**
 * Returns bubblewrap's arguments for the root of an image, and for the first process. The files of /usr are mounted
 * read-only. All other files are copied, so that the entity can change them. (An overlay would need an id for the
 * owner of the image's files, which is root of the host.)
 */
function imageRoot(image: string, options: JailOptions): string[] {
  const { program } = options
  const top = readdirSync(image, { withFileTypes: true })
  const links = top.filter((entry) => entry.isSymbolicLink())
  const copied = top.filter((entry) => !entry.isSymbolicLink() && !notCopied.has(entry.name))
  const tools = `/${toolsFolder}`
  const toCopies = `for path; do shift; set -- "$@" "\${path#${imageMount}}"; done`
  const script = [
    // The copy keeps hard links and times. It cannot keep the owner, who has no id in the namespace.
    `umask 022 && { ${tools}/cp -a "$@" / 2>&1 || echo 'cp failed'; } | { ! ${tools}/grep -v 'preserve ownership' >&2; }`,
    ...(options.users ? [toCopies, ownCopies('"$@"')] : []),
    `${tools}/umount ${imageMount}`,
    `${tools}/rmdir ${imageMount}`,
    accountsScript(program === null ? 'debian' : 'container', options.users === true),
    `{ ${firstProcessScript(tools, options.kept !== undefined)}; }`
  ]
  return [
    ['--dir', '/usr', '--dir', '/usr/local'],
    ...mountUsr(image, options),
    ...links.map(({ name }) => ['--symlink', readlinkSync(join(image, name)), `/${name}`]),
    ['--dir', imageMount, '--ro-bind', image, imageMount],
    ['--', `${tools}/sh`, '-c', script.join(' && '), 'sh'],
    copied.map(({ name }) => `${imageMount}/${name}`)
  ].flat()
}

type UsrOptions = Pick<JailOptions, 'program' | 'fileFolders'>

function mountUsr(image: string, { program, fileFolders = [] }: UsrOptions): string[][] {
  const ofUsers = userFolders(image).map(({ path }) => `/${path}`)
  const ofProgram = program === null ? [] : [program.folder, ...program.volumes]
  return [
    ...(ofUsers.length === 0 ? [] : [['--dir', userFoldersMark]]),
    ...mountContent(image, 'usr', [...fileFolders, ...ofProgram, ...ofUsers])
  ]
}

/**
 * Returns the script that restores the folders of the image's users after a copy was received; empty: it has none. A
 * copy without `userFoldersMark` had these folders in a mount, so it deletes them and the links beside them.
 */
export function userFoldersScript(image: string | null): string {
  const folders = image === null ? [] : userFolders(image)
  if (image === null || folders.length === 0) return ''
  const usual = new Set(mountContent(image, 'usr', []).map((words) => words.at(-1)))
  const paths = folders.map(({ path }) => `/${path}`)
  const added = mountContent(image, 'usr', paths).filter((words) => !usual.has(words.at(-1)))
  const commandOf: Readonly<Record<string, string>> = { '--dir': 'mkdir -p', '--symlink': 'ln -sn' }
  return [
    `[ ! -e ${userFoldersMark} ] || exit 0`,
    `umask 022; mkdir ${userFoldersMark}`,
    // A machine without users has no other owner, and may have replaced an entry.
    'set +e',
    ...added.flatMap(([kind = '', ...words]) =>
      kind in commandOf ? [`${commandOf[kind]} -- ${words.map(quote).join(' ')}`] : []
    ),
    ...folders.map(
      ({ path, uid, gid, mode }) =>
        `chown ${uid}:${gid} /${quote(path)}; chmod ${mode.toString(8)} /${quote(path)}`
    ),
    'exit 0'
  ].join('\n')
}

/** Returns the image's links below /usr that are in the root of a jail, and not in its mounts: each path with its target. */
export function linksInRoot(image: string | null, options: UsrOptions): Map<string, string> {
  const links = image === null ? [] : mountUsr(image, options).filter(([kind]) => kind === '--symlink')
  return new Map(links.map(([, target = '', path = '']) => [path, target]))
}

/**
 * Returns bubblewrap's arguments that mount the content of an image's folder. Files can also be added in the `writable`
 * folders.
 */
function mountContent(image: string, folder: string, writable: readonly string[]): string[][] {
  const isWritable = (path: string): boolean =>
    writable.some((one) => `${one}/`.startsWith(`/${path}/`)) &&
    readdirSync(join(image, path)).length <= maxMountedFiles
  return readdirSync(join(image, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    // Create links instead of mounting them: a mount would follow the link outside of the image.
    if (entry.isSymbolicLink()) return [['--symlink', readlinkSync(join(image, path)), `/${path}`]]
    if (entry.isDirectory() && (extensible.test(path) || isWritable(path)))
      return [['--dir', `/${path}`], ...mountContent(image, path, writable)]
    return [['--ro-bind', join(image, path), `/${path}`]]
  })
}
