/** Decodes the named volumes of a Compose service in a record of release 0.6.0, which lists them in a variable. */
import { parseJson } from '../../base/json.ts'
import type { TopologyEntity } from '../../spec/spec.ts'

/** Returns the paths of the named volumes that are only folders of a machine's root, or shared folders. */
export function formerVolumesOf({ env }: Pick<TopologyEntity, 'env'>): string[] {
  return Object.keys(Object(parseJson(env['VIOLIN_VOLUMES'] ?? '{}')) as object)
}
