/**
 * Decides when the vSwitches and routers of a running VIOLIN move because their paths became longer. Paths change for
 * minutes all the time, so a move needs a gain that lasts, and the next move of the same part has to wait.
 */
import type { HostId } from '../../base/ids.ts'
import type { Spec, SpecEntity, SpecLan } from '../../spec/spec.ts'
import { roundTripOf } from '../../wires/delays.ts'
import { canBeWire, endsOf } from '../../wires/wired-lans.ts'
import { bySwitchDelay, type RoundTrip } from './shorten-paths.ts'

/** Time for which a shorter path must be available before something moves to it: the default, and its range. */
export const adaptAfter = { usualMs: 600_000, minMs: 10_000, maxMs: 604_800_000 } as const
/** Number of checks within this time. */
const checksBeforeMove = 10
/** Shortest time between two moves of the same vSwitch or router, as a multiple of this time. */
const pauseFactor = 6
/** Part of the delay that a move must save, and the shortest round trip that it must save for each port. */
const minSavedPart = 0.05
const minSavedMs = 2

export type Move =
  | { readonly kind: 'vswitch'; readonly lan: string; readonly to: HostId; readonly savedMs: number }
  | { readonly kind: 'router'; readonly entity: string; readonly to: HostId; readonly savedMs: number }

/** The present state of a VIOLIN. */
export interface RunningPlaces {
  readonly spec: Spec
  /** The host of each running entity. */
  readonly hosts: ReadonlyMap<string, HostId>
  /** Returns the hosts that can switch a vLAN, the preferred one first. */
  readonly candidates: (lan: SpecLan) => readonly HostId[]
  /** Returns whether a host has room for a router. */
  readonly hasRoom: (host: HostId, router: SpecEntity) => boolean
  readonly roundTrip: RoundTrip
}

/** The best place for a vSwitch or a router. */
interface Better {
  readonly key: string
  readonly move: Move
}

/** Returns the interval of the checks. */
export function checkIntervalMs(lastingMs: number): number {
  return lastingMs / checksBeforeMove
}

/** Observes one VIOLIN. */
export class Adaptation {
  /** Since when a better place exists for each vSwitch and router. */
  readonly #betterSince = new Map<string, number>()
  readonly #movedAt = new Map<string, number>()

  /**
   * Returns the move that is due; null: none. `lastingMs`: time for which the paths must have been shorter. Call it every
   * {@link checkIntervalMs}, because the time between two checks counts as unchanged paths.
   */
  check(places: RunningPlaces, nowMs: number, lastingMs: number): Move | null {
    if (places.spec.placement === 'fixed') return null
    const found = [...betterSwitches(places), ...betterRouters(places)]
    const keys = new Set(found.map(({ key }) => key))
    for (const key of this.#betterSince.keys()) if (!keys.has(key)) this.#betterSince.delete(key)
    for (const { key } of found) if (!this.#betterSince.has(key)) this.#betterSince.set(key, nowMs)
    const due = found
      .filter(
        ({ key }) =>
          nowMs - (this.#betterSince.get(key) as number) >= lastingMs &&
          nowMs - (this.#movedAt.get(key) ?? -Infinity) >= pauseFactor * lastingMs
      )
      .toSorted((a, b) => b.move.savedMs - a.move.savedMs)[0]
    if (due === undefined) return null
    this.#betterSince.delete(due.key)
    this.#movedAt.set(due.key, nowMs)
    return due.move
  }
}

function betterSwitches(places: RunningPlaces): Better[] {
  return places.spec.lans.flatMap((lan) => {
    const { name } = lan
    const [present, ...others] = places.candidates(lan)
    const ports = portsOn(places, name)
    const count = total(ports)
    if (present === undefined || count === 0 || canBeWire(places.spec, lan)) return []
    const delays = new Map(
      [present, ...others].map((host) => [host, switchDelay(host, ports, places.roundTrip) / count])
    )
    const [to, ms] = shortest(delays)
    const savedMs = (delays.get(present) as number) - ms
    return isWorthwhile(savedMs, delays.get(present) as number)
      ? [{ key: `vswitch ${name}`, move: { kind: 'vswitch', lan: name, to, savedMs } as const }]
      : []
  })
}

function betterRouters(places: RunningPlaces): Better[] {
  if (places.spec.placement !== 'adaptive') return []
  return places.spec.entities.filter(isStateless).flatMap((router) => {
    const present = places.hosts.get(router.name)
    const lans = [...new Set(router.nics.map(({ lan }) => lan))]
    if (present === undefined || lans.length === 0 || hasDelayedCable(places.spec, lans)) return []
    const ports = new Map(lans.map((lan) => [lan, portsOn(places, lan)]))
    const near = [...router.hosts, ...[...ports.values()].flatMap((lan) => [...lan.keys()])]
    const hosts = [...new Set(near)].filter((host) => host === present || places.hasRoom(host, router))
    const delays = new Map(hosts.map((host) => [host, delayWith(router, present, host, ports, places)]))
    const [to, ms] = shortest(delays)
    const savedMs = (delays.get(present) as number) - ms
    return isWorthwhile(savedMs, delays.get(present) as number)
      ? [
          {
            key: `router ${router.name}`,
            move: { kind: 'router', entity: router.name, to, savedMs } as const
          }
        ]
      : []
  })
}

/**
 * Returns whether a router loses nothing but a few frames when it starts elsewhere. Connections through a NAT would
 * break, and a routing protocol would first have to find its neighbours.
 */
function isStateless({ kind, pinned, stopped, routing, multicast, nat, restart }: SpecEntity): boolean {
  const hasState = routing !== undefined || multicast !== undefined || nat !== undefined
  return kind === 'router' && !pinned && stopped !== true && restart === 'failover' && !hasState
}

/** Returns whether one of these vLANs is a cable with a delay. A move would not shorten it, and could lengthen it. */
function hasDelayedCable(spec: Spec, names: readonly string[]): boolean {
  return spec.lans.some(
    (lan) => names.includes(lan.name) && lan.cable === true && roundTripOf(endsOf(spec, lan)) > 0
  )
}

/** Returns the mean delay of the router's vLANs per port, with their best vSwitches, if the router ran on `host`. */
function delayWith(
  router: SpecEntity,
  present: HostId,
  host: HostId,
  ports: ReadonlyMap<string, ReadonlyMap<HostId, number>>,
  { roundTrip }: RunningPlaces
): number {
  let ms = 0
  let count = 0
  for (const [lan, hosts] of ports) {
    const own = router.nics.filter((nic) => nic.lan === lan).length
    const moved = new Map(hosts)
    moved.set(present, (moved.get(present) ?? 0) - own)
    moved.set(host, (moved.get(host) ?? 0) + own)
    ms += bySwitchDelay(moved, roundTrip)[0]?.ms ?? 0
    count += total(moved)
  }
  return ms / count
}

/** Returns the number of ports of a vLAN on each host. */
function portsOn({ spec, hosts }: RunningPlaces, lan: string): Map<HostId, number> {
  const ports = new Map<HostId, number>()
  for (const { name, nics } of spec.entities) {
    const host = hosts.get(name)
    const count = nics.filter((nic) => nic.lan === lan).length
    if (host !== undefined && count > 0) ports.set(host, (ports.get(host) ?? 0) + count)
  }
  return ports
}

function switchDelay(host: HostId, ports: ReadonlyMap<HostId, number>, roundTrip: RoundTrip): number {
  let ms = 0
  for (const [other, count] of ports) ms += count * roundTrip(host, other)
  return ms
}

function shortest(delays: ReadonlyMap<HostId, number>): readonly [HostId, number] {
  return [...delays].reduce((best, one) => (one[1] < best[1] ? one : best))
}

function total(ports: ReadonlyMap<HostId, number>): number {
  return [...ports.values()].reduce((sum, count) => sum + count, 0)
}

function isWorthwhile(savedMs: number, presentMs: number): boolean {
  return savedMs >= Math.max(minSavedMs, presentMs * minSavedPart)
}
