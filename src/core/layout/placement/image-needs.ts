/** Decides whether a host can run an image, by the architecture and the formats that its record announces. */
import { ViolinError } from '../../base/errors.ts'
import { type Announcements, announces, oldestPeer } from '../../spec/capabilities.ts'
import type { EntitySize } from '../limits.ts'
import { type DriverName, driverTraits } from '../../spec/drivers.ts'
import { diskImageFormat, type ImageFormat, layeredFormat, tinyImage } from '../../spec/image.ts'

/** The properties of an image that limit its hosts. */
export interface ImageNeeds {
  /** Such as `amd64`; null: unknown. */
  readonly architecture: string | null
  readonly format: ImageFormat
}

/** The images that a host can run. */
export interface ImageSupport {
  /** Null: its record names none. */
  readonly architecture: string | null
  readonly hasLayers: boolean
}

const architecturePrefix = 'architecture-'

export function announceArchitecture(architecture: string): Announcements[number] {
  return { name: `${architecturePrefix}${architecture}`, versions: [1] }
}

export function imageSupportOf(host: { readonly protocols: Announcements }): ImageSupport {
  const named = host.protocols.find(({ name }) => name.startsWith(architecturePrefix))
  return {
    architecture: named?.name.slice(architecturePrefix.length) ?? null,
    hasLayers: announces(host, 'image', layeredFormat)
  }
}

/** Throws ViolinError `refused` if an entity has a disk image, and a driver that cannot boot one. */
export function assertDriverBoots(
  entity: { readonly name: string; readonly driver: DriverName },
  image: string,
  format: ImageFormat | undefined
): void {
  if (format !== diskImageFormat || driverTraits[entity.driver].bootsDiskImages) return
  throw new ViolinError(
    'refused',
    `${entity.name} has the disk image ${image}, which the driver ${entity.driver} cannot boot`,
    `give ${entity.name} \`driver: qemu\``
  )
}

/** Returns why a host cannot run an image, as the end of a sentence that begins with the host's name; null: it can. */
export function imageObjection(needs: ImageNeeds | undefined, host: ImageSupport | undefined): string | null {
  if (needs === undefined || host === undefined) return null
  if (needs.architecture !== null && host.architecture !== null && needs.architecture !== host.architecture)
    return `is ${host.architecture}, but the image is for ${needs.architecture}`
  return lacksLayers(needs, host)
    ? `runs release ${oldestPeer}, which cannot run newly imported images`
    : null
}

function lacksLayers(needs: ImageNeeds, host: ImageSupport | undefined): boolean {
  return needs.format === layeredFormat && host?.hasLayers === false
}

/** As {@link imageObjection}, for the kernel with which QEMU boots images that have none. Only amd64 hosts have it. */
export function qemuObjection(
  { driver, image, needs }: EntitySize & { readonly needs?: ImageNeeds | undefined },
  host: ImageSupport | undefined
): string | null {
  const architecture = host?.architecture ?? 'amd64'
  const isTiny = (typeof image === 'string' ? image : image.name) === tinyImage.name
  const isTree = isTiny || (needs !== undefined && needs.format !== diskImageFormat)
  return driver === 'qemu' && isTree && architecture !== 'amd64'
    ? `is ${architecture}, where QEMU boots only disk images`
    : null
}

/** Returns the remedy if none of these hosts can run an image, and otherwise null. */
export function imageRemedy(
  needs: ImageNeeds | undefined,
  hosts: readonly (ImageSupport | undefined)[]
): string | null {
  const [unfit] = hosts
  if (needs === undefined || unfit === undefined) return null
  if (hosts.some((host) => imageObjection(needs, host) === null)) return null
  if (hosts.some((host) => lacksLayers(needs, host))) return 'upgrade VIOLIN there (docs/guides/upgrade.md)'
  return `use a host that is ${needs.architecture}, or run \`violin up FILE\` on one that is ${unfit.architecture}`
}
