/**
 * Decides which owners can use an image on a host. Knowing its hash is not enough, because the contents may be private.
 */
import type { HostId, PublicKey } from '../base/ids.ts'
import type { ViolinView } from '../records/view.ts'
import type { ImageHash } from '../spec/image.ts'
import { fileSetsOf } from '../spec/stored-files.ts'

type Use = Pick<ViolinView, 'spec' | 'holders' | 'owner'> & Partial<Pick<ViolinView, 'id' | 'sharing'>>

/**
 * Returns the owner as which a VIOLIN uses images. A shared VIOLIN is an owner of its own, with its id as the key.
 * Otherwise its other owners could use every image of its creator.
 */
export function imageOwnerOf({ id, owner, sharing = null }: Use): PublicKey {
  return sharing === null ? owner : (id as string as PublicKey)
}

/** What a host knows of one of its images. */
export interface ImageOrigin {
  /** Its operator made it public. */
  readonly isPublic: boolean
  /** Its operator built or pulled it. */
  readonly isOwn: boolean
  /** The owners whose VIOLINs can use it here. */
  readonly owners: ReadonlySet<PublicKey>
}

/**
 * Returns whether the VIOLINs of an owner can use an image that is on this host. An image that no other owner uses was
 * fetched for this owner, from hosts that apply the same rule. If this returns false, a host of the owner must show
 * that it has the image.
 */
export function canUseImage(
  owner: PublicKey,
  image: ImageHash,
  violins: Iterable<Use>,
  origin: ImageOrigin
): boolean {
  if (origin.isPublic || origin.owners.has(owner)) return true
  if (origin.isOwn || origin.owners.size > 0) return false
  for (const violin of violins) if (imageOwnerOf(violin) !== owner && usesImage(violin, image)) return false
  return true
}

/** Returns whether a member can fetch an image: the image is public, or the member holds a VIOLIN that can use it. */
export function canFetchImage(
  member: HostId,
  image: ImageHash,
  violins: readonly Use[],
  origin: ImageOrigin
): boolean {
  return (
    origin.isPublic ||
    violins.some(
      (violin) =>
        violin.holders.has(member) &&
        usesImage(violin, image) &&
        canUseImage(imageOwnerOf(violin), image, violins, origin)
    )
  )
}

/** Returns whether an entity of a VIOLIN starts from an image, or has its files in it. */
export function usesImage({ spec }: Pick<Use, 'spec'>, image: ImageHash): boolean {
  return (
    spec?.entities.some((entity) => entity.image.hash === image || entity.fileSets?.includes(image)) === true
  )
}

/** Returns the file sets that a host keeps for a VIOLIN. In a shared one, the entities of any record may win a later merge. */
export function fileSetsInUse({ spec, sharing = null }: Use): ImageHash[] {
  const specs = spec === null ? [] : [spec, ...(sharing?.records ?? []).map(({ body }) => body.spec)]
  return specs.flatMap((one) => [...fileSetsOf(one)])
}

/** Returns the file sets that a host needs: those of the entities that it may run, or all if it can change the VIOLIN. */
export function fileSetsNeededOn(
  host: HostId,
  { spec, ownerHosts }: Pick<ViolinView, 'spec' | 'ownerHosts'>
): Set<ImageHash> {
  const entities = spec?.entities.filter(({ hosts }) => ownerHosts.includes(host) || hosts.includes(host))
  return fileSetsOf({ entities: entities ?? [] })
}
