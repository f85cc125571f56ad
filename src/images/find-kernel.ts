/** Finds the kernel that machines start. Apart from the builds (tiny.ts, kernel.ts), so that slices need not load them. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isImageHash, kernelImageName } from '#core/spec/image.ts'
import { systemFiles } from '#process/guest-system.ts'
import { tinyNames } from './layout.ts'
import { type KernelFiles, kernelFilesIn } from './system.ts'

/** Name of the kernel's program in its image. */
export const kernelProgram: string = systemFiles.kernel

export interface MachineKernel extends KernelFiles {
  /** Library that is loaded into the kernel's process (uml-preload.c). */
  readonly preload: string
  /** Whether the host's operator chose it: `violin kernel build`, `violin image pull kernel`. */
  readonly isChosen: boolean
}

/** Returns the path of the kernel that a host built or pulled into its folder of images; null: the host has none. */
export function findKernel(images: string): string | null {
  const name = join(images, 'names', kernelImageName)
  const hash = existsSync(name) ? readFileSync(name, 'utf8').trim() : ''
  const program = join(images, hash, 'root', kernelProgram)
  return isImageHash(hash) && existsSync(program) ? program : null
}

/** Returns the files of Debian's kernel in the image `tiny`. */
export function standardKernel(images: string): MachineKernel {
  const tiny = join(images, 'tiny', tinyNames.current)
  return { ...kernelFilesIn(tiny), preload: join(tiny, tinyNames.preload), isChosen: false }
}

/** Returns the files of the kernel that a host built or pulled, or else of that in the image `tiny`. */
export function machineKernel(images: string): MachineKernel {
  const standard = standardKernel(images)
  const kernel = findKernel(images)
  if (kernel === null) return standard
  // The image has the C library of the host that built it, unless that ran release 0.2.0.
  const own = kernelFilesIn(join(kernel, '..'))
  const { loader, libc } = existsSync(own.libc) ? own : standard
  return { ...standard, kernel, loader, libc, isChosen: true }
}

/** Whether a kernel has EROFS, by its path, which contains the hash of its image. */
const hasErofs = new Map<string, boolean>()

/** Returns whether a kernel can mount images. Release 0.6.0 built kernels without EROFS. */
export function mountsImages({ kernel, isChosen }: MachineKernel): boolean {
  // The text is the name of the file system's cache of inodes.
  return !isChosen || hasErofs.getOrInsertComputed(kernel, () => readFileSync(kernel).includes('erofs_inode'))
}
