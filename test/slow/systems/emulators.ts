/** The commands that boot a system. Neither uses KVM, and neither gives the system a way to this machine's network. */
import { join } from 'node:path'
import { jailedKernelCommand } from '#images/kernel-command.ts'
import { preloadPath } from '../../support/kernel.ts'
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

/** UML runs with the libraries of its own release, in the jail of VIOLIN's machines. */
export async function umlCommand({ folder, kernelWords }: Hardware): Promise<readonly string[]> {
  const usr = join(await umlFolder(), 'usr')
  const kernel = {
    kernel: join(usr, 'bin/linux.uml'),
    loader: join(usr, 'lib/x86_64-linux-gnu/ld-linux-x86-64.so.2'),
    libc: join(usr, 'lib/x86_64-linux-gnu/libc.so.6'),
    preload: preloadPath,
    isChosen: true
  }
  const words = ['ubd0=/vm/disk.img', 'hostfs=/vm/share', 'root=/dev/ubda', 'rw', ...kernelWords]
  // The C library loads it when the kernel ends the thread of its disk.
  const libgcc = 'lib/x86_64-linux-gnu/libgcc_s.so.1'
  const mounts = ['--bind', folder, '/vm', '--ro-bind', join(usr, libgcc), `/${libgcc}`]
  return jailedKernelCommand({ kernel, memoryMiB: 3072, words }, mounts)
}
