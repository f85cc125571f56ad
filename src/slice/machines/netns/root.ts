/** Describes the root file system of a `netns` machine: a tmpfs with busybox, or the overlay of an image (image-root.ts). */
import { existsSync, symlinkSync } from 'node:fs'
import { mkdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { withVariables } from '#core/base/shell.ts'
import type { CopyContent } from '#core/files/copies.ts'
import { busyboxCommands } from '#images/busybox.ts'
import { hostUsrTools, ownFolder, toolsFolder, toolsOf } from '#images/layout.ts'
import { busyboxPath, usualBusyboxPath } from '#process/guest-system.ts'
import { readShellFile } from '#process/shell-file.ts'
import { readOnlyView, tunMount } from '../../contract.ts'
import type { HostFolder } from '../stored-files.ts'
import { accountsScript } from './accounts.ts'
import { firstProcessScript } from './first-process.ts'
import { hostUsrMounts } from './host-usr.ts'
import { type ImageRoot, stagingFolders } from './image-root.ts'
import { keptMount } from './kept-root.ts'
import { memoryMounts, type SavedMemory } from './memory.ts'
import { sharedHostsMount } from './shared-hosts.ts'

/** Share of the entity's memory that its files may use, because they are in a tmpfs. */
const filesMemoryShare = 0.5

/** The folder with the {@link stagingFolders}, until the first process changes to the root of its image. */
export const stagingMount = '/.root'

const imageRootScript = readShellFile('image-root.sh', import.meta.url)

export interface JailOptions {
  readonly name: string
  readonly hostname: string
  readonly memoryMiB: number
  /** Limit for programs and files together; null: none. */
  readonly limitMiB: number | null
  /** Folder of links for /bin ({@link makeTools}). */
  readonly tools: string
  /** Null: busybox alone. */
  readonly image: ImageRoot | null
  /** The content of the copy that the upper layer of the image gets; absent: none. */
  readonly copy?: CopyContent | undefined
  /** Saved programs that continue in the jail; null: none. */
  readonly memory: SavedMemory | null
  /** Folder on the host's disk for the changed files; absent: they are in the tmpfs. */
  readonly kept?: string | undefined
  /** Folder with the shared /etc/hosts; absent: none. */
  readonly sharedHosts?: string | undefined
  readonly folders?: readonly HostFolder[]
  /** As in JailEntrance. */
  readonly filter: string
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
  for (const name of [...commands, 'busybox']) symlinkSync(busyboxAt(usr), join(staging, name))
  await rm(target, { recursive: true, force: true })
  await rename(staging, target)
  return target
}

export function jailArguments(options: JailOptions): string[] {
  // A change of its owner copies a file of the image. Entry points do that with all their code.
  const copiedBytes = options.limitMiB === null ? (options.image?.bytes ?? 0) : 0
  const bytes = Math.max(1, Math.floor(options.memoryMiB * filesMemoryShare)) * 2 ** 20 + copiedBytes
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
  const view = join(readOnlyView, folder)
  return ['--ro-bind', existsSync(view) ? view : folder, target]
}

function busyboxAt(usr: JailOptions['usr']): string {
  return usr === 'host' ? '/.busybox' : usualBusyboxPath
}

/** Returns the folder with busybox's commands inside a jail. */
export function toolsIn({ image, usr }: JailOptions): string {
  return image === null ? toolsOf({ image: { hash: null }, usr }) : `/${toolsFolder}`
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
    [
      '--',
      `${tools}/sh`,
      '-c',
      `${accounts}; ${firstProcessScript(tools, kept !== undefined, options.filter)}`
    ]
  ].flat()
}

/** Returns bubblewrap's arguments for the jail in which the first process builds the root of an image, and for that process. */
function imageRoot({ layers, staging, isContainer }: ImageRoot, options: JailOptions): string[] {
  const { users = false, kept, copy, sharedHosts } = options
  const tools = toolsIn(options)
  // The options of a mount must fit into a page.
  const layerMounts = layers.map((_, index) => `/.layer-${index}`)
  const build = withVariables(imageRootScript, {
    staging: stagingMount,
    lower_folders: layerMounts.toReversed().join(':'),
    own_folder: `/${ownFolder}`,
    copy_content: copy ?? 'changes',
    mounts: ['/proc', '/dev', '/run', ...(sharedHosts === undefined ? [] : [sharedHostsMount])].join(' ')
  })
  const accounts = accountsScript(copy !== undefined ? 'copy' : isContainer ? 'container' : 'debian', users)
  return [
    staging === null ? [] : ['--bind', staging, stagingMount],
    ...stagingFolders.map((name) => ['--dir', join(stagingMount, name)]),
    ...layers.map((layer, index) => mountShared(layer, layerMounts[index] as string)),
    ['--dir', '/usr', '--dir', '/usr/bin', '--ro-bind', busyboxPath, usualBusyboxPath],
    mountShared(options.tools, '/bin'),
    // The process must not keep running a program from outside of its root: criu could not save it.
    ['--', '/bin/sh', '-ec', `${build}\nexec ${tools}/sh -c "$1" </dev/null`, 'sh'],
    [`${accounts}; ${firstProcessScript(tools, kept !== undefined, options.filter)}`]
  ].flat()
}
