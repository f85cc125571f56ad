/**
 * Runs one User-Mode Linux process in a jail. UML is no security boundary: a program in a guest may take over the process
 * of its kernel. The jail contains only linux.uml, the C library, the initrd, the image and the sockets of its
 * devices, all read-only, and a size-limited tmpfs for the guest's memory. A machine with `keep:` or binds can also write its disk,
 * and one with `shared:` these folders.
 */
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { debianKernel } from '#images/system.ts'
import { programPath } from '#process/programs.ts'
import { spawnInGroups } from '#process/spawn.ts'
import { childrenOf } from '#process/children.ts'
import { processorGroups } from '../control-groups.ts'
import {
  kernelArguments,
  kernelEnvironment,
  type KernelOptions,
  type KernelProcess,
  mountsRoot
} from './kernel.ts'
import { commandKernel } from './mconsole.ts'
import { machineNiceness, untilEnded, watchConsole } from '../virtual/process.ts'

const socketsInside = '/s'
const initrdInside = '/initrd'
const diskInside = '/kept/disk'
const preloadInside = '/lib64/preload.so'
/** Size of the jail's tmpfs beyond the guest's memory: UML's stub pages, its pid file and mconsole. */
const tmpfsSlackMiB = 32

/** Starts a machine. It dies with the calling thread, which must be the main one. */
export function startJail(options: KernelOptions): KernelProcess {
  const start = [
    programPath('nice'),
    '-n',
    String(machineNiceness),
    programPath('setarch'),
    '-R',
    programPath('bwrap')
  ]
  const [program, ...argv] = [...start, ...jailArguments(options)] as [string, ...string[]]
  const child = spawnInGroups(processorGroups(), program, argv, {
    stdio: ['ignore', 'pipe', 'pipe'],
    cwd: '/'
  })
  const lastLines = watchConsole([child.stdout, child.stderr] as Readable[], options.onMemoryKill)
  return {
    pid: child.pid,
    ended: untilEnded(child),
    lastLines,
    // bubblewrap is also the first process inside the jail.
    kernel: () => (child.pid === undefined ? [] : childrenOf(child.pid).flatMap(childrenOf)),
    command: (text) => child.pid !== undefined && commandKernel(child.pid, text),
    // When bubblewrap is killed, the first process of the PID namespace dies too, and with it all other processes of
    // the jail.
    kill: () => void child.kill('SIGKILL')
  }
}

function jailArguments(options: KernelOptions): string[] {
  const { kernel, initrd, image, sockets, folders = [], memoryMiB } = options
  const disk = options.disk ?? options.bindStore
  const bind = (source: string, target: string): string[] => ['--ro-bind', source, target]
  return [
    ['--unshare-all', '--cap-drop', 'ALL', '--die-with-parent', '--new-session', '--hostname', 'uml'],
    (['kernel', 'loader', 'libc'] as const).flatMap((part) => bind(kernel[part], debianKernel[part])),
    bind(kernel.preload, preloadInside),
    ['--size', String((memoryMiB + tmpfsSlackMiB) * 2 ** 20), '--tmpfs', '/tmp'],
    [...bind(initrd, initrdInside), ...bind(sockets, socketsInside)],
    // The image with its manifest, and the kernel's modules. The guest's script src/guest/root mounts them by hostfs.
    image === null ? [] : bind(dirname(image), '/image'),
    mountsRoot(options) || disk !== undefined ? bind(kernel.modules, '/modules') : [],
    disk === undefined ? [] : ['--bind', disk, diskInside],
    folders.flatMap((one) => [one.isWritable ? '--bind' : '--ro-bind', one.source, one.target]),
    ['--dev-bind', '/dev/null', '/dev/null', '--dev-bind', '/dev/urandom', '/dev/urandom'],
    // bubblewrap's own root is a tmpfs without a limit.
    ['--remount-ro', '/', '--chdir', '/tmp', '--clearenv', '--setenv', 'TMPDIR', '/tmp'],
    Object.entries(kernelEnvironment).flatMap((variable) => ['--setenv', ...variable]),
    ['--setenv', 'LD_PRELOAD', preloadInside],
    ['--', debianKernel.kernel],
    kernelArguments(options, { initrd: initrdInside, sockets: socketsInside, runtime: '/tmp' })
  ].flat()
}
