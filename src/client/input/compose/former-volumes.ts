/** Release 0.6.0 kept the volumes of a service in its root or in shared folders. They become volumes only at the same path of that service. */
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { parseJson } from '#core/base/json.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'

/** Returns the paths of such folders in a running service. */
export function formerVolumesOf({ env }: TopologyEntity): string[] {
  return Object.keys(Object(parseJson(env['VIOLIN_VOLUMES'] ?? '{}')) as object)
}

/** Throws ViolinError `refused` if a service would start without the files of such a folder. */
export function assertFormerVolumesStay(running: Topology | null, next: Topology): void {
  for (const former of running?.entities ?? []) {
    const { volumes = [], container } = findByName(next.entities, former.name) ?? {}
    // A mirrored volume does not begin with the files of the root. With `snapshot:`, they stay folders of the root.
    const plain = volumes.filter(({ mirror }) => mirror === undefined)
    const paths = [...plain.map(({ path }) => path), ...(container?.volumes ?? [])]
    const lost = formerVolumesOf(former).find((path) => !paths.includes(path))
    if (lost !== undefined)
      throw new ViolinError(
        'refused',
        `${former.name} would lose the files that it keeps in ${lost}, because that folder is no volume yet`,
        'first run `violin up --update` with its former name and path, and with an empty folder if it is a bind'
      )
  }
}
