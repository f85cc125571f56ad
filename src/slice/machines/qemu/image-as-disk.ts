/** Presents a tree of files to QEMU. */
import { dirname, join } from 'node:path'
import { tinyNames } from '#images/layout.ts'
import { pcFiles } from '#process/guest-system.ts'
import { imageFolder, type MachineSetup } from '../contract.ts'
import { type FolderDisk, folderDisk } from './erofs.ts'

/** Returns the disk with the image and the modules of the kernel. Throws ViolinError `image-missing`. */
export function imageAsDisk(setup: Pick<MachineSetup, 'entity' | 'images'>): Promise<FolderDisk> {
  const root = imageFolder(setup)
  const modules = join(setup.images, 'tiny', tinyNames.current, pcFiles.modules)
  return folderDisk({ ...(root === null ? {} : { image: dirname(root) }), modules })
}
