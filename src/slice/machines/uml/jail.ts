/**
 * Runs one User-Mode Linux process in a jail. UML is no security boundary: a program in a guest may take over the process
 * of its kernel. The jail contains only linux.uml, the C library, the initrd, the image and the sockets of its
 * devices, all read-only, and a size-limited tmpfs for the guest's memory. A machine with `keep:` can also write its disk,
 * and one with `shared:` these folders.
 */
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import type { MachineKernel } from '#images/find-kernel.ts'
import { debianKernel } from '#images/system.ts'
import { programPath } from '#process/programs.ts'
import { spawnInGroups } from '#process/spawn.ts'
import { childrenOf } from '#process/children.ts'
import { processorGroups } from '../control-groups.ts'
import type { HostFolder } from '../stored-files.ts'
import { commandKernel } from './mconsole.ts'
import { machineNiceness, untilEnded, watchConsole } from '../virtual/process.ts'

export interface JailOptions {
  readonly kernel: MachineKernel
  readonly initrd: string
  /** Called when the guest's kernel kills programs for lack of memory. */
  readonly onMemoryKill: (programs: number) => void
  /** Folder of the image with its root file system; null: the initrd is the root. */
  readonly image: string | null
  /** Folder of the devices' sockets, mounted at {@link jailSockets}. */
  readonly sockets: string
  /** The disk for changed files; absent: they are in memory. */
  readonly disk?: string | undefined
  readonly folders?: readonly HostFolder[]
  readonly memoryMiB: number
  /** Further arguments of the kernel, such as its devices. */
  readonly kernelArguments: readonly string[]
}

export interface Jail {
  /** The process outside of the jail; undefined: it could not be started. */
  readonly pid: number | undefined
  /** Resolves with the reason when all processes of the jail have ended. */
  readonly ended: Promise<string>
  /** Returns the last lines of the console, or those around a kernel panic, joined to one line. */
  lastLines(): string
  /** Returns the process of the kernel, which alone writes the disk; none if it has ended. */
  kernel(): number[]
  /** Sends a command to the kernel's management console; returns false if that cannot be reached. */
  command(text: string): boolean
  /** Kills all its processes. */
  kill(): void
}

/** Folder of the devices' sockets inside the jail. */
export const jailSockets = '/s'

const initrdInside = '/initrd'
const diskInside = '/kept/disk'
const preloadInside = '/lib64/preload.so'
/**
 * Initialisation functions of Debian's kernel that are skipped, because guests without disks do not need them. Of a
 * boot of 1.1 s, measuring RAID algorithms takes 0.9 s, and the file systems that use them take another 0.1 s.
 */
const skippedInit =
  'raid6_init raid6_select_algo calibrate_xor_blocks init_btrfs_fs init_xfs_fs init_jfs_fs'.split(' ')
/** Size of the jail's tmpfs beyond the guest's memory: UML's stub pages, its pid file and mconsole. */
const tmpfsSlackMiB = 32
/** Starts a machine. It dies with the calling thread, which must be the main one. */
export function startJail(options: JailOptions): Jail {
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

function jailArguments({
  kernel,
  initrd,
  image,
  sockets,
  disk,
  folders = [],
  memoryMiB,
  kernelArguments
}: JailOptions): string[] {
  const mountsRoot = image !== null || disk !== undefined
  const bind = (source: string, target: string): string[] => ['--ro-bind', source, target]
  return [
    ['--unshare-all', '--cap-drop', 'ALL', '--die-with-parent', '--new-session', '--hostname', 'uml'],
    (['kernel', 'loader', 'libc'] as const).flatMap((part) => bind(kernel[part], debianKernel[part])),
    bind(kernel.preload, preloadInside),
    ['--size', String((memoryMiB + tmpfsSlackMiB) * 2 ** 20), '--tmpfs', '/tmp'],
    [...bind(initrd, initrdInside), ...bind(sockets, jailSockets)],
    // The image with its manifest, and the kernel's modules. The guest's script src/guest/root mounts them by hostfs.
    image === null ? [] : bind(dirname(image), '/image'),
    mountsRoot ? bind(kernel.modules, '/modules') : [],
    disk === undefined ? [] : ['--bind', disk, diskInside],
    folders.flatMap((one) => [one.isWritable ? '--bind' : '--ro-bind', one.source, one.target]),
    ['--dev-bind', '/dev/null', '/dev/null', '--dev-bind', '/dev/urandom', '/dev/urandom'],
    // bubblewrap's own root is a tmpfs without a limit.
    ['--remount-ro', '/', '--chdir', '/tmp', '--clearenv', '--setenv', 'TMPDIR', '/tmp'],
    // The host's kernel would end the guest's processes: they lack the memory that glibc registers for rseq(2).
    ['--setenv', 'GLIBC_TUNABLES', 'glibc.pthread.rseq=0'],
    ['--setenv', 'LD_PRELOAD', preloadInside],
    ['--', debianKernel.kernel, `mem=${memoryMiB}M`, `initrd=${initrdInside}`, 'uml_dir=/tmp', 'umid=vm'],
    ['con=null', 'con0=null,fd:1', 'ssl=null', 'quiet', 'panic=-1'],
    // Since Linux 6.16 the kernel can run programs with seccomp(2), which is faster than ptrace(2), but lets each of them
    // become root. With `auto` it uses ptrace on hosts that lack what it needs. Older kernels ignore this.
    kernel.isChosen ? ['seccomp=auto'] : [],
    // The kernel panics when Node maps the rings of io_uring. Programs fall back to other calls.
    ['sysctl.kernel.io_uring_disabled=2'],
    // No legacy terminals: the kernel starts a thread for /sbin/hotplug for each new device. With 512 legacy terminals,
    // one boot in ten failed to fork its first process.
    ['pty.legacy_count=0', `initcall_blacklist=${skippedInit.join(',')}`],
    // Without a root device the initial file system is a tmpfs, limited to half of the memory. With one it is a ramfs,
    // in which a large file exhausts the memory.
    ['root='],
    mountsRoot ? ['rdinit=/lib/violin/root'] : [],
    kernelArguments
  ].flat()
}
