/**
 * Finds the guest system: the kernel of virtual machines, its modules and C library, and a static busybox. The packages
 * contain it, and `npm run setup` fetches it for a checkout (tools/guest-system.ts). A checkout gets the kernel for QEMU
 * at its first use (images/qemu-kernel.ts).
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Names in the folder of a guest system. For processors without User-Mode Linux it has only busybox. */
export const systemFiles = {
  busybox: 'busybox',
  kernel: 'linux.uml',
  modules: 'modules',
  loader: 'ld-linux-x86-64.so.2',
  libc: 'libc.so.6'
} as const

/** The kernel with which QEMU boots images that have none, in the folder of a guest system. */
export const pcFiles = { folder: 'pc', kernel: 'pc/vmlinuz', modules: 'pc/modules' } as const

/** Name of the file with {@link SystemVersions}, in the folder of a guest system and in that of the kernel for QEMU. */
export const versionsName = 'versions.json'

export interface SystemVersions {
  /** The day of the download, as `2026-01-31`. */
  readonly fetched: string
  /** Packages of Debian. `sources` are their source packages, as `linux 6.12.113-1`. */
  readonly packages: readonly {
    readonly name: string
    readonly version: string
    readonly sources: readonly string[]
  }[]
}

/** Path of the guest system in an installation. */
export const systemFolderName: string = `guest-system/${process.arch}`
/** Folder of this installation's guest system, which may be missing. */
export const systemFolder: string = fileURLToPath(
  new URL(`${import.meta.url.endsWith('.ts') ? '../..' : '..'}/${systemFolderName}`, import.meta.url)
)

/** Path of busybox in jails, and on a host that has Debian's package. */
export const usualBusyboxPath = '/usr/bin/busybox'
const ownBusyboxPath = join(systemFolder, systemFiles.busybox)
/** The busybox of the guest system, or else that of the host or the jail. */
export const busyboxPath: string = existsSync(ownBusyboxPath) ? ownBusyboxPath : usualBusyboxPath
