/** Determines the routing protocol of an entity, and its neighbours on each vLAN. Pure. */
import { findByName, indexOfName } from '../base/find-by-name.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import { addressOf } from '../layout/addresses.ts'
import type { Spec, SpecEntity, SpecNic } from '../spec/spec.ts'
import type { RoutingMode } from '../spec/words.ts'
import { frrPath } from './config-paths.ts'

/** Dynamic routing protocols. */
export type Protocol = Exclude<RoutingMode, 'none' | 'static'>

/** A vNIC of an entity that routes. */
export interface RoutedNic {
  /** Name of the vNIC. */
  readonly name: string
  readonly ipv4: string | undefined
  readonly ipv6: string | undefined
  /** The `cost:` of the vLAN. */
  readonly cost: number | undefined
  /** Routers on the vLAN with the same protocol. */
  readonly neighbours: readonly Neighbour[]
  /** The vLAN may have routers with an unknown protocol: with the user's own FRR configuration, or beyond a bridge. */
  readonly mayHaveUnknownRouters: boolean
}

export interface Neighbour {
  readonly entity: SpecEntity
  readonly ipv4: string | undefined
  readonly ipv6: string | undefined
}

/**
 * Returns the protocol of an entity; null for none. A vHost with an anycast address announces the address itself, with
 * the protocol of a router on its vLAN. So the routes to the address disappear when the vHost fails.
 */
export function protocolOf(spec: Spec, entity: SpecEntity): Protocol | null {
  if (entity.kind === 'router') return isProtocol(entity.routing) ? entity.routing : null
  if (entity.anycast === undefined) return null
  for (const { lan } of entity.nics)
    for (const router of entitiesOn(spec.entities, lan))
      if (router.kind === 'router' && isProtocol(router.routing)) return router.routing
  return null
}

export function isProtocol(routing: RoutingMode | undefined): routing is Protocol {
  return routing !== undefined && routing !== 'none' && routing !== 'static'
}

/** Returns an entity's vNICs, with the neighbours that satisfy `speaks`. */
export function routedNicsOf(
  spec: Spec,
  self: SpecEntity,
  speaks: (other: SpecEntity) => boolean
): RoutedNic[] {
  return self.nics.map((nic) => {
    const others = entitiesOn(spec.entities, nic.lan).filter(({ name }) => name !== self.name)
    return {
      ...addresses(nic),
      name: nic.name,
      cost: findByName(spec.lans, nic.lan)?.cost,
      mayHaveUnknownRouters: others.some(hasUnknownRouting),
      neighbours: others
        .filter(speaks)
        .flatMap((entity) =>
          entity.nics
            .filter(({ lan }) => lan === nic.lan)
            .map((otherNic) => ({ entity, ...addresses(otherNic) }))
        )
    }
  })
}

function hasUnknownRouting({ jetway, files }: SpecEntity): boolean {
  return jetway?.mode === 'bridge' || files.some(({ path }) => path === frrPath)
}

function addresses(nic: SpecNic): { ipv4: string | undefined; ipv6: string | undefined } {
  return { ipv4: addressOf(nic, false), ipv6: addressOf(nic, true) }
}

/** Returns whether an entity is a router with a default route, which it announces to other routers. */
export function isDefaultGateway({ kind, routes }: SpecEntity): boolean {
  return kind === 'router' && routes.some(({ to }) => to === 'default')
}

/**
 * Returns the position of an entity in the topology, from 1. Routers come first, so that a new vHost does not change
 * their numbers.
 */
export function entityNumber({ entities }: Spec, { name }: SpecEntity): number {
  const rank = ({ kind }: SpecEntity): number => Number(kind !== 'router')
  const ordered = routersFirst.getOrInsertComputed(entities, () =>
    entities.toSorted((a, b) => rank(a) - rank(b))
  )
  return indexOfName(ordered, name) + 1
}

const routersFirst = new WeakMap<Spec['entities'], Spec['entities']>()

/** Returns the router id: the first IPv4 address, or the entity's number without one. */
export function routerId(spec: Spec, entity: SpecEntity): string {
  const number = entityNumber(spec, entity)
  const first = entity.nics.flatMap((nic) => addressOf(nic, false) ?? [])[0]
  return first ?? `0.0.${number >> 8}.${number & 255}`
}
