/** The commands that boot a system. Neither uses KVM, and neither gives the system a way to this machine's network. */
import { join } from 'node:path'
import { umlFolder } from './systems.ts'

export interface Hardware {
  /** Folder with `disk.img` and `share`. */
  readonly folder: string
  /** Folder of the system, with its kernel. */
  readonly system: string
  readonly kernelWords: readonly string[]
  readonly countsInstructions: boolean
  /** An Ethernet cable between two Unix sockets. */
  readonly link: { readonly local: string; readonly remote: string; readonly mac: string } | undefined
}

export function qemuCommand({
  folder,
  system,
  kernelWords,
  countsInstructions,
  link
}: Hardware): readonly string[] {
  const words = ['root=/dev/vda rw console=ttyS0 quiet mitigations=off panic=-1', ...kernelWords]
  const cable =
    link === undefined
      ? ['-nic', 'none']
      : [
          '-netdev',
          `dgram,id=link,local.type=unix,local.path=${link.local},remote.type=unix,remote.path=${link.remote}`,
          '-device',
          `virtio-net-pci,netdev=link,romfile=,mac=${link.mac}`
        ]
  return [
    ['qemu-system-x86_64', '-accel', 'tcg', '-machine', 'q35', '-cpu', 'Nehalem', '-m', '3072'],
    // With two emulated processors, Linux can panic while it patches its own code.
    ['-smp', '1'],
    countsInstructions ? ['-icount', 'shift=0'] : [],
    ['-nodefaults', '-display', 'none', '-no-reboot', '-serial', 'stdio', '-device', 'virtio-rng-pci'],
    ['-kernel', join(system, 'vmlinuz'), '-initrd', join(system, 'initrd.img'), '-append', words.join(' ')],
    // The cache of this machine survives a power cut of the guest, so a flush has nothing to do.
    ['-drive', `file=${join(folder, 'disk.img')},format=raw,if=virtio,cache=unsafe`],
    ['-virtfs', `local,path=${join(folder, 'share')},mount_tag=share,security_model=none`],
    cable
  ].flat()
}

/** UML runs with the libraries of its own release, in namespaces whose end kills all its processes at once. */
export async function umlCommand({ folder, kernelWords }: Hardware): Promise<readonly string[]> {
  return [
    [
      'bwrap',
      '--unshare-pid',
      '--unshare-net',
      '--die-with-parent',
      '--ro-bind',
      join(await umlFolder(), 'usr'),
      '/usr'
    ],
    ['--symlink', 'usr/lib', '/lib', '--symlink', 'usr/lib64', '/lib64'],
    [
      '--proc',
      '/proc',
      '--dev',
      '/dev',
      '--tmpfs',
      '/dev/shm',
      '--tmpfs',
      '/tmp',
      '--bind',
      folder,
      '/tmp/vm'
    ],
    ['--setenv', 'GLIBC_TUNABLES', 'glibc.pthread.rseq=0', '--setenv', 'TMPDIR', '/dev/shm'],
    [
      '/usr/bin/linux.uml',
      'mem=3G',
      'seccomp=on',
      'uml_dir=/tmp',
      'ubd0=/tmp/vm/disk.img',
      'hostfs=/tmp/vm/share'
    ],
    ['root=/dev/ubda', 'rw', 'con=null', 'con0=null,fd:1', 'ssl=null', 'quiet', 'panic=-1'],
    // With io_uring this kernel panics when Node starts programs.
    ['sysctl.kernel.io_uring_disabled=2', ...kernelWords]
  ].flat()
}
