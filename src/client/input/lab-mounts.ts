/** Asks the daemon which bound folders of a lab its `netns` machines can mount. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { labSourcesOf } from '#core/files/lab-paths.ts'
import { permissionOf } from '#core/files/lab-binds.ts'
import { isBindFolder } from '#core/spec/binds.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { compareVersions } from '#core/spec/releases.ts'
import type { MissingImages } from '#importer/container.ts'
import type { ForeignLab, Notes } from '#importer/foreign.ts'
import { boundSourcesOf, chooseSources, type LabMounts } from '#importer/formats/lab-mounts.ts'
import { LocalFolder } from '../lab-folder/local-folder.ts'
import { RunningLab } from '../lab-folder/running-lab.ts'

export interface MountedLab {
  readonly lab: ForeignLab
  /** The name of its VIOLIN. */
  readonly name: string
  /** The real path of its folder. */
  readonly folder: string
  readonly missingImages: MissingImages
}

/**
 * A mount pins its machine, so a lab gets mounts only if it runs on this host anyway, or has some already. Returns undefined
 * if it gets none. `isLocal`: the user has chosen this host. Throws ViolinError.
 */
export async function chooseMounts(
  service: Service,
  { lab, name, folder, missingImages }: MountedLab,
  isLocal: boolean,
  notes: Notes
): Promise<LabMounts | undefined> {
  const bound = boundSourcesOf(lab)
  if (bound.length === 0) return undefined
  const [hosts, { entities, hasMounts }] = await Promise.all([
    service.hosts({}),
    RunningLab.open(service, name)
  ])
  const self = hosts.find((host) => host.self)
  const isAlone = hosts.every((host) => host.self || host.state === 'left')
  if (self === undefined || !(isLocal || isAlone || hasMounts)) return undefined
  // After an upgrade, the daemon keeps its release until it restarts.
  if (self.version !== null && compareVersions(self.version, oldestPeer) <= 0) return undefined
  const folders = bound.map((source) => join(folder, source)).filter(isBindFolder)
  const { problems, isTemporary } = await service.checkBinds({ folders })
  if (isTemporary) return undefined
  // A mount would restart the machines, and hide what their mirror omits.
  const mirrored = labSourcesOf(entities)
  const hasOlderSlices = entities.length > 0 && (await service.show({ name })).olderSlices !== undefined
  const problemOf = (source: string): string | null => {
    const forms = [false, true].map((isReadOnly) => permissionOf({ source, isReadOnly }))
    if (hasOlderSlices || forms.some((form) => mirrored.includes(form)))
      return `${name} was started with a mirror, which stays until \`violin down\``
    const index = folders.indexOf(join(folder, source))
    return index < 0 ? 'its path is not valid' : (problems[index] ?? null)
  }
  const mounted = entities.flatMap(({ binds = [] }) => binds.map((bind) => bind.folder))
  const isMounted = (source: string): boolean => mounted.includes(join(folder, source))
  const sources = chooseSources(lab, missingImages, { problemOf, isMounted }, notes)
  return sources.size === 0 ? undefined : { host: self.id, folder, sources }
}

/** Kathará creates its folder `shared`. Under sudo, that folder gets the owner of the lab. Throws ViolinError. */
export function createMounted({ folder, sources }: LabMounts): void {
  for (const source of sources)
    try {
      // A machine may have closed an existing folder to its user.
      if (!existsSync(join(folder, source))) new LocalFolder(folder, source).create()
    } catch (error: unknown) {
      const what = `${join(folder, source)} cannot be created: ${reasonOf(error)}`
      throw new ViolinError('refused', what, 'create that folder', { cause: error })
    }
}
