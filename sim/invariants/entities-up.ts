import type { Chain } from '#core/admission/chain.ts'
import { generationOf } from '#core/run/claims.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinRecord } from '#core/records/record.ts'
import { supersedes } from '#core/records/set.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { macOfEntity } from '../entity-runner.ts'
import type { Host, World } from '../contract.ts'
import type { Invariant } from './invariant.ts'
import { revokedIn } from './shut-out.ts'

/** Time for two consecutive failovers, one of them with a failed boot. */
export const entitiesUpWithinMs = 35_000
/** Time after the last change of reachability until all hosts know who runs an entity. */
const stableMs = 20_000

/**
 * After recovery each entity runs on exactly one listed host, and no host takes it over from a healthy one.
 */
export const entitiesUp: Invariant = {
  name: 'entities-up',
  why: 'an entity must survive the death of its host, with exactly one machine and without further moves',
  createChecker(world) {
    if (world.scenario.violins.every(({ entities }) => entities === undefined)) return {}
    let listedAt = -Infinity
    return {
      onEvent(event) {
        if (event.kind === 'fault' && event.fault.kind === 'change') listedAt = world.clock.now
        if (event.kind !== 'entity' || event.state !== 'pending') return
        if (world.clock.now - world.topologyChangedAt < stableMs) return
        const { violin, name, claim } = event
        const host = world.host(event.host)
        const entity = host.daemon.view.violins.get(violin)?.spec?.entities.find((one) => one.name === name)
        const other = runnersOf(world, violin, name).find((one) => {
          if (host.daemon.hasRevoked(one)) return false
          if (host.daemon.view.members.get(one.id)?.body.draining === true) return false
          const held = one.entityRunner?.stateOf(violin, name)
          // Real owners append new hosts to the list (core/layout/placement/placement.ts), simulated ones insert them
          // anywhere.
          const isNew =
            world.clock.now - listedAt < stableMs && comesBefore(entity?.hosts ?? [], host.id, one.id)
          if (isNew) return false
          const same = generationOf(held?.claim ?? 0) === generationOf(claim) && held?.superseded === 0
          return one !== host && same && entity?.hosts.includes(one.id) === true && reaches(world, host, one)
        })
        if (other === undefined) return
        world.violate(
          'entities-up',
          `host ${host.index} takes over ${name} from host ${other.index}, which runs it`
        )
      },
      onEnd() {
        if (world.endsAt - world.faultsEndAt < entitiesUpWithinMs) return
        for (const [index, { entities }] of world.scenario.violins.entries()) {
          const spec = entities === undefined ? null : currentSpec(world, index)
          for (const entity of spec?.entities ?? []) checkEnd(world, world.violin(index).id, entity)
        }
      }
    }
  }
}

function checkEnd(world: World, violin: ViolinId, entity: SpecEntity): void {
  const { name, hosts } = entity
  const isRevoked = revokedIn(world)
  const runners = runnersOf(world, violin, name, isRevoked)
  const strayed = runners.find(({ id }) => !hosts.includes(id))
  const may = hosts.filter((id) => mayRun(world.hostById(id), violin, entity, isRevoked))
  // An entity that does not fail over may be finished, or wait for its host.
  const must = entity.restart === 'failover' && entity.stopped !== true && may.length > 0
  const where = formatHosts(runners)
  if (strayed !== undefined)
    world.violate('entities-up', `${name} runs on host ${strayed.index}, which is not listed`)
  else if (runners.some((host) => !isOpen(world, host, violin, name)))
    world.violate('entities-up', `${name} runs ${where} with a closed port`)
  else if (entity.stopped === true && runners.length > 0)
    world.violate('entities-up', `${name} runs ${where}, although its owner stopped it`)
  else if (runners.length > 1 || (runners.length === 0 && must))
    world.violate('entities-up', `${name} runs ${where} at the end`)
}

/** Formats the hosts that run an entity: `nowhere`, `on host 1`, `on hosts 1 and 2`. */
export function formatHosts(hosts: readonly Host[]): string {
  const indexes = hosts.map(({ index }) => index)
  return indexes.length === 0 ? 'nowhere' : `on host${indexes.length > 1 ? 's' : ''} ${indexes.join(' and ')}`
}

/** Whether a host runs, accepts entities and has not failed to start this one. */
export function mayRun(
  host: Host | undefined,
  violin: ViolinId,
  { name, generation }: SpecEntity,
  isRevoked: (chain: Chain | null) => boolean
): boolean {
  if (host?.running !== true || host.daemon.draining || isRevoked(host.daemon.chain)) return false
  const held = host.entityRunner?.stateOf(violin, name)
  return !(held?.state === 'failed' && generationOf(held.claim) === generation)
}

function isOpen(world: World, host: Host, violin: ViolinId, name: string): boolean {
  const lan = host.slice.lans.get(world.entitiesPlan(violin)?.lan ?? -1)
  return (
    lan?.ports.get(macOfEntity(world, violin, name))?.claim ===
    host.entityRunner?.stateOf(violin, name)?.claim
  )
}

/** Returns the hosts that run an entity. Entities on a revoked host are cut off and do not count. */
export function runnersOf(
  world: World,
  violin: ViolinId,
  name: string,
  isRevoked: (chain: Chain | null) => boolean = () => false
): Host[] {
  return world.hosts.filter(
    (host) =>
      host.running &&
      host.entityRunner?.stateOf(violin, name)?.state === 'running' &&
      !isRevoked(host.daemon.chain)
  )
}

function reaches(world: World, a: Host, b: Host): boolean {
  const awake = [a, b].every(
    (host) => !host.stalled && world.clock.now - host.threads.daemon.resumedAt > stableMs
  )
  return awake && world.network.connects(a.index, b.index)
}

/** Returns the newest version of a VIOLIN's spec among all members. */
export function currentSpec(world: World, index: number): ViolinRecord['body']['spec'] {
  const { id } = world.violin(index)
  const isRevoked = revokedIn(world)
  const members = world.members.filter(({ daemon }) => !isRevoked(daemon.chain))
  const versions = members.flatMap((host) =>
    host.daemon.set.entries(id).filter((record): record is ViolinRecord => record.kind === 'violin')
  )
  const [first, ...others] = versions
  if (first === undefined) return null
  return others.reduce((best, one) => (supersedes(one, best) ? one : best), first).body.spec
}

function comesBefore(hosts: readonly HostId[], one: HostId, other: HostId): boolean {
  return hosts.indexOf(one) < hosts.indexOf(other)
}
