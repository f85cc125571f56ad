/**
 * Runs one User-Mode Linux process on a host that cannot create jails, in place of jail.ts. A guest that takes over this
 * process has all rights of the slice's user (docs/reference/threat-model.md).
 */
import { mkdirSync, symlinkSync } from 'node:fs'
import { setPriority } from 'node:os'
import { dirname, join, relative } from 'node:path'
import type { Readable } from 'node:stream'
import { ignoring } from '#core/base/errors.ts'
import { bootArguments, kernelEnvironment } from '#images/kernel-command.ts'
import { tinyNames, unjailedModules } from '#images/layout.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { loadLibc } from '#process/libc.ts'
import { spawn } from '#process/spawn.ts'
import type { HostFolder } from '../stored-files.ts'
import { machineNiceness, untilEnded, watchConsole } from '../virtual/process.ts'
import { bootOf, type ImageFolders, type KernelOptions, type KernelProcess } from './kernel.ts'
import { commandKernelIn } from './mconsole.ts'

type LinkedFolder = Pick<HostFolder, 'source' | 'target'>

const PR_SET_NO_NEW_PRIVS = 38
/** The folder that the guest's hostfs takes for the root of the host. */
const hostfsRoot = 'mounts'
/**
 * Takes the place of the jail's PID namespace: a shell kills the machine's process group when its input closes, so also when
 * the slice dies. A kernel that halts sends SIGTERM to that group.
 */
const runWithGuard = `exec 3<&0 </dev/null
(trap '' TERM; read -r line <&3; kill -KILL 0) &
cd "$1" && shift && exec "$@" 3<&-`

/** Makes this process `user`, unless that is null. Its children cannot gain rights by set-user-ID programs. */
export function dropPrivileges(user: number | null): void {
  if (user !== null) {
    process.setgroups?.([])
    process.setgid?.(user)
    process.setuid?.(user)
  }
  const prctl = loadLibc().func('int prctl(int option, long value, long, long, long)')
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) !== 0) throw new Error('the kernel refuses PR_SET_NO_NEW_PRIVS')
}

/** Starts a machine in the folder of its sockets. All its paths begin there, because its user may reach no other. */
export function startWithoutJail(options: KernelOptions): KernelProcess {
  const { kernel, initrd, image, sockets, folders = [] } = options
  const at = (path: string): string => relative(sockets, path)
  linkFolders(join(sockets, hostfsRoot), [...folders, ...foldersOfImage(image)])
  const preload = [join(dirname(kernel.preload), tinyNames.unjailedPreload), kernel.preload]
  const command = [
    [at(kernel.loader), '--library-path', at(dirname(kernel.libc)), '--preload', preload.map(at).join(':')],
    [at(kernel.kernel), `hostfs=/proc/self/cwd/${hostfsRoot}`],
    bootArguments(bootOf(options, { initrd: at(initrd), sockets: '.' }), '.')
  ].flat()
  const child = spawn(busyboxPath, ['sh', '-c', runWithGuard, 'sh', sockets, ...command], {
    stdio: 'pipe',
    env: { ...kernelEnvironment, TMPDIR: '.' },
    detached: true
  })
  const { pid } = child
  // The slice may already have a lower priority.
  if (pid !== undefined) ignoring(['ERR_SYSTEM_ERROR'], () => setPriority(pid, machineNiceness))
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null
  return {
    pid,
    ended: untilEnded(child),
    lastLines: watchConsole([child.stdout, child.stderr] as Readable[], options.onMemoryKill),
    kernel: () => (pid !== undefined && isRunning() ? [pid] : []),
    command: (text) => commandKernelIn(sockets, text),
    // Node closes the input of a child that has ended.
    kill: () => void child.kill('SIGKILL')
  }
}

/** Returns the folders that src/guest/root mounts for an image. */
function foldersOfImage(image: ImageFolders | null): LinkedFolder[] {
  if (image === null) return []
  return [
    { source: image.stored, target: '/image' },
    { source: image.metadata, target: '/metadata' },
    { source: join(dirname(image.stored), unjailedModules), target: '/modules' }
  ]
}

/** Gives each folder the path below `root` that it has in a jail. */
function linkFolders(root: string, folders: readonly LinkedFolder[]): void {
  mkdirSync(root)
  for (const { source, target } of folders) {
    const link = join(root, target)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(relative(dirname(link), source), link)
  }
}
