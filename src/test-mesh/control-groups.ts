/**
 * Finds the control groups of hosts by the identity in the folder of each host, because the groups can remain
 * when all processes have ended.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { linksFromWire } from '#core/admission/link.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { maxChainBytes } from '#core/admission/chain.ts'
import { decodeCbor, MalformedDataError } from '#core/base/cbor.ts'
import type { HostId } from '#core/base/ids.ts'
import { groupsOfHost } from '#process/confinement/host-groups.ts'
import type { HostPlan } from './plan.ts'

/** Returns the folders of the groups that the daemon of a host created. */
export function controlGroupsOf({ folder }: Pick<HostPlan, 'folder'>): readonly string[] {
  const host = readHostId(folder)
  return host === null ? [] : groupsOfHost(host)
}

/** Returns the id of the host whose folder this is; null: it has no identity. */
function readHostId(folder: string): HostId | null {
  try {
    const links = linksFromWire(decodeCbor(readFileSync(join(folder, 'identity/membership')), maxChainBytes))
    // The last link of a membership is that of the host itself.
    const own = links.at(-1)
    return own === undefined ? null : hostIdOf(own.subject)
  } catch (error: unknown) {
    if (error instanceof MalformedDataError || (error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}
