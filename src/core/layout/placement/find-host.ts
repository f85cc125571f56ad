/** Finds the host that a user or a file names. */
import { ViolinError } from '../../base/errors.ts'
import type { HostId } from '../../base/ids.ts'
import { closestMatch } from '../../base/suggest.ts'

export interface NamedHost {
  readonly id: HostId
  readonly name: string
  /** It left the mesh and will not run anything again. */
  readonly left: boolean
}

/**
 * Finds a host by name or id. If several hosts have the name, those that left the mesh do not count; their ids still
 * work. Throws ViolinError `unknown-host` or `ambiguous-name`.
 */
export function findHost<H extends NamedHost>(nameOrId: string, hosts: readonly H[], requester = ''): H {
  const named = hosts.filter((host) => host.name === nameOrId || host.id === nameOrId)
  const present = named.filter(({ id, left }) => !left || id === nameOrId)
  const matches = present.length > 0 ? present : named
  if (matches.length > 1)
    throw new ViolinError(
      'ambiguous-name',
      `${matches.length} hosts are named ${nameOrId}`,
      'use the id instead (`violin hosts --wide`)'
    )
  const match = matches[0]
  if (match === undefined) {
    const knownNames = hosts.map(({ name }) => name).join(', ')
    const suggestion = closestMatch(
      nameOrId,
      hosts.map(({ name }) => name)
    )
    throw new ViolinError(
      'unknown-host',
      `no host named ${nameOrId} in this mesh${requester === '' ? '' : `, which ${requester} requires`}`,
      suggestion === null
        ? `known hosts: ${knownNames}`
        : `did you mean ${suggestion}? known hosts: ${knownNames}`
    )
  }
  return match
}
