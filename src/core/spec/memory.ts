/** The memory of machines: its defaults, and when it limits programs. */
import { type DriverName, isNamespace } from './drivers.ts'
import { type ImageRef, tinyImage } from './image.ts'
import type { SpecEntity, TopologyEntity } from './spec.ts'
import { sizeOfFile } from './stored-files.ts'

/** Default memory of a machine, MiB: enough for Debian's UML kernel. */
const defaultMemoryMiB = 64
/** Default memory with another image than `tiny`, MiB: enough for routing daemons. */
const imageMemoryMiB = 96
/** Default memory with the image `host`, MiB. A daemon and a slice need 95 MiB, and files can use half of the rest. */
const hostMemoryMiB = 256
/** Default memory under QEMU, MiB: for the kernel of PCs, and for an image that can be a whole operating system. */
const qemuMemoryMiB = 192
const systemMemoryMiB = 512

/** Returns the memory of a machine whose file does not set it, MiB. Stored records rely on these values. */
export function standardMemory(image: string, driver: DriverName): number {
  if (driver === 'qemu')
    return image === tinyImage.name || image === 'router' ? qemuMemoryMiB : systemMemoryMiB
  if (image === tinyImage.name) return defaultMemoryMiB
  return image === 'host' ? hostMemoryMiB : imageMemoryMiB
}

/** Matches a size such as 128M, 128MB, 128m, 128Mi or 1.5 GiB. */
export const memoryPattern: RegExp = /^([1-9][0-9]{0,5}(?:\.[0-9]{1,3})?|0\.[0-9]{1,3}) ?([MmGg])i?[Bb]?$/

/** Returns the MiB of a size; null: it is none. All units are binary, as in Docker. */
export function parseMemoryMiB(text: string): number | null {
  const [, number, unit] = memoryPattern.exec(text) ?? []
  return Math.ceil(Number(number) * (unit?.toUpperCase() === 'G' ? 1_024 : 1)) || null
}

/** A resolved or unresolved entity. */
type SizedEntity = Pick<SpecEntity, 'driver' | 'memoryMiB' | 'limitsPrograms'> & {
  readonly image: string | ImageRef
}

/** Returns whether the memory of a `netns` entity limits its programs, and not only its files. */
export function limitsPrograms(entity: SizedEntity): boolean {
  const image = typeof entity.image === 'string' ? entity.image : entity.image.name
  return entity.limitsPrograms ?? entity.memoryMiB !== standardMemory(image, entity.driver)
}

/** Returns the field `limitsPrograms` of an entity; undefined if its size implies the value, so that most records lack it. */
export function limitsProgramsField(
  size: Omit<SizedEntity, 'limitsPrograms'>,
  isLimit: boolean
): boolean | undefined {
  return !isNamespace(size) || limitsPrograms(size) === isLimit ? undefined : isLimit
}

/** Returns whether a `uml` entity has the memory that it would have without `memory:`, and without an init. */
export function hasStandardUmlMemory(
  entity: Pick<TopologyEntity, 'driver' | 'image' | 'memoryMiB'>,
  addedMiB: number
): boolean {
  return entity.driver === 'uml' && entity.memoryMiB === standardMemory(entity.image, 'uml') + addedMiB
}

/** Memory for 64 vNICs, MiB. The kernel lends each up to 256 pages for received frames. */
const manyNicsMiB = 96

const standardNics = 16

/**
 * Returns the memory that vNICs add to a machine, MiB. The standard memory has room for `standardNics`. It is
 * one step, because each change of the memory restarts the machine.
 */
export function nicsMemory({
  driver,
  nics
}: {
  readonly driver: DriverName
  readonly nics: readonly unknown[]
}): number {
  return driver === 'uml' && nics.length > standardNics ? manyNicsMiB : 0
}

/** Size of a page. Each file in memory occupies whole ones. */
const pageBytes = 4_096

/**
 * Returns the memory that the files of the topology add to a machine, MiB: files can fill half of it. The standard memory has
 * room for the first MiB, and so for all files that a record can contain.
 */
export function filesMemory({
  files,
  keep
}: Pick<TopologyEntity, 'files'> & { readonly keep?: TopologyEntity['keep'] }): number {
  return keep === undefined ? memoryForSizes(files.map(sizeOfFile)) : 0
}

/** As {@link filesMemory}, for files with these numbers of bytes. */
export function memoryForSizes(sizes: readonly number[]): number {
  const pages = sizes.reduce((sum, size) => sum + Math.ceil(size / pageBytes), 0)
  const filesMiB = Math.ceil((pages * pageBytes) / 2 ** 20)
  return filesMiB <= 1 ? 0 : 2 * filesMiB
}
