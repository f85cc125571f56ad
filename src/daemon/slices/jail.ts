/**
 * Builds the jail of a slice with bubblewrap. The jail contains only the slice's folder and program, the daemon's
 * socket, guest images, and the programs and libraries that these need. Its only access to the network is the inherited
 * UDP socket of the trunks.
 */
import { dirname, join, resolve } from 'node:path'
import { imageCacheName } from '#images/layout.ts'
import { fileURLToPath } from 'node:url'
import { tinyNames } from '#images/layout.ts'
import { busyboxPath, systemFiles, usualBusyboxPath } from '#process/guest-system.ts'
import { findProgram, programPath } from '#process/programs.ts'
import { kvmDevice, kvmGroup } from '#process/qemu.ts'
import { moduleFolders } from '#process/native-modules.ts'
import { type GrantedIds, idMapOf } from '#process/ids/subordinate-ids.ts'
import { type IdMap, openUsersScript, usersDescriptor } from '#process/ids/user-namespace.ts'
import { readOnlyView, type SliceStart, tunMount, unpackedMount } from '#slice/contract.ts'
import { groupsFolder } from '#slice/machines/control-groups.ts'
import {
  dropCapabilities,
  type JailedProgram,
  jailNode,
  programArguments,
  programFolder
} from '#process/node-runtime.ts'
import { smallHostFlags } from '#process/small-host.ts'
import { qemuViewArguments } from './qemu-view.ts'
import { systemCallFilter } from '#process/confinement/seccomp.ts'
import { usrViewArguments } from './views.ts'

/** Programs of the host that a slice and the jails of its machines need. The jail has them in /usr/bin. */
const hostPrograms = ['bwrap', 'criu', 'mke2fs', 'nice', 'nsenter', 'setarch', 'setpriv'] as const
/** Heap sizes of a slice, MiB: its state is small, and the default young generation would triple its memory. */
export const nodeFlags: readonly string[] = [
  '--max-semi-space-size=1',
  '--max-old-space-size=256',
  ...smallHostFlags()
]

/** Paths inside the jail, and the descriptor of the UDP socket. */
export const inside = {
  socket: 4,
  /** Descriptor of the filter of system calls, which bubblewrap reads and closes. */
  filter: 5,
  /** The first of the sockets for further forwarding threads. */
  threadSockets: 6,
  folder: '/slice',
  daemon: '/daemon',
  images: '/images',
  kept: '/kept',
  logs: '/logs'
} as const

export interface SliceJailOptions {
  /** Paths on the host: the slice's folder, the folder with the daemon's socket, and the guest images. */
  readonly folder: string
  readonly daemon: string
  readonly images: string
  /** The folder with the unpacked layers; null: root mounts it later (unpacked-layers.ts). */
  readonly unpacked: string | null
  /** The folder for machines with `keep:`; null: none. */
  readonly kept: string | null
  /** The folder for the logs of machines; null: none. */
  readonly logs: string | null
  /** The slice's own links to the image `tiny`, which hide the host's; null: the host has not built it. */
  readonly tiny: string | null
  /** Folders of the control groups into which the slice puts its machines, by hierarchy. */
  readonly groups: ReadonlyMap<string, string>
  readonly start: SliceStart
  /** A user id for this slice (the caller is root), or null: the caller's, in a user namespace. */
  readonly user: number | null
  /** The ids for machines with `users:`, if the caller is not root; null: none. */
  readonly granted: GrantedIds | null
  /** The slice's program on the host. */
  readonly program: SliceProgram
}

/** The files of a slice's program. */
export interface SliceProgram extends JailedProgram {
  /** Whether the root is a copy (program-copy.ts), to whose files each slice gets links. */
  readonly isCopy?: true
}

/** Returns the slice program that belongs to this daemon: in the source tree, or in the bundle's folder. */
export function defaultProgram(): SliceProgram {
  const here = dirname(fileURLToPath(import.meta.url))
  if (import.meta.url.endsWith('.ts')) {
    const root = resolve(here, '../../..')
    // The bundle contains cborg and multiformats, the source tree does not.
    const modules = moduleFolders('koffi', 'cborg', 'multiformats')
    return { root, parts: ['package.json', 'src'], main: 'src/slice/main.ts', modules }
  }
  const root = dirname(here)
  const folder = here.slice(root.length + 1)
  const modules = moduleFolders('koffi')
  return { root, parts: [folder, 'package.json'], main: join(folder, 'slice.js'), modules }
}

/** Returns the command that starts bubblewrap, which reports the jail's first process on descriptor 3. */
export function jailCommand(options: SliceJailOptions): string[] {
  const bwrap = programPath('bwrap')
  const { granted } = options
  if (granted === null) {
    const users = options.user === null ? ['--unshare-user', '--cap-drop', 'ALL'] : []
    return [bwrap, ...users, ...jailArguments(options)]
  }
  // A process can enter only user namespaces below its own. So that of the slice has the ids of its machines, too.
  const script = `${openUsersScript(busyboxPath, granted.unchanged, null)} && exec "$@"`
  const capabilities = ['SETUID', 'SETGID', 'SETPCAP'].flatMap((name) => ['--cap-add', `CAP_${name}`])
  const users = ['--userns', String(usersDescriptor), '--cap-drop', 'ALL', ...capabilities]
  return [busyboxPath, 'sh', '-c', script, 'sh', bwrap, ...users, ...jailArguments(options)]
}

function jailArguments(options: SliceJailOptions): string[] {
  const { folder, daemon, images, unpacked, kept, logs, tiny, groups, start, user, granted, program } =
    options
  const run = [jailNode, ...nodeFlags, join(programFolder, program.main)]
  const hasKvm = start.acceleration === 'kvm'
  return [
    ['--unshare-net', '--unshare-pid', '--unshare-ipc', '--unshare-uts', '--new-session'],
    systemCallFilter(process.arch) === null ? [] : ['--seccomp', String(inside.filter)],
    ['--info-fd', '3', '--hostname', 'slice', '--clearenv', '--setenv', 'PATH', '/usr/bin:/bin'],
    ['--setenv', 'VIOLIN_SLICE', JSON.stringify(start)],
    // Create parent folders explicitly: other users cannot read those that bubblewrap creates itself.
    ['--dir', '/usr', '--dir', '/usr/bin'],
    programArguments(program),
    [
      '--ro-bind',
      tiny === null ? busyboxPath : join(tiny, tinyNames.current, systemFiles.busybox),
      usualBusyboxPath
    ],
    hostPrograms.flatMap(programMount),
    ['--dev', '/dev', ...tunMount, '--perms', '1777', '--tmpfs', '/tmp'],
    ['--bind', folder, inside.folder, '--ro-bind', daemon, inside.daemon],
    qemuViewArguments(inside.daemon, hasKvm ? kvmDevice : null),
    usrViewArguments(inside.daemon),
    ['--dir', readOnlyView, '--ro-bind', folder, join(readOnlyView, inside.folder)],
    kept === null ? [] : ['--bind', kept, inside.kept],
    logs === null ? [] : ['--bind', logs, inside.logs],
    ['--dir', groupsFolder],
    [...groups].flatMap(([name, path]) => ['--bind', path, join(groupsFolder, name)]),
    ['--ro-bind-try', images, inside.images, '--chdir', '/'],
    ['--ro-bind-try', join(images, '..', imageCacheName), join(inside.images, '..', imageCacheName)],
    unpacked === null ? ['--dir', unpackedMount] : ['--ro-bind', unpacked, unpackedMount],
    tiny === null ? [] : ['--ro-bind', tiny, join(inside.images, 'tiny')],
    user === null
      ? ['--proc', '/proc', '--', ...(granted === null ? run : withUsers(granted.asRoot, run))]
      : ['--dir', '/proc', '--', ...dropToUser(user, run, hasKvm ? kvmGroup() : null)]
  ].flat()
}

/** Returns the arguments that mount a program of the host; none if it is not installed. */
function programMount(name: (typeof hostPrograms)[number]): string[] {
  const path = findProgram(name)
  return path === null ? [] : ['--ro-bind', path, join('/usr/bin', name)]
}

/** Replaces /dev/net/tun, which some hosts reserve for root. It creates interfaces only in the namespace of its caller. */
const openTun = `{ ${usualBusyboxPath} mount -t tmpfs -o mode=755,size=4k net /dev/net && {
  ${usualBusyboxPath} mknod -m 666 /dev/net/tun c 10 200 || ${usualBusyboxPath} umount /dev/net
}; } 2>/dev/null`

/**
 * Drops from root to a user without capabilities. Root mounts /proc because bubblewrap covers parts of the /proc that
 * it mounts itself, and the kernel then permits no /proc in nested jails (mount_too_revealing). It also creates the
 * namespace for machines with `users:`. If the kernel refuses that, only such machines fail.
 */
export function dropToUser(user: number, run: readonly string[], group: number | null = null): string[] {
  const become = [
    '/usr/bin/setpriv',
    '--reuid',
    String(user),
    '--regid',
    String(user),
    group === null ? '--clear-groups' : `--groups=${group}`,
    ...dropCapabilities
  ]
  const map = idMapOf(user)
  const openUsers = map === null ? '' : openUsersScript(usualBusyboxPath, map, user)
  const script = `${usualBusyboxPath} mount -t proc proc /proc || exit\n${openTun}\n${openUsers}\nexec "$@"`
  return [usualBusyboxPath, 'sh', '-c', script, 'sh', ...become, '--', ...run]
}

/** Does the same for an ordinary user, who has capabilities in the slice's own user namespace until then. */
function withUsers({ users, groups }: IdMap, run: readonly string[]): string[] {
  const script = `exec ${usersDescriptor}<&-\n${openUsersScript(usualBusyboxPath, { users, groups }, null)}\nexec "$@"`
  return [usualBusyboxPath, 'sh', '-c', script, 'sh', '/usr/bin/setpriv', ...dropCapabilities, '--', ...run]
}
