/**
 * The command that boots a User-Mode Linux kernel. Machines, the check of a new kernel and tests all use it, because a
 * kernel fails on some processors without its preloaded library or its environment.
 */
import { programPath } from '#process/programs.ts'
import type { MachineKernel } from './find-kernel.ts'
import { debianKernel } from './system.ts'

export interface KernelBoot {
  readonly kernel: Omit<MachineKernel, 'modules'>
  readonly memoryMiB: number
  /** Further arguments of the kernel. They override the common ones. */
  readonly words: readonly string[]
}

const preloadInside = '/lib64/preload.so'
/** Size of the jail's tmpfs beyond the guest's memory: UML's stub pages, its pid file and mconsole. */
const tmpfsSlackMiB = 32

/** The host's kernel would end the guest's processes: they lack the memory that glibc registers for rseq(2). */
export const kernelEnvironment: Readonly<Record<string, string>> = { GLIBC_TUNABLES: 'glibc.pthread.rseq=0' }

/**
 * Initialisation functions of Debian's kernel that are skipped, because guests without disks do not need them. Of a
 * boot of 1.1 s, measuring RAID algorithms takes 0.9 s, and the file systems that use them take another 0.1 s.
 */
const skippedInit =
  'raid6_init raid6_select_algo calibrate_xor_blocks init_btrfs_fs init_xfs_fs init_jfs_fs'.split(' ')

/** Returns the command that boots a kernel in a jail. `mounts` are further arguments of bubblewrap. */
export function jailedKernelCommand(boot: KernelBoot, mounts: readonly string[]): string[] {
  const { kernel, memoryMiB } = boot
  return [
    [programPath('setarch'), '-R', programPath('bwrap')],
    ['--unshare-all', '--cap-drop', 'ALL', '--die-with-parent', '--new-session', '--hostname', 'uml'],
    (['kernel', 'loader', 'libc'] as const).flatMap((part) => [
      '--ro-bind',
      kernel[part],
      debianKernel[part]
    ]),
    ['--ro-bind', kernel.preload, preloadInside],
    ['--size', String((memoryMiB + tmpfsSlackMiB) * 2 ** 20), '--tmpfs', '/tmp'],
    mounts,
    ['--dev-bind', '/dev/null', '/dev/null', '--dev-bind', '/dev/urandom', '/dev/urandom'],
    // bubblewrap's own root is a tmpfs without a limit.
    ['--remount-ro', '/', '--chdir', '/tmp', '--clearenv', '--setenv', 'TMPDIR', '/tmp'],
    Object.entries(kernelEnvironment).flatMap((variable) => ['--setenv', ...variable]),
    ['--setenv', 'LD_PRELOAD', preloadInside],
    ['--', debianKernel.kernel, ...bootArguments(boot, '/tmp')]
  ].flat()
}

/** Returns the arguments of the kernel. `runtime` is a writable folder for its management console. */
export function bootArguments({ kernel, memoryMiB, words }: KernelBoot, runtime: string): string[] {
  return [
    [`mem=${memoryMiB}M`, `uml_dir=${runtime}`, 'umid=vm'],
    ['con=null', 'con0=null,fd:1', 'ssl=null', 'quiet', 'panic=-1'],
    // Since Linux 6.16 the kernel can run programs with seccomp(2), which is faster than ptrace(2), but lets each of them
    // become root. With `auto` it uses ptrace on hosts that lack what it needs. Older kernels ignore this.
    kernel.isChosen ? ['seccomp=auto'] : [],
    // The kernel panics when Node maps the rings of io_uring. Programs fall back to other calls.
    ['sysctl.kernel.io_uring_disabled=2'],
    // The kernel starts a thread for /sbin/hotplug for each new device. With 512 legacy terminals these threads can exceed
    // the limit of a small guest, whose first process then cannot fork.
    ['pty.legacy_count=0', `initcall_blacklist=${skippedInit.join(',')}`],
    // Without a root device the initial file system is a tmpfs, limited to half of the memory. With one it is a ramfs,
    // in which a large file exhausts the memory.
    ['root='],
    words
  ].flat()
}
