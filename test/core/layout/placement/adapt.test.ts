/** vSwitches and routers follow paths that change, in two simulated days of a network over 16 cities. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Adaptation, adaptAfter, type Move, type RunningPlaces } from '#core/layout/placement/adapt.ts'
import { withFirstCandidate, withMove } from '#core/layout/edits.ts'
import { bySwitchDelay, type RoundTrip } from '#core/layout/placement/shorten-paths.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Spec } from '#core/spec/spec.ts'
import { randomNumbers, roundTripsOf, world } from '../../cities.ts'
import { id, specEntity } from '../../topologies.ts'

const minuteMs = 60_000
const minutes = 2 * 24 * 60
const hosts = world.map(([name]) => id(name))

/** Returns two vLANs with machines in five cities each, and a router between them that keeps no state. */
function twoLans(placement?: Spec['placement']): Spec {
  const machines = ['a', 'b'].flatMap((lan, i) =>
    [0, 1, 2, 3, 4].map((n) =>
      specEntity(`${lan}${n}`, {
        nics: [{ name: 'eth0', lan, ips: [] }],
        hosts: [hosts[(5 * i + 2 * n) % hosts.length] as HostId],
        pinned: true
      })
    )
  )
  const nics = ['a', 'b'].map((lan, i) => ({ name: `eth${i}`, lan, ips: [] }))
  const router = specEntity('r', { kind: 'router', nics, hosts: [hosts[0] as HostId], restart: 'failover' })
  const lans = ['a', 'b'].map((name) => ({ name, hosts }))
  return {
    name: 'net',
    lans,
    entities: [...machines, router],
    ...(placement === undefined ? {} : { placement })
  }
}

function placesOf(spec: Spec, roundTrip: RoundTrip): RunningPlaces {
  return {
    spec,
    hosts: new Map(spec.entities.map(({ name, hosts: [first] }) => [name, first as HostId])),
    candidates: (lan) => lan.hosts,
    hasRoom: () => true,
    roundTrip
  }
}

function carryOut(spec: Spec, move: Move): Spec {
  return move.kind === 'vswitch'
    ? withFirstCandidate(spec, move.lan, move.to)
    : withMove(spec, move.entity, move.to)
}

/** Returns the round trips to all ports by the vSwitches; `best`: by the best host for each of them. */
function delayOf({ spec, hosts: runners, roundTrip }: RunningPlaces, best: boolean): number {
  return spec.lans.reduce((sum, lan) => {
    const ports = new Map(lan.hosts.map((host) => [host, 0]))
    for (const { name, nics } of spec.entities)
      for (const nic of nics)
        if (nic.lan === lan.name)
          ports.set(runners.get(name) as HostId, (ports.get(runners.get(name) as HostId) ?? 0) + 1)
    const delays = bySwitchDelay(ports, roundTrip)
    const own = delays.find(({ host }) => host === lan.hosts[0])
    return sum + ((best ? delays[0] : own)?.ms ?? 0)
  }, 0)
}

/** Returns the least delay with any places of the router and the vSwitches. */
function bestDelay(spec: Spec, roundTrip: RoundTrip): number {
  return Math.min(...hosts.map((host) => delayOf(placesOf(withMove(spec, 'r', host), roundTrip), true)))
}

/** A change of one path: its round trip is multiplied until a minute of the simulation. */
interface PathChange {
  readonly pair: readonly [number, number]
  readonly factor: number
  readonly until: number
}

/**
 * Simulates two days. Each path changes about once a day for some hours, and every few hours for some minutes. Returns
 * the delay relative to the best possible one, and the minutes at which each vSwitch and router moved.
 */
function simulate(placement?: Spec['placement']): {
  readonly ratio: number
  readonly moves: Map<string, number[]>
} {
  const random = randomNumbers(7)
  const rows = roundTripsOf(world, random)
  const indexes = new Map(hosts.map((host, i) => [host, i]))
  let changes: PathChange[] = []
  let spec = twoLans(placement)
  let sum = 0
  let best = 0
  const adaptation = new Adaptation()
  const moves = new Map<string, number[]>()
  for (let minute = 0; minute < minutes; minute++) {
    for (let i = 0; i < hosts.length; i++)
      for (let j = 0; j < i; j++)
        for (const [everyMinutes, lastsMinutes] of [
          [24 * 60, 12 * 60],
          [4 * 60, 8]
        ] as const)
          if (random() < 1 / everyMinutes)
            changes.push({
              pair: [i, j],
              factor: 1 + 2 * random(),
              until: minute + 2 * lastsMinutes * random()
            })
    changes = changes.filter(({ until }) => until > minute)
    const now = rows.map((row) => [...row])
    for (const {
      pair: [i, j],
      factor
    } of changes)
      (now[i] as number[])[j] = (now[j] as number[])[i] = (rows[i]?.[j] ?? 0) * factor
    const roundTrip: RoundTrip = (a, b) => now[indexes.get(a) ?? 0]?.[indexes.get(b) ?? 0] ?? 0
    const move = adaptation.check(placesOf(spec, roundTrip), minute * minuteMs, adaptAfter.usualMs)
    if (move !== null) {
      spec = carryOut(spec, move)
      const part = move.kind === 'vswitch' ? move.lan : move.entity
      moves.set(part, [...(moves.get(part) ?? []), minute])
    }
    // The first hours bring the network from its arbitrary start to good places.
    if (minute < 180 || minute % 5 > 0) continue
    sum += delayOf(placesOf(spec, roundTrip), false)
    best += bestDelay(spec, roundTrip)
  }
  return { ratio: sum / best, moves }
}

describe('placement that follows changing paths', () => {
  it('stays within 10 % of the best possible delay, with at most one move an hour', () => {
    for (const policy of [undefined, 'adaptive'] as const) {
      const { ratio, moves } = simulate(policy)
      assert.ok(ratio < 1.1, `${policy}: ${ratio}`)
      assert.equal(moves.has('r'), policy === 'adaptive')
      for (const times of moves.values())
        for (const [i, minute] of times.slice(1).entries()) assert.ok(minute - (times[i] as number) >= 60)
    }
  })

  it('moves nothing with `placement: fixed`, which costs delay', () => {
    const { ratio, moves } = simulate('fixed')
    assert.equal(moves.size, 0)
    assert.ok(ratio > 1.2, `${ratio}`)
  })

  it('ignores a path that is longer for a few minutes', () => {
    const [near, far, other] = hosts as [HostId, HostId, HostId]
    const spec: Spec = {
      name: 'net',
      lans: [{ name: 'a', hosts: [near, far] }],
      entities: [specEntity('h', { nics: [{ name: 'eth0', lan: 'a', ips: [] }], hosts: [other] })]
    }
    const adaptation = new Adaptation()
    const check = (minute: number, nearMs: number): Move | null =>
      adaptation.check(
        placesOf(spec, (a) => (a === near ? nearMs : 50)),
        minute * minuteMs,
        adaptAfter.usualMs
      )
    for (let minute = 0; minute < 9; minute++) assert.equal(check(minute, 100), null)
    assert.equal(check(9, 20), null)
    for (let minute = 10; minute < 20; minute++) assert.equal(check(minute, 100), null)
    assert.deepEqual(check(20, 100), { kind: 'vswitch', lan: 'a', to: far, savedMs: 50 })
  })
})
