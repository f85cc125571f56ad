/**
 * Keeps the machines of an earlier release as they are while their entries in the topology file are unchanged. Releases
 * read the same entry differently, and an upgrade brings new images: either would restart a machine and delete its files.
 */
import { findByName } from '../base/find-by-name.ts'
import { isMachine } from '../spec/drivers.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { ImageHash } from '../spec/image.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import { withUnixLines } from '../spec/line-ends.ts'
import type { EntityFile, SpecEntity, Topology, TopologyEntity } from '../spec/spec.ts'

/** A machine that keeps values which a new machine with the same entry would not get. */
export interface Inherited {
  /** Its entry with these values. */
  readonly entity: TopologyEntity
  /** The values, with the words of the topology file. */
  readonly words: readonly string[]
}

/** Scalars that release 0.1.0 read as numbers, by the core schema of YAML 1.2. */
const yamlNumber = /^(?:[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?|0o[0-7]+|0x[\da-fA-F]+)$/

/**
 * Returns the machines among `former`, which an earlier release defined, that differ from their entries only by the way in
 * which that release read them, or by the content of their images. `images`: this host's images by name.
 */
export function findInherited(
  { entities }: Topology,
  former: readonly SpecEntity[],
  images: ReadonlyMap<string, ImageHash>
): Inherited[] {
  return entities.flatMap((entity) => {
    const running = findByName(former, entity.name)
    if (running === undefined || !isMachine(entity) || !isSameEntry(entity, running)) return []
    const { env, files, run, memoryMiB, image } = running
    const words = [
      ...(image.hash === (images.get(entity.image) ?? null) ? [] : [`image ${image.name}`]),
      ...(memoryMiB === entity.memoryMiB ? [] : ['memory']),
      ...(running.limitsPrograms === entity.limitsPrograms ? [] : ['memory limit']),
      ...Object.keys(env).flatMap((name) => (env[name] === entity.env[name] ? [] : [`${name}=${env[name]}`])),
      ...files.flatMap((file, index) => (isDeepEqual(file, entity.files[index]) ? [] : [file.path])),
      ...(run === (entity.run ?? '') ? [] : ['run'])
    ]
    if (words.length === 0) return []
    const imageHash = image.hash === null ? {} : { imageHash: image.hash }
    const { limitsPrograms: _, ...entry } = entity
    const limit = running.limitsPrograms === undefined ? {} : { limitsPrograms: running.limitsPrograms }
    return [{ entity: { ...entry, env, files, run, memoryMiB, ...limit, ...imageHash }, words }]
  })
}

/** Returns the topology with the values that these machines keep. */
export function withInherited(topology: Topology, inherited: readonly Inherited[]): Topology {
  const kept = new Map(inherited.map(({ entity }) => [entity.name, entity]))
  return { ...topology, entities: topology.entities.map((entity) => kept.get(entity.name) ?? entity) }
}

/** Returns whether release 0.1.0 or 0.2.0 could have read the values of a running machine from this entry. */
function isSameEntry(entry: TopologyEntity, running: SpecEntity): boolean {
  const { env, files, run = '', memoryMiB, written = {} } = entry
  // The memory that was added for the files of the image depends on the image and on the release.
  const hasSameMemory =
    running.memoryMiB >= (written.memoryMiB ?? memoryMiB) && running.memoryMiB <= memoryMiB
  return (
    running.image.name === imageNameOf(entry.image) &&
    hasSameMemory &&
    (running.run === run || running.run === written.run) &&
    Object.keys(running.env).length === Object.keys(env).length &&
    Object.entries(env).every(([name, text]) =>
      [text, asScalar(text)].some((one) => one === running.env[name])
    ) &&
    running.files.length === files.length &&
    files.every((file, index) => {
      const original = written.files?.find(({ path }) => path === file.path) ?? file
      return readingsOf(original).some((reading) => isDeepEqual(reading, running.files[index]))
    })
  )
}

/** Returns the value of a variable in release 0.1.0, which printed the numbers and booleans of YAML again. */
function asScalar(text: string): string {
  if (/^(?:True|TRUE|False|FALSE)$/.test(text)) return text.toLowerCase()
  return yamlNumber.test(text) ? String(Number(text)) : text
}

/** Release 0.1.0 converted no file, and 0.2.0 every text file. */
function readingsOf(file: EntityFile): EntityFile[] {
  return [file, { ...file, data: withUnixLines(file.data) }]
}
