/** Nodes of a lab that are virtual machines: they boot a disk image with the driver `qemu`, if this host has it. */
import { maxCpus } from '#core/spec/words.ts'
import type { MissingImages } from './container.ts'
import type { ForeignNode, Notes, ForeignDisk } from './foreign.ts'

/** The place of the manual that shows how to run a system by hand. */
export const vendorGuide = 'docs/guides/import.md#vendor-systems'

/** Returns the node as it boots its disk; without `disk` if that is missing, and a plain entity replaces it. */
export function withDisk(node: ForeignNode, missingImages: MissingImages, notes: Notes): ForeignNode {
  const { disk, ...plain } = node
  if (disk === undefined) return node
  if (missingImages.has(disk.image)) {
    const remedy = `import ${disk.source.slice(0, 200)}: violin image import FILE --as ${disk.image}`
    notes.add(node.place, 'images', `a plain Linux machine replaces the disk image ${disk.image}; ${remedy}`)
    return plain
  }
  for (const text of disk.differences) notes.add(node.place, 'nodes', `${node.name} ${text}`)
  return { ...node, ...disk.parts, memoryMiB: disk.memoryMiB }
}

/** Returns the words of an entity that boots a disk. */
export function diskWords({
  image,
  cpus,
  nic,
  controller,
  isUefi,
  hasSeed
}: ForeignDisk): Record<string, unknown> {
  return {
    driver: 'qemu',
    image,
    ...(cpus > 1 ? { cpus: Math.min(cpus, maxCpus) } : {}),
    ...(nic === 'virtio' ? {} : { nic }),
    ...(controller === 'virtio' ? {} : { disk: controller }),
    ...(isUefi ? { firmware: 'uefi' } : {}),
    ...(hasSeed ? {} : { seed: 'none' })
  }
}
