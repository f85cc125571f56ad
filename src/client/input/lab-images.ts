/** Gets the container images of labs, and the images that hosts build. */
import type { Service } from '#api/contract.ts'
import type { Topology } from '#core/spec/spec.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { imageNameOf, looksLikeReference, parseReference } from '#core/spec/image-reference.ts'
import { reportLine } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import type { MissingImages } from '#importer/container.ts'
import type { Host } from '../base/host.ts'
import { runDaemonTask } from '../base/program.ts'
import { daemonRemedies } from '../base/systemd.ts'

/** Whether images are pulled that this host does not have. */
export const pullPolicies = ['missing', 'never'] as const
export type PullPolicy = (typeof pullPolicies)[number]

const importRemedy = 'import it: violin image import FILE'

/** Gets images, and returns those that this host cannot have. */
export type GetImages = (images: readonly string[]) => Promise<MissingImages>

/** Returns a function that pulls the missing images: from members, or else from their registries, all at the same time. */
export function pullImages({ service, dir }: Host): GetImages {
  return async (images) => {
    const missing = await missingFrom(service, images)
    if (missing === null)
      return new Map(
        images.map((image) => [image, `no daemon is running here; ${daemonRemedies(dir).start}`])
      )
    const elsewhere = await pullFromMembers(service, missing)
    // Disk images have plain names, and are in no registry.
    const references = elsewhere.filter(looksLikeReference)
    const disks = elsewhere.filter((image) => !looksLikeReference(image))
    const failures =
      references.length === 0 ? {} : await runDaemonTask('pull-lab', dir, { images: references })
    const reasons = new Map<string, string>()
    for (const [image, why] of Object.entries(failures))
      reasons.set(
        image,
        `${why}; ${importRemedy}; or build it: violin image build host --as ${image} --with PACKAGES`
      )
    for (const disk of disks) reasons.set(disk, `no member has it; ${importRemedy}`)
    return reasons
  }
}

/** Returns a function that pulls no images. */
export function findImages(service: Pick<Service, 'images'>): GetImages {
  return async (images) => {
    const missing = (await missingFrom(service, images)) ?? images
    const why = 'this host does not have it; download it: violin image pull'
    return new Map(missing.map((image) => [image, `${why} ${image}`]))
  }
}

export interface ImageSuppliers {
  /** Rejects a topology that cannot run anyway, before an image takes minutes. */
  readonly checkTopology?: ((topology: Topology) => Promise<void>) | undefined
  /** Pulls a container image that this host does not have; absent: the topology is refused. */
  readonly pullImage?: ((image: string) => Promise<void>) | undefined
  /** Gets `router` or `host` if this host does not have it; absent: the topology is refused. */
  readonly buildImage?: ((image: string) => Promise<void>) | undefined
}

/** Gets the images of entities that this host lacks, and returns the names of all its images. Throws ViolinError. */
export async function supplyImages(
  service: Pick<Service, 'images'>,
  entities: readonly { readonly image: string }[],
  { pullImage, buildImage }: ImageSuppliers,
  beforeEach?: () => Promise<void> | undefined
): Promise<ReadonlySet<string>> {
  const rows = await service.images({})
  const images = new Set(rows.flatMap(({ names, bytes }) => (bytes === null ? [] : names)))
  for (const image of new Set(entities.map((entity) => entity.image))) {
    const isBuilt = image === 'router' || image === 'host'
    const get = isBuilt ? buildImage : parseReference(image) === null ? undefined : pullImage
    if (get === undefined || images.has(imageNameOf(image))) continue
    await beforeEach?.()
    await get(image)
    images.add(imageNameOf(image))
  }
  return images
}

/** Gets `router` or `host` from a member, or else builds it. Throws ViolinError. */
export async function getBuiltImage(
  { service, dir }: Host,
  image: string,
  signal?: AbortSignal
): Promise<void> {
  if ((await pullFromMembers(service, [image])).length === 0) return reportLine(`fetched the image ${image}`)
  reportLine(`building the image ${image} from Debian packages; this happens once`)
  await runDaemonTask('build', dir, { image, own: null }, signal).catch((error: unknown) => {
    if (signal?.aborted !== true) throw error
    throw new ViolinError('refused', `the build of the image ${image} was interrupted`, 'repeat the command')
  })
}

/** Returns the images that this host does not have; null: its daemon does not run. */
async function missingFrom(
  service: Pick<Service, 'images'>,
  images: readonly string[]
): Promise<readonly string[] | null> {
  if (images.length === 0) return []
  try {
    const names = new Set((await service.images({})).flatMap((row) => (row.bytes === null ? [] : row.names)))
    return images.filter((image) => !names.has(imageNameOf(image)))
  } catch (error: unknown) {
    if (errorData(error).code === 'not-running') return null
    throw error
  }
}

/** Returns the images that no member has. */
async function pullFromMembers(service: Service, images: readonly string[]): Promise<string[]> {
  using progress = new ProgressLine(`looking for ${images.join(', ')}`)
  const missing = await Promise.all(
    images.map(async (image) => {
      try {
        for await (const row of service.pullImage({ image }))
          if (row.kind === 'step') progress.show(`${image}: ${row.text}`)
        return []
      } catch {
        // Its registry may have it, and otherwise gives the reason.
        return [image]
      }
    })
  )
  return missing.flat()
}
