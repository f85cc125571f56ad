import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ProbeHistory } from '#core/networks/next-hop.ts'
import {
  besideOwnRoutes,
  chooseRoutes,
  returnRoutes,
  type RouteCandidate,
  routesToProbe
} from '#core/networks/routers.ts'

const narrow = '10.1.1.8/29'
const wide = '10.1.1.0/24'
const widest = '10.1.0.0/16'
const candidates: readonly RouteCandidate[] = [
  { to: narrow, via: 'far', wider: widest },
  { to: narrow, via: 'spare', wider: wide },
  { to: narrow, via: 'office', wider: wide },
  { to: narrow, via: 'vps' },
  { to: narrow, via: 'twin' }
]
const times = { sinceMs: 0, untilMs: 20_000 }
const answers: ProbeHistory = { ...times, forwards: true, answeredMs: 20_000, promptSinceMs: 0 }
const silence: ProbeHistory = { ...times, forwards: false, lostProbes: 9, isDeathConfirmed: true }
const routesVia = (via: string) => [
  { to: narrow, via },
  { to: wide, via: 'office' }
]

/** Returns the next router of the narrow subnet, and the reason of its move. */
function next(used: string, silent: readonly string[], unused: readonly string[] = []): string {
  const historyOf = (via: string): ProbeHistory => (silent.includes(via) ? silence : answers)
  const { routes, moves } = chooseRoutes(candidates, routesVia(used), historyOf, unused)
  return [routes[0]?.via, ...moves.map(({ reason }) => reason)].join(' ')
}

test('a subnet falls to the router of the next wider route, after all its own routers have failed', () => {
  assert.equal(next('vps', []), 'vps')
  assert.equal(next('vps', ['vps']), 'twin stopped-forwarding')
  assert.equal(next('vps', ['vps', 'twin']), 'office stopped-forwarding')
  assert.equal(next('vps', ['vps', 'twin', 'office', 'spare']), 'far stopped-forwarding')
  assert.equal(next('vps', ['vps', 'twin', 'office', 'spare', 'far']), 'vps')
})

test('a subnet stays on a silent router that lives, and a new route begins on an own router', () => {
  const historyOf = (via: string): ProbeHistory =>
    ['vps', 'twin'].includes(via) ? { ...silence, isDeathConfirmed: false } : answers
  assert.deepEqual(chooseRoutes(candidates, routesVia('vps'), historyOf).moves, [])
  const dead = candidates.map((one) => ({ ...one, isDead: one.wider === undefined }))
  assert.equal(chooseRoutes(dead, routesVia('vps'), historyOf).routes[0]?.via, 'office')
  assert.equal(chooseRoutes(dead, []).routes[0]?.via, 'vps')
})

test('a fallback is probed only while it is in use, or no own router answers', () => {
  const probed = (used: string, history: ProbeHistory): string =>
    routesToProbe(candidates, routesVia(used), () => history)
      .map(({ via }) => via)
      .join(' ')
  assert.equal(probed('vps', answers), 'vps twin')
  assert.equal(probed('office', answers), 'office vps twin')
  assert.equal(probed('vps', silence), 'far spare office vps twin')
})

test('a subnet waits for an own router that has just begun to answer', () => {
  const histories: Record<string, ProbeHistory> = { vps: silence, twin: { ...answers, sinceMs: 19_000 } }
  assert.deepEqual(chooseRoutes(candidates, routesVia('vps'), (via) => histories[via] ?? answers).moves, [])
})

test('a subnet leaves a working fallback only when it is unused, and an own router forwards', () => {
  assert.equal(next('office', []), 'office')
  assert.equal(next('office', [], [narrow]), 'vps returned')
  assert.equal(next('office', ['vps', 'twin'], [narrow]), 'office')
  assert.equal(next('office', ['office']), 'vps stopped-forwarding')
  assert.equal(next('twin', [], [narrow]), 'twin')
})

test('only living routers of a subnet on its fallback are probed for a return', () => {
  const withDeadTwin = candidates.map((one) => ({ ...one, isDead: one.via === 'twin' }))
  const probed = (used: string): string[] => returnRoutes(withDeadTwin, routesVia(used)).map(({ via }) => via)
  assert.deepEqual([probed('office'), probed('twin')], [['vps'], []])
})

test('a route that this host takes from another network is no fallback', () => {
  const { usable } = besideOwnRoutes(candidates, [], [widest])
  assert.deepEqual(usable, candidates.slice(1))
})
