/**
 * Collects the inputs of claims.ts for the entities of one VIOLIN: published claims, this host's own, and its contact
 * with peers.
 */
import { findByName } from '../base/find-by-name.ts'
import {
  type ClaimInput,
  generationOf,
  type HostView,
  hostLossTimeoutMs,
  type LocalClaim,
  type PeerClaim
} from './claims.ts'
import type { HostId } from '../base/ids.ts'
import type { RunsRecord } from '../records/record.ts'
import { type SpecEntity, survivesHost } from '../spec/spec.ts'

/** An entity that this host claims, refused or failed to start. */
export interface LocalEntity extends LocalClaim {
  /** The host whose higher claim closed the ports here, and when, ms; null: they are open. */
  readonly supersededBy: { readonly by: HostId; readonly at: number } | null
}

/** This host's contact with peers since its start. Times are those of its monotonic clock, ms. */
export interface PeerContact {
  readonly now: number
  readonly startedAt: number
  /** Start of the last completed synchronisation of records with a host; null: there was none. */
  syncedAt(host: HostId): number | null
  isConnected(host: HostId): boolean
}

/** Published claims, by entity and host. */
export type ClaimsByEntity = Map<string, Map<HostId, PeerClaim>>

/** Returns the claims that hosts publish for each entity. */
export function claimsByEntity(runs: ReadonlyMap<HostId, RunsRecord>): ClaimsByEntity {
  const claims: ClaimsByEntity = new Map()
  for (const [host, { body }] of runs)
    for (const { name, claim, state } of body.entities) claimsOn(name, claims).set(host, { claim, state })
  return claims
}

/**
 * Adds the claims of entities that this host ran before its restart and that only it may start again. Removes an entity
 * from `formerClaims` if it runs here again or may no longer start here.
 */
export function restoreFormerClaims(
  claims: ClaimsByEntity,
  formerClaims: Map<string, number>,
  listed: readonly SpecEntity[],
  local: ReadonlyMap<string, LocalClaim>,
  self: HostId
): void {
  for (const [name, claim] of formerClaims) {
    const entity = findByName(listed, name)
    const mayRestart = entity?.restart === 'on-failure' && entity.generation === generationOf(claim)
    if (!mayRestart || local.has(name)) formerClaims.delete(name)
    else claimsOn(name, claims).set(self, { claim, state: 'stopped' })
  }
}

/**
 * Returns an input for each entity that lists this host, in their order. A refusal or failure of an earlier generation
 * does not count: the entity may be tried again.
 */
export function buildClaimInputs(
  listed: readonly SpecEntity[],
  claims: ReadonlyMap<string, ReadonlyMap<HostId, PeerClaim>>,
  local: ReadonlyMap<string, LocalEntity>,
  holders: Iterable<HostId>,
  view: HostView,
  contact: PeerContact
): ClaimInput[] {
  const isCaughtUp = hasCaughtUp(holders, view, contact)
  return listed.map((entity) => {
    const { name, hosts, generation, restart } = entity
    const localEntity = local.get(name) ?? null
    const isOutdated =
      localEntity !== null && !shouldRun(localEntity) && generationOf(localEntity.claim) < generation
    const superseded = localEntity?.supersededBy ?? null
    return {
      name,
      hosts,
      generation,
      restart,
      ...(survivesHost(entity) && { survivesHost: true }),
      claims: claims.get(name) ?? new Map<HostId, PeerClaim>(),
      local: isOutdated ? null : localEntity,
      isCaughtUp,
      supersededBy: superseded?.by ?? null,
      syncedSinceSuperseded:
        superseded !== null && (contact.syncedAt(superseded.by) ?? -Infinity) > superseded.at,
      supersededForMs: superseded === null ? 0 : contact.now - superseded.at
    }
  })
}

/** Returns whether an entity should run here: this host neither refused it nor failed to start it. */
export function shouldRun({ state }: LocalClaim): boolean {
  return state !== 'refused' && state !== 'failed'
}

function hasCaughtUp(holders: Iterable<HostId>, view: HostView, contact: PeerContact): boolean {
  const peers = [...holders].filter((host) => host !== view.self && !view.hasLeft(host))
  if (peers.length === 0 || peers.some((host) => contact.syncedAt(host) !== null)) return true
  const isAlone = peers.every((host) => !contact.isConnected(host))
  return isAlone && contact.now - contact.startedAt >= hostLossTimeoutMs
}

function claimsOn(name: string, claims: ClaimsByEntity): Map<HostId, PeerClaim> {
  return claims.getOrInsertComputed(name, () => new Map<HostId, PeerClaim>())
}
