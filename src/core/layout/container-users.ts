/** Gives `netns` machines users if they run programs that expect them: those of the user's image or the host, or with `user:`. */
import { findByName } from '../base/find-by-name.ts'
import { listFirst } from '../base/list-first.ts'
import { isNamespace } from '../spec/drivers.ts'
import { isBuiltInImage } from '../spec/image.ts'
import { imageNameOf } from '../spec/image-reference.ts'
import { namesProgram } from '../spec/programs.ts'
import type { Spec, Topology, TopologyEntity } from '../spec/spec.ts'
import type { Programs } from './inits.ts'
import type { PlacementHost } from './placement/placement.ts'

/** Number of machines that the warning names. */
const maxNames = 3

/**
 * Returns a topology in which these machines have `users:`, unless the file decides. A machine that exists stays as it is,
 * because a change restarts it. A new one gets users only if that excludes none of its hosts.
 */
export function withContainerUsers(
  topology: Topology,
  programs: Programs,
  hosts: readonly PlacementHost[],
  former: Spec | null
): Topology {
  const lacking = hosts.filter(
    (host) => host.available && host.drivers.includes('netns') && host.hasSubordinateIds !== true
  )
  const getsUsers = ({ name, image, usr, on }: TopologyEntity): boolean => {
    const running = findByName(former?.entities ?? [], name)
    if (running?.users === true) return true
    if (
      running !== undefined &&
      isNamespace(running) &&
      running.image.name === imageNameOf(image) &&
      running.usr === usr
    )
      return false
    return lacking.every((host) => on !== undefined && host.name !== on && host.id !== on)
  }
  const entities = topology.entities.map((entity) =>
    isUndecided(entity) &&
    (needsUsers(entity, programs) || !isBuiltInImage(entity.image)) &&
    getsUsers(entity)
      ? { ...entity, users: true as const }
      : entity
  )
  return { ...topology, entities }
}

/** Returns a warning for the new machines that could not get users. Most services of a built image work without them. */
export function rootOnlyWarnings(
  { entities }: Topology,
  programs: Programs,
  spec: Spec,
  former: Spec | null
): string[] {
  const names = entities
    .filter((entity) => isUndecided(entity) && needsUsers(entity, programs))
    .map(({ name }) => name)
    .filter((name) => !findByName(spec.entities, name)?.users && !findByName(former?.entities ?? [], name))
  const text =
    'servers that change their user can fail, because a host has no ids for `users:`; use `--driver uml`, or run `violin doctor --all` on that host'
  return names.length === 0 ? [] : [`${listFirst(names, maxNames)}: ${text}`]
}

function isUndecided(entity: TopologyEntity): boolean {
  return isNamespace(entity) && entity.users === undefined && entity.hasOnlyRoot === undefined
}

function needsUsers({ name, usr, container }: TopologyEntity, programs: Programs): boolean {
  const isContainer = (programs.get(name) ?? 'no container') !== 'no container'
  return isContainer || usr === 'host' || (namesProgram(container) && container?.user !== undefined)
}
