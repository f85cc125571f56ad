/** Decides about the changed files of machines without `keep:` that have ended: their *former roots*. */
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { expectedRunner } from '../run/claims.ts'
import { isMachine } from '../spec/drivers.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { Spec } from '../spec/spec.ts'

export interface FormerRoot {
  readonly entity: string
  /** No command has ended the machine. */
  readonly isAutomatic: boolean
}

/** Ends the name of a copy that the slice still writes. */
export const unfinishedSuffix = '.new'
const namePattern = /^_(automatic|requested)-root-([A-Za-z0-9][\w.-]{0,62})-[0-9a-f]{8}(\.new)?$/

/** Returns the name of a copy among the kept files. `id`: eight hexadecimal digits. */
export function formerRootName({ entity, isAutomatic }: FormerRoot, id: string): string {
  return `_${isAutomatic ? 'automatic' : 'requested'}-root-${entity}-${id}`
}

/** Returns null for the name of other files. */
export function parseFormerRoot(name: string): FormerRoot | null {
  const [, cause, entity] = namePattern.exec(name) ?? []
  return entity === undefined ? null : { entity, isAutomatic: cause === 'automatic' }
}

/** Returns the hosts on which a change may have ended a machine without `keep:`. */
export function hostsWithFormerRoots(
  before: Spec,
  after: Spec,
  runs: ReadonlyMap<HostId, RunsRecord>
): HostId[] {
  const changed = before.entities
    .filter((one) => isMachine(one) && one.keptSince === undefined && one.stopped !== true)
    .filter((one) => !isDeepEqual(one, findByName(after.entities, one.name)))
  return [...new Set(changed.flatMap((one) => expectedRunner(runs, one) ?? []))]
}
