/** Reads `keep:`, and the map form of `volumes:`. The list form is a word of core/spec/words.ts. */
import * as z from 'zod'
import { isObject } from '#core/base/json.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import { parseTmpfs } from '#core/spec/tmpfs.ts'
import { isVolumeName, maxVolumeName, type VolumeMount } from '#core/spec/volumes.ts'
import { containerWords, isMountPoint, type Keep, maxVolumes, mountPointRemedy } from '#core/spec/words.ts'
import { asBoolean } from './scalars.ts'
import { wordSchemas } from './words.ts'
import type { Path, Source } from './yaml/source.ts'
import { type Bind, isBindFolder } from '#core/spec/binds.ts'

const volumeName = z
  .string()
  .refine(
    (name) => name === '' || isVolumeName(name) || isBindFolder(name),
    `is not a name of a volume: use up to ${maxVolumeName} letters, digits, \`_\`, \`.\` and \`-\``
  )
const mirroredVolume = z.strictObject({
  name: z.string().refine(isVolumeName, 'is not a name of a volume'),
  mirror: z.string().refine(isBindFolder, 'is not an absolute path')
})
const volumeMap = z
  .record(z.string(), z.union([volumeName.nullable(), mirroredVolume]))
  .refine((all) => Object.keys(all).length <= maxVolumes, `has more than ${maxVolumes} entries`)
const folderList = (wordSchemas(containerWords)['volumes'] as z.ZodExactOptional<z.ZodUnion>).unwrap()

export const storageSchemas: { readonly keep: z.ZodType<false | Keep>; readonly volumes: z.ZodType } = {
  keep: z
    .preprocess(asBoolean, z.literal([true, false, 'until-change']))
    .exactOptional()
    .meta({
      description:
        'Stores its changed files on the disk of its host, so that they survive restarts and reboots. `until-change`: a change of the machine discards them'
    }),
  volumes: z
    .union([...folderList.options, volumeMap])
    .exactOptional()
    .meta({
      description:
        'Path inside the machine → name of a volume, or "" for an anonymous one. An absolute path, or `name:` with `mirror:`, stands for a bind of a lab or a Compose file. A list of paths only creates folders'
    })
}

interface FileSettings {
  readonly keep?: false | Keep
  readonly volumes?: unknown
}

export function hasVolumeMap({ volumes }: FileSettings): boolean {
  return isObject(volumes)
}

/** A machine with volumes cannot fail over, so its root is on the disk, too. */
export function keepOf(settings: FileSettings): Keep | undefined {
  const { keep = hasVolumeMap(settings) && 'until-change' } = settings
  return keep === false ? undefined : keep
}

/** Throws ViolinError `topology-invalid`. */
export function readMounts(
  source: Source,
  path: Path,
  settings: FileSettings,
  { shared = [], container }: Pick<TopologyEntity, 'shared' | 'container'>
): { readonly [Field in 'keep' | 'volumes' | 'binds']: TopologyEntity[Field] } {
  const entries = hasVolumeMap(settings)
    ? Object.entries(settings.volumes as Record<string, string | null | z.infer<typeof mirroredVolume>>)
    : []
  const others = [...shared, ...(container?.tmpfs ?? []).map(parseTmpfs)]
  const volumes: VolumeMount[] = []
  const binds: Bind[] = []
  for (const [inside, name] of entries) {
    const at = [...path, 'volumes', inside]
    if (!isMountPoint(inside))
      throw source.errorAt(at, `nothing can be mounted at ${JSON.stringify(inside)}`, mountPointRemedy, 'key')
    if (others.some((other) => other.path === inside))
      throw source.errorAt(at, `${inside} also has a shared folder or a tmpfs`, 'remove one of them', 'key')
    if (typeof name === 'object' && name !== null) volumes.push({ path: inside, ...name })
    else if (name?.startsWith('/') === true) binds.push({ path: inside, folder: name })
    else volumes.push(name ? { path: inside, name } : { path: inside })
  }
  if (volumes.length > 0 && settings.keep === false)
    throw source.errorAt([...path, 'keep'], 'a machine with volumes needs `keep:`', 'omit `keep: false`')
  return {
    keep: keepOf(settings),
    volumes: volumes.length === 0 ? undefined : volumes,
    binds: binds.length === 0 ? undefined : binds
  }
}
