/** Finds what the hosts and keys of a former owner leave behind in a VIOLIN. */
import type { HostId, PublicKey } from '../../base/ids.ts'
import { isDevice, withoutEntity, withoutOffer } from '../../layout/doors.ts'
import { offeredRoutes, withOfferedRoutes } from '../../layout/networks.ts'
import type { Spec } from '../../spec/spec.ts'
import { announcedOwners } from '../format/bodies.ts'
import type { Grant } from '../format/sharing-body.ts'
import type { MeshView, ViolinView } from '../view.ts'
import { grantedRole } from './access.ts'
import { keepsAlive } from './consent.ts'
import { grantsOf, resolveRoles, type Roles } from './grants.ts'
import { entityPart, offerPart } from './parts.ts'
import { may } from './rights.ts'

export const leftoverKinds = ['violin', 'role', 'device', 'offer', 'route'] as const

export interface Leftover {
  readonly kind: (typeof leftoverKinds)[number]
  /** The name of the VIOLIN, role, device or offered vLAN, or the subnet of the route. */
  readonly name: string
  /** The remaining owners of the VIOLIN, the host with the role or the offer, or the router. */
  readonly hosts: readonly HostId[]
}

/** Hosts that lose their rights, and the keys that end with them. */
export interface Leaving {
  readonly hosts: readonly HostId[]
  readonly keys: readonly PublicKey[]
}

type Mesh = Pick<MeshView, 'members' | 'revoked'>

/**
 * Returns the hosts whose right to change a VIOLIN ends with some hosts and keys: also those with a copy of such a key,
 * and those whose role came from such a host. The roles that the creator gave do not count, because all others rest on
 * them. The result is the same after the revocation, so a command can be repeated.
 */
export function endedOwners(violin: ViolinView, mesh: Mesh, { hosts, keys }: Leaving): HostId[] {
  const { founding, sharing } = violin
  if (sharing === null) return []
  const others = new Map([...mesh.revoked].filter(([key]) => !keys.includes(key)))
  const retired = new Set([...sharing.retired].filter((key) => !keys.includes(key)))
  const kept = grantsOf(sharing.roles).filter(({ by }) => founding.owners.includes(by) || !keys.includes(by))
  const mayChange = (host: HostId, roles: Roles, revoked: Mesh['revoked']): boolean => {
    const body = mesh.members.get(host)?.body
    const actor = { host, keys: body === undefined ? [] : announcedOwners(body).map(({ key }) => key) }
    const state = { founding, sharing: { ...sharing, roles, retired } }
    return may(state, { members: mesh.members, revoked }, actor, 'owner')
  }
  const rolesAfter = resolveRoles(founding.owners, kept)
  const revokedAfter = new Map([...others, ...keys.map((key) => [key, false] as const)])
  const involved = new Set([
    sharing.creator.host,
    ...sharing.history.seen.keys(),
    ...sharing.roles.grants.keys()
  ])
  return [...involved].filter(
    (host) =>
      hosts.includes(host) ||
      (host === sharing.creator.host && keys.includes(violin.owner)) ||
      (mayChange(host, sharing.roles, others) && !mayChange(host, rolesAfter, revokedAfter))
  )
}

export function leftoversOf(violin: ViolinView, mesh: Mesh, leaving: Leaving): Leftover[] {
  const ended = endedOwners(violin, mesh, leaving)
  const isCreator = leaving.keys.includes(violin.owner)
  const stays = (host: HostId): boolean =>
    ![...leaving.hosts, ...ended].includes(host) &&
    (grantedRole(violin, host) === null ? !isCreator : keepsAlive(violin, host, leaving.keys))
  const owners = violin.ownerHosts.filter(stays)
  if (violin.spec === null || owners.length === 0) return []
  return [
    ...(isCreator ? [{ kind: 'violin', name: violin.name, hosts: owners } as const] : []),
    ...grantsBy(violin, leaving.keys).flatMap(({ to, role }): Leftover[] =>
      role === null || grantedRole(violin, to) === null ? [] : [{ kind: 'role', name: role, hosts: [to] }]
    ),
    ...leftParts(violin, ended)
  ]
}

/** Returns the grants of some keys on which the current roles rest. */
export function grantsBy({ sharing }: ViolinView, keys: readonly PublicKey[]): Grant[] {
  if (sharing === null) return []
  const answers = new Set(Array.from(sharing.roles.answered.values(), ([, answer]) => answer))
  return grantsOf(sharing.roles).filter((grant) => keys.includes(grant.by) && !answers.has(grant))
}

/** Returns the devices, offers and routes of a shared VIOLIN whose last change came from one of some hosts. */
export function leftParts({ spec, sharing }: ViolinView, hosts: readonly HostId[]): Leftover[] {
  if (spec === null || sharing === null) return []
  const isTheirs = (part: string): boolean =>
    hosts.includes(sharing.history.stamps.get(part)?.host ?? sharing.creator.host)
  const ofEntities = spec.entities
    .filter(({ name }) => isTheirs(entityPart(name)))
    .flatMap((entity): Leftover[] =>
      isDevice(entity)
        ? [{ kind: 'device', name: entity.name, hosts: [] }]
        : offeredRoutes(entity).map((name) => ({ kind: 'route', name, hosts: entity.hosts }))
    )
  const offers = (spec.offers ?? []).filter((offer) => isTheirs(offerPart(offer)))
  return [...ofEntities, ...offers.map(({ lan, to }) => ({ kind: 'offer', name: lan, hosts: [to] }) as const)]
}

/** Returns a spec without a result of {@link leftParts}. */
export function withoutLeftover(spec: Spec, { kind, name, hosts: [host] }: Leftover): Spec {
  if (kind === 'device') return withoutEntity(spec, name)
  if (kind === 'offer') return withoutOffer(spec, { lan: name, to: host as HostId })
  const entities = spec.entities.map((entity) => {
    const routes = entity.hosts[0] === host ? offeredRoutes(entity) : []
    return routes.includes(name)
      ? withOfferedRoutes(
          entity,
          routes.filter((one) => one !== name)
        )
      : entity
  })
  return { ...spec, entities }
}

export function describeLeftover({ kind, name, hosts }: Leftover, nameOf: (host: HostId) => string): string {
  const names = hosts.map(nameOf).join(' and ')
  const texts: Record<Leftover['kind'], string> = {
    violin: `the VIOLIN itself, which continues with ${names}`,
    role: `the role ${name} of ${names}`,
    device: `the device ${name}`,
    offer: `the offer of ${name} to ${names}`,
    route: `the route to ${name} through ${names}`
  }
  return texts[kind]
}
