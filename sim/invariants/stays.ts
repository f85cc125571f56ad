import { generationOf, maxClaimOf } from '#core/run/claims.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { RunsBody, RunState } from '#core/records/format/bodies.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { WorldEvent } from '../events.ts'
import type { Host, World } from '../contract.ts'
import { mayRun, runnersOf, currentSpec, entitiesUpWithinMs } from './entities-up.ts'
import type { Invariant } from './invariant.ts'
import { revokedIn } from './shut-out.ts'

/** An entity's claim and the host that made it. */
interface Claimed {
  readonly host: HostId
  readonly claim: number
}

/** An entity that does not fail over stays on the host that ran it last, unless that host drains or is revoked. */
export const stays: Invariant = {
  name: 'stays',
  why: 'an entity that must stay on its host, or run once, must not start elsewhere while that host is away',
  createChecker(world) {
    if (world.scenario.violins.every(({ entities }) => entities?.restarts === undefined)) return {}
    const history = new ClaimHistory(world)
    return {
      onEvent(event) {
        if (event.kind === 'entity' && event.state === 'pending') checkStart(world, history, event)
        else history.update(event)
      },
      onEnd() {
        if (world.endsAt - world.faultsEndAt < entitiesUpWithinMs) return
        for (const [index, { entities }] of world.scenario.violins.entries()) {
          const spec = entities === undefined ? null : currentSpec(world, index)
          for (const entity of spec?.entities ?? []) checkEnd(world, history, world.violin(index).id, entity)
        }
      }
    }
  }
}

/** The highest claim of each entity, and the hosts that know it. */
class ClaimHistory {
  readonly #world: World
  /** By `violin name`; reset when the entity is stopped or its host list changes. */
  readonly #last = new Map<string, Claimed & { readonly hosts: readonly HostId[] }>()
  readonly #informed = new Map<string, Set<HostId>>()
  /** Hosts that lost records, or published false ones. */
  readonly #unreliable = new Set<number>()
  /** By `violin name host`: the host has received a stop since it last started the entity. */
  readonly #sawStop = new Set<string>()

  constructor(world: World) {
    this.#world = world
  }

  update(event: WorldEvent): void {
    if (event.kind === 'fault' && ['disk-lost', 'disk-full', 'backup', 'lie'].includes(event.fault.kind))
      this.#unreliable.add((event.fault as { readonly host: number }).host)
    if (event.kind === 'entity' && event.state === 'stopped') this.#noteStop(event)
    if (event.kind !== 'record') return
    const { record } = event
    if (record.kind === 'violin') {
      for (const { name, hosts, stopped } of record.body.spec?.entities ?? []) {
        const key = `${record.key} ${name}`
        // The order of the list decides between equal claims.
        const isReordered = this.#last.get(key)?.hosts.join() !== hosts.join()
        if (stopped === true || isReordered) this.#last.delete(key)
        if (stopped === true) this.#sawStop.add(`${key} ${event.host}`)
      }
    } else if (record.kind === 'runs') {
      for (const { name, claim } of record.body.entities) {
        const key = `${record.key} ${name}`
        const last = this.#last.get(key)
        if (last?.claim === claim && this.#world.hostById(last.host)?.signer.publicKey === record.author)
          this.#informed.get(key)?.add(this.#world.host(event.host).id)
      }
    }
  }

  /** A host that gives way to another one has not run the entity last. */
  #noteStop({ violin, name, host }: Extract<WorldEvent, { kind: 'entity' }>): void {
    const isLast = this.last(violin, name)?.host === this.#world.host(host).id
    if (isLast && runnersOf(this.#world, violin, name).length > 0) this.#last.delete(`${violin} ${name}`)
  }

  /** Returns whether this start follows a stop. The host may then not have withdrawn its own claim yet. */
  takeStop(violin: ViolinId, name: string, host: Host): boolean {
    return this.#sawStop.delete(`${violin} ${name} ${host.index}`)
  }

  last(violin: ViolinId, name: string): Claimed | undefined {
    return this.#last.get(`${violin} ${name}`)
  }

  add(violin: ViolinId, { name, hosts }: SpecEntity, claimed: Claimed): void {
    const key = `${violin} ${name}`
    const last = this.#last.get(key)
    if (last !== undefined && !isAbove(claimed, last, hosts)) return
    this.#last.set(key, { ...claimed, hosts })
    // The host itself is informed once it has published the claim, 50 ms later.
    this.#informed.set(key, new Set())
  }

  /** Returns why a host that was informed of the last claim may not start the entity; null: it may. */
  objection(violin: ViolinId, host: Host, entity: SpecEntity): string | null {
    const last = this.last(violin, entity.name)
    if (last === undefined || generationOf(last.claim) !== entity.generation) return null
    const lastHost = this.#world.hostById(last.host) as Host
    const isInformed = this.#informed.get(`${violin} ${entity.name}`)?.has(host.id) === true
    if (!isInformed || this.#unreliable.has(host.index)) return null
    if (lastHost === host) return entity.restart === 'never' ? 'although it already ran there' : null
    if (!entity.hosts.includes(lastHost.id) || hasGivenUp(host, lastHost)) return null
    return this.#unreliable.has(lastHost.index) ? null : `although host ${lastHost.index} ran it last`
  }
}

function checkStart(
  world: World,
  history: ClaimHistory,
  { host: index, violin, name, claim }: Extract<WorldEvent, { kind: 'entity' }>
): void {
  const host = world.host(index)
  const entity = host.daemon.view.violins.get(violin)?.spec?.entities.find((one) => one.name === name)
  // A host that knows of its own revocation is cut off, with the entities that it runs.
  if (entity === undefined || entity.restart === 'failover' || host.daemon.isRevoked) return
  const state = host.entityRunner?.stateOf(violin, name)?.state ?? 'failed'
  // A running machine may change its claim.
  if (state === 'failed') {
    const runs = new Map(host.daemon.view.runs.get(violin))
    if (history.takeStop(violin, name, host)) runs.delete(host.id)
    const objection =
      objectionByRecords(world, host, runs, entity, claim) ?? history.objection(violin, host, entity)
    if (objection !== null) return world.violate('stays', `host ${index} starts ${name} ${objection}`)
  }
  history.add(violin, entity, { host: host.id, claim })
}

function checkEnd(world: World, history: ClaimHistory, violin: ViolinId, entity: SpecEntity): void {
  const { name, restart, generation, hosts } = entity
  const isRevoked = revokedIn(world)
  const runs = runnersOf(world, violin, name, isRevoked).length > 0
  if (restart === 'failover' || entity.stopped === true || runs) return
  const last = history.last(violin, name)
  const ran = last !== undefined && generationOf(last.claim) === generation
  if (restart === 'never' && ran) return
  const isTried = hosts.some((host) => {
    const own = world.hostById(host)?.entityRunner?.stateOf(violin, name)
    return own?.state === 'booting' || (own?.state === 'failed' && generationOf(own.claim) === generation)
  })
  // After a byzantine claim with the highest number no higher one exists, until the owner restarts the entity.
  const isExhausted = hosts.some(
    (host) => publishedClaim(world, violin, name, host) === maxClaimOf(generation)
  )
  if (isTried || isExhausted) return
  if (!hosts.some((host) => mayRun(world.hostById(host), violin, entity, isRevoked))) return
  const where = ran ? `; host ${world.hostById(last.host)?.index} ran it last` : ''
  world.violate('stays', `${name} runs nowhere at the end${where}`)
}

/** Returns why a host may not start an entity, judged by the host's own records; null: it may. */
function objectionByRecords(
  world: World,
  host: Host,
  runs: ReadonlyMap<HostId, { readonly body: RunsBody }>,
  { name, hosts, generation, restart }: SpecEntity,
  claim: number
): string | null {
  if (generationOf(claim) !== generation) return 'under a claim of another generation'
  let last: (Claimed & { readonly state: RunState }) | null = null
  for (const [by, { body }] of runs) {
    const row = body.entities.find((one) => one.name === name)
    if (row === undefined || !hosts.includes(by) || generationOf(row.claim) !== generation) continue
    if (last === null || isAbove({ host: by, claim: row.claim }, last, hosts))
      last = { host: by, claim: row.claim, state: row.state }
  }
  const lastHost = world.hostById(last?.host ?? (hosts[0] as HostId)) as Host
  if (last?.state === 'failed') return `although it failed or finished on host ${lastHost.index}`
  if (last !== null && lastHost === host && restart === 'never')
    return 'although it already ran there, by its own records'
  if (lastHost === host || hasGivenUp(host, lastHost)) return null
  return last === null
    ? `although host ${lastHost.index} is first in its list`
    : `although host ${lastHost.index} ran it last, by its own records`
}

/** Returns the claim to an entity that a host publishes, from the host's own records; 0: none. */
function publishedClaim(world: World, violin: ViolinId, name: string, host: HostId): number {
  const runs = world.hostById(host)?.daemon.view.runs.get(violin)?.get(host)
  return runs?.body.entities.find((row) => row.name === name)?.claim ?? 0
}

/** Whether a host knows that another one drains or is revoked. */
function hasGivenUp({ daemon }: Host, other: Host): boolean {
  return daemon.hasRevoked(other) || daemon.view.members.get(other.id)?.body.draining === true
}

function isAbove(a: Claimed, b: Claimed, hosts: readonly HostId[]): boolean {
  return a.claim === b.claim ? hosts.indexOf(a.host) < hosts.indexOf(b.host) : a.claim > b.claim
}
