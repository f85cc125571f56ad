/** Chooses the files that machines are made of: this installation's guest system, or else the host's Debian packages. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { busyboxPath, pcFiles, systemFiles, systemFolder } from '#process/guest-system.ts'

/** Paths of the files that virtual machines need besides busybox. */
export type KernelFiles = Readonly<Record<Exclude<keyof typeof systemFiles, 'busybox'>, string>>

export interface GuestSystem {
  readonly busybox: string
  /** Null: this host cannot run virtual machines. */
  readonly kernel: KernelFiles | null
  /** The folder of the kernel for QEMU; absent: QEMU boots only disk images. */
  readonly pc?: string
}

/** Remedy for missing files of the guest system. */
export const systemRemedy = 'install VIOLIN again; in a checkout: npm run setup'

/** Paths of the package `user-mode-linux`, and those at which its kernel expects the C library. */
export const debianKernel: KernelFiles = {
  kernel: '/usr/bin/linux.uml',
  modules: '/usr/lib/uml/modules',
  loader: '/lib64/ld-linux-x86-64.so.2',
  libc: '/lib/x86_64-linux-gnu/libc.so.6'
}

export function findGuestSystem(): GuestSystem {
  const isComplete = (files: KernelFiles): boolean => Object.values(files).every((path) => existsSync(path))
  const pc = join(systemFolder, pcFiles.folder)
  return {
    ...(existsSync(pc) ? { pc } : {}),
    busybox: busyboxPath,
    kernel: [kernelFilesIn(systemFolder), debianKernel].find(isComplete) ?? null
  }
}

/** Returns the paths in the folder of a guest system, or in a copy of it. */
export function kernelFilesIn(folder: string): KernelFiles {
  const { kernel, modules, loader, libc } = systemFiles
  const at = (name: string): string => join(folder, name)
  return { kernel: at(kernel), modules: at(modules), loader: at(loader), libc: at(libc) }
}
