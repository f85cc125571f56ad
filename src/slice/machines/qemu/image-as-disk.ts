/** Presents an image and the modules of the kernel to QEMU as one disk. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { hasLayers } from '#images/layers/stored.ts'
import { tinyNames } from '#images/layout.ts'
import { pcFiles } from '#process/guest-system.ts'
import { imageFolder, type MachineSetup } from '../contract.ts'
import { type ErofsDisk, erofsDisk } from '../virtual/erofs/disk.ts'
import { imageTree } from '../virtual/image-tree.ts'
import { WeakCache } from '../virtual/weak-cache.ts'
import { hostTree } from './host-tree.ts'

const disks = new WeakCache<ErofsDisk>()

/**
 * Returns the disk of a machine. `savedLayout` is that of the disk which its saved memory has mounted; null: it boots. Throws
 * ViolinError `image-missing`.
 */
export function imageAsDisk(
  setup: Pick<MachineSetup, 'entity' | 'images'>,
  savedLayout: string | null
): ErofsDisk {
  const image = imageFolder(setup)
  const modules = join(setup.images, 'tiny', tinyNames.current, pcFiles.modules)
  // An upgrade replaces the modules while the slice runs.
  const { ino, ctimeMs } = statSync(modules)
  const key = `${image} ${modules} ${ino} ${ctimeMs}`
  const plainDisk = (folders: Readonly<Record<string, string>>): ErofsDisk =>
    disks.get(`plain ${key}`, () => erofsDisk(hostTree(folders), { isPlain: true }))
  if (image === null) return plainDisk({ modules })
  const disk = disks.get(key, () => {
    const root = hostTree({ modules })
    root.children.set('image', imageTree(image))
    return erofsDisk(root)
  })
  if (savedLayout === null || savedLayout === disk.layout || hasLayers(image)) return disk
  // Release 0.6.0 presented the image's folder as it is stored.
  return plainDisk({ image, modules })
}
