/** Finds the host that a user or a file names. */
import { ViolinError } from '../../base/errors.ts'
import type { HostId } from '../../base/ids.ts'
import { closestMatch, nearestNames } from '../../base/suggest.ts'
import type { Topology } from '../../spec/spec.ts'

export interface NamedHost {
  readonly id: HostId
  readonly name: string
  /** It left the mesh and will not run anything again. */
  readonly left: boolean
}

/** No host with a record has the name. A host that has joined gets its record when its daemon starts. */
export class UnknownHostError extends ViolinError {
  readonly nameOrId: string

  constructor(nameOrId: string, message: string, remedy: string) {
    super('unknown-host', message, remedy)
    this.nameOrId = nameOrId
  }
}

export function notStartedError(host: string): ViolinError {
  return new ViolinError(
    'unknown-host',
    `${host} has joined the mesh, but its daemon has not started`,
    `run on ${host}: violin daemon --detach`
  )
}

/** Returns the names and ids in the `on:` and `vswitch:` of a topology. */
export function hostsNamedIn({ entities, lans }: Topology): string[] {
  return [...new Set([...entities.flatMap(({ on }) => on ?? []), ...lans.flatMap(({ vswitch }) => vswitch)])]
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
    const knownNames = nearestNames(nameOrId, hosts)
    const suggestion = closestMatch(
      nameOrId,
      hosts.map(({ name }) => name)
    )
    throw new UnknownHostError(
      nameOrId,
      `no host named ${nameOrId} in this mesh${requester === '' ? '' : `, which ${requester} requires`}`,
      suggestion === null
        ? `known hosts: ${knownNames}`
        : `did you mean ${suggestion}? known hosts: ${knownNames}`
    )
  }
  return match
}
