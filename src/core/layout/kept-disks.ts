/** Binds a machine with `keep:` to its disk image, because its overlay has only the blocks that differ from that image. */
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import { driverTraits } from '../spec/drivers.ts'
import { diskImageFormat, type ImageFormat, type ImageHash } from '../spec/image.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '../spec/spec.ts'

/** The formats of the images on this host, by name and by hash. */
type Formats = ReadonlyMap<string, { readonly format: ImageFormat }>

/** Returns the images below the kept files of `qemu` machines. */
export function keptQemuImages(spec: Spec | null): readonly ImageHash[] {
  return (spec?.entities ?? []).filter(mayKeepDisk).flatMap(({ image }) => image.hash ?? [])
}

/**
 * Returns a topology whose kept disks stay on their images, even if the names stand for others now. Throws ViolinError
 * `topology-invalid` if it names another image for such a machine, or a disk image for kept files.
 */
export function withKeptDisks(topology: Topology, former: Spec | null, formats: Formats): Topology {
  const bind = (entity: TopologyEntity): TopologyEntity => {
    const running = findByName(former?.entities ?? [], entity.name)
    if (
      entity.keep === undefined ||
      (entity.keep === 'until-change' && running?.keptUntilChange === true) ||
      !driverTraits[entity.driver].bootsDiskImages ||
      running === undefined ||
      !mayKeepDisk(running)
    )
      return entity
    const { name, hash } = running.image
    // An image that this host lacks may be a disk.
    const wasDisk = hash !== null && (formats.get(hash)?.format ?? diskImageFormat) === diskImageFormat
    if (wasDisk && name === imageNameOf(entity.image)) return { ...entity, imageHash: hash }
    if (!wasDisk && formats.get(entity.image)?.format !== diskImageFormat) return entity
    throw new ViolinError(
      'topology-invalid',
      `the files that ${entity.name} keeps need ${wasDisk ? `\`image: ${name}\`` : 'an image that is no disk'}`,
      'leave its image as it is, or run `violin up FILE` once with `keep: false`, which moves them to the trash'
    )
  }
  return { ...topology, entities: topology.entities.map(bind) }
}

function mayKeepDisk({ driver, keptSince }: SpecEntity): boolean {
  return driverTraits[driver].bootsDiskImages && keptSince !== undefined
}
