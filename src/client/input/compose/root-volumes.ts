/** A folder of a service becomes a volume only at the same path of that service. */
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { formerVolumesOf } from '#core/records/format/volume-variable.ts'
import type { Topology } from '#core/spec/spec.ts'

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
