/** The process of a User-Mode Linux kernel and its command line, with a jail (jail.ts) or without one (without-jail.ts). */
import type { MachineKernel } from '#images/find-kernel.ts'
import type { KernelBoot } from '#images/kernel-command.ts'
import type { HostFolder } from '../stored-files.ts'
import { deviceArguments } from './devices.ts'

export interface ImageFolders {
  /** The image's folder in the store. */
  readonly stored: string
  /** The folder that image-metadata.ts has written. */
  readonly metadata: string
}

export interface KernelOptions {
  readonly kernel: MachineKernel
  readonly initrd: string
  /** Called when the guest's kernel kills programs for lack of memory. */
  readonly onMemoryKill: (programs: number) => void
  /** Null: the initrd is the root. */
  readonly image: ImageFolders | null
  /** Folder of the devices' sockets. */
  readonly sockets: string
  /** The disk for changed files; absent: they are in memory. */
  readonly disk?: string | undefined
  /** The disk for its binds, instead of `disk`. */
  readonly bindStore?: string | undefined
  /** The disks of its volumes. */
  readonly volumes?: readonly string[]
  readonly folders?: readonly HostFolder[]
  readonly memoryMiB: number
}

export interface KernelProcess {
  /** The child of the slice; undefined: it could not be started. */
  readonly pid: number | undefined
  /** Resolves with the reason when all processes of the machine have ended. */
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

export type StartKernel = (options: KernelOptions) => KernelProcess

/** Paths as the kernel's process sees them. */
interface KernelPaths {
  readonly initrd: string
  readonly sockets: string
}

/** Returns whether the guest mounts another root than its initrd. */
export function mountsRoot({ image, disk }: KernelOptions): boolean {
  return image !== null || disk !== undefined
}

export function bootOf(options: KernelOptions, paths: KernelPaths): KernelBoot {
  const { kernel, memoryMiB } = options
  const init = mountsRoot(options) ? ['rdinit=/lib/violin/root'] : []
  return { kernel, memoryMiB, words: [`initrd=${paths.initrd}`, ...init, ...deviceArguments(paths.sockets)] }
}
