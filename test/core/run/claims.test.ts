import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  decide,
  decideAll,
  generationOf,
  expectedRunner,
  hostLossTimeoutMs,
  nextClaim,
  maxConcurrentTakeovers,
  takeoverTurnMs,
  type ClaimInput,
  type HostView,
  type PeerClaim,
  type Decision
} from '#core/run/claims.ts'
import { withNewGenerations } from '#core/run/generations.ts'
import type { HostId } from '#core/base/ids.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import type { RunsRecord } from '#core/records/record.ts'
import { restartPolicies } from '#core/spec/words.ts'
import { id, specEntity } from '../topologies.ts'

const [A, B, C, Z] = ['A', 'B', 'C', 'Z'].map(id) as [HostId, HostId, HostId, HostId]
const viewOf = (self: HostId, more: Partial<HostView> = {}): HostView => ({
  self,
  lostForMs: () => null,
  hasLeft: () => false,
  isDraining: () => false,
  isolated: false,
  ...more
})
const claimInput = (more: Partial<ClaimInput> = {}): ClaimInput => ({
  name: 'x',
  hosts: [A, B, C],
  generation: 0,
  restart: 'failover',
  claims: new Map(),
  local: null,
  supersededBy: B,
  syncedSinceSuperseded: false,
  supersededForMs: hostLossTimeoutMs,
  isCaughtUp: true,
  ...more
})
const claimsOf = (...rows: [HostId, number, RunState][]): Map<HostId, PeerClaim> =>
  new Map(rows.map(([host, claim, state]) => [host, { claim, state }]))
const runsOf = (claims: ReadonlyMap<HostId, PeerClaim>): Map<HostId, RunsRecord> =>
  new Map(
    Array.from(claims, ([host, claim]) => [
      host,
      { body: { entities: [{ name: 'x', ...claim }] } } as unknown as RunsRecord
    ])
  )
const lost =
  (...hosts: HostId[]) =>
  (host: HostId): number | null =>
    hosts.includes(host) ? hostLossTimeoutMs : null
const claimOf = (decision: Decision): number | null => (decision.kind === 'run' ? decision.claim : null)

test('the first host of the list claims an entity, and the others wait', () => {
  assert.deepEqual(decide(claimInput(), viewOf(A)), { kind: 'run', claim: 1, isNew: true, retryInMs: null })
  assert.equal(claimOf(decide(claimInput(), viewOf(B))), null)
  assert.equal(claimOf(decide(claimInput(), viewOf(Z))), null)
})

test('the portal at which a device arrives claims it above the former one, and only once', () => {
  const device = claimInput({
    restart: 'on-failure',
    claims: claimsOf([A, 4, 'running']),
    device: { hasArrived: false }
  })
  assert.equal(claimOf(decide(device, viewOf(B))), null)
  assert.equal(claimOf(decide(device, viewOf(B, { lostForMs: lost(A) }))), null)
  assert.equal(claimOf(decide(device, viewOf(B, { isDraining: (host) => host === A }))), null)
  const arrived = { ...device, device: { hasArrived: true } }
  assert.equal(claimOf(decide(arrived, viewOf(B))), 5)
  assert.equal(claimOf(decide(arrived, viewOf(Z))), null)
  assert.equal(
    claimOf(decide({ ...arrived, local: { claim: 5, state: 'pending', superseded: 0 } }, viewOf(B))),
    5
  )
})

test('while an entity still runs elsewhere, only its new host claims it after a move', () => {
  const moved = claimInput({ hosts: [A, B, C], generation: 1, claims: claimsOf([C, 3, 'running']) })
  // Both reports may be outdated for a host that has just returned.
  const isA = (host: HostId): boolean => host === A
  const wait = decide(moved, viewOf(B, { lostForMs: lost(A), isDraining: isA }))
  assert.deepEqual([wait.kind, wait.retryInMs], ['stand-down', hostLossTimeoutMs])
  assert.equal(generationOf(claimOf(decide(moved, viewOf(A))) as number), 1)
  assert.equal(generationOf(claimOf(decide(moved, viewOf(B, { hasLeft: isA }))) as number), 1)
  const refused = claimInput({ ...moved, claims: claimsOf([C, 3, 'running'], [A, (1 << 16) | 1, 'refused']) })
  assert.equal(generationOf(claimOf(decide(refused, viewOf(B))) as number), 1)
  // If the former host is lost, too, another host takes over.
  assert.equal(generationOf(claimOf(decide(moved, viewOf(B, { lostForMs: lost(A, C) }))) as number), 1)
})

test('an entity moved to the host on which it runs keeps running, with a claim of the new generation', () => {
  const own = { claim: 3, state: 'running', superseded: 0 } as const
  const moved = claimInput({
    hosts: [A, B, C],
    generation: 1,
    local: own,
    claims: claimsOf([A, 3, 'running'])
  })
  const first = (1 << 16) | 1
  assert.deepEqual(decide(moved, viewOf(A)), { kind: 'run', claim: first, isNew: true, retryInMs: null })
  // This also holds if another host runs it, or closed its ports here.
  const elsewhere = claimsOf([B, 4, 'running'])
  assert.equal(claimOf(decide({ ...moved, claims: elsewhere }, viewOf(A))), first)
  assert.equal(claimOf(decide({ ...moved, local: { ...own, superseded: 4 } }, viewOf(A))), first)
  // On its former host it keeps running until it runs on the new one; a draining host makes no new claim.
  assert.equal(claimOf(decide(moved, viewOf(B, { lostForMs: lost(A), isDraining: (host) => host === A }))), 3)
  assert.equal(claimOf(decide(moved, viewOf(A, { isDraining: (host) => host === A }))), 3)
  const taken = claimInput({ ...moved, claims: claimsOf([B, first, 'booting']) })
  assert.equal(claimOf(decide(taken, viewOf(A))), 3)
  // Without failover it stays on the host that ran it last.
  const since = claimsOf([A, 3, 'running'], [C, first, 'stopped'])
  for (const restart of restartPolicies)
    assert.equal(
      claimOf(decide({ ...moved, restart, claims: since }, viewOf(A))),
      restart === 'failover' ? first + 1 : 3
    )
  // A host that refused it leaves it to the next one.
  const refused = claimInput({ ...moved, claims: claimsOf([A, first, 'refused']) })
  assert.equal(claimOf(decide(refused, viewOf(B))), first + 1)
})

test('a host takes over an entity after losing all hosts before it for ten seconds', () => {
  const seen = claimInput({ claims: claimsOf([A, 1, 'running']) })
  assert.equal(claimOf(decide(seen, viewOf(B, { lostForMs: lost(A) }))), 2)
  assert.equal(claimOf(decide(seen, viewOf(C, { lostForMs: lost(A) }))), null)
  assert.equal(claimOf(decide(seen, viewOf(C, { lostForMs: lost(A, B) }))), 2)
  const early = decide(
    seen,
    viewOf(B, { lostForMs: (host) => (host === A ? hostLossTimeoutMs - 300 : null) })
  )
  assert.deepEqual([early.kind, early.kind === 'stand-down' && early.retryInMs], ['stand-down', 300])
})

test('a host that waits for a connected one checks again after ten seconds', () => {
  const againOf = (input: ClaimInput, view: HostView): number | null => {
    const decision = decide(input, view)
    assert.equal(decision.kind, 'stand-down')
    return decision.kind === 'stand-down' ? decision.retryInMs : null
  }
  const seen = claimInput({ claims: claimsOf([A, 1, 'running']) })
  assert.equal(againOf(seen, viewOf(B)), hostLossTimeoutMs)
  assert.equal(againOf(claimInput(), viewOf(B)), hostLossTimeoutMs)
  assert.equal(againOf(claimInput({ restart: 'never' }), viewOf(B)), null)
  // No event reports the end of an isolation, either.
  assert.equal(againOf(seen, viewOf(B, { lostForMs: lost(A, C), isolated: true })), hostLossTimeoutMs)
})

test('an entity without failover is not taken over, however long its host is lost', () => {
  for (const restart of ['on-failure', 'never'] as const)
    assert.equal(
      claimOf(
        decide(
          claimInput({ restart, claims: claimsOf([A, 1, 'running']) }),
          viewOf(B, { lostForMs: lost(A) })
        )
      ),
      null
    )
})

test('an entity without failover stays on its last host at any place of the list', () => {
  const isB = (host: HostId): boolean => host === B
  for (const restart of ['on-failure', 'never'] as const) {
    const onB = claimInput({ restart, claims: claimsOf([A, 1, 'stopped'], [B, 2, 'running']) })
    assert.equal(claimOf(decide(onB, viewOf(A, { lostForMs: lost(B) }))), null)
    assert.equal(claimOf(decide(onB, viewOf(A, { isDraining: isB }))), 3, 'a draining host gives it up')
    const failed = claimInput({ restart, claims: claimsOf([B, 2, 'failed']) })
    for (const self of [A, C]) {
      assert.equal(claimOf(decide(failed, viewOf(self))), null)
      assert.equal(
        claimOf(decide(failed, viewOf(self, { isDraining: isB }))),
        null,
        'a failed entity does not move'
      )
    }
    // The host restarted and claims the entity again.
    const again = claimInput({ restart, claims: claimsOf([B, 2, 'stopped']) })
    assert.equal(claimOf(decide(again, viewOf(A))), null)
    assert.equal(claimOf(decide(again, viewOf(B))), 3)
  }
})

test('an entity with `restart: never` does not run again if only other hosts remember its run', () => {
  for (const state of ['pending', 'booting', 'running'] as const) {
    const forgotten = claimInput({ restart: 'never', claims: claimsOf([B, 2, state]) })
    assert.equal(claimOf(decide(forgotten, viewOf(B))), null)
    assert.equal(claimOf(decide({ ...forgotten, restart: 'on-failure' }, viewOf(B))), 3)
    const later = { ...forgotten, generation: 1 }
    assert.equal(claimOf(decide(later, viewOf(A))), 0x1_0001, 'a new generation runs it again')
  }
})

test('the takeover from a draining host skips lost hosts under every restart policy', () => {
  const isA = (host: HostId): boolean => host === A
  for (const restart of restartPolicies) {
    const seen = claimInput({ restart, claims: claimsOf([A, 1, 'running']) })
    assert.equal(claimOf(decide(seen, viewOf(C, { isDraining: isA, lostForMs: lost(B) }))), 2)
    assert.equal(claimOf(decide(seen, viewOf(C, { isDraining: isA }))), null)
  }
})

test('the host that took over keeps the entity when the earlier host returns', () => {
  const both = claimsOf([A, 1, 'running'], [B, 2, 'running'])
  assert.equal(
    claimOf(
      decide(claimInput({ claims: both, local: { claim: 2, state: 'running', superseded: 0 } }), viewOf(B))
    ),
    2
  )
  // The earlier host restarted, or still runs the entity in its part of a partition.
  assert.equal(claimOf(decide(claimInput({ claims: both }), viewOf(A))), null)
  assert.equal(
    claimOf(
      decide(claimInput({ claims: both, local: { claim: 1, state: 'running', superseded: 2 } }), viewOf(A))
    ),
    null
  )
})

test('the copy with the lower claim stops only when the other copy runs', () => {
  const own = { claim: 1, state: 'running', superseded: 0 } as const
  for (const [state, keeps] of [
    ['pending', 1],
    ['booting', 1],
    ['failed', 1],
    ['refused', 1],
    ['running', null]
  ] as const)
    assert.equal(
      claimOf(decide(claimInput({ claims: claimsOf([B, 2, state]), local: own }), viewOf(A))),
      keeps,
      state
    )
})

test('hosts that refused, failed, drain or left are skipped at once', () => {
  for (const state of ['refused', 'failed'] as const)
    assert.equal(claimOf(decide(claimInput({ claims: claimsOf([A, 1, state]) }), viewOf(B))), 2, state)
  const isA = (host: HostId): boolean => host === A
  assert.equal(claimOf(decide(claimInput(), viewOf(B, { isDraining: isA }))), 1)
  assert.equal(claimOf(decide(claimInput(), viewOf(B, { hasLeft: isA }))), 1)
  // A running entity is taken over from a draining host.
  const running = claimInput({ claims: claimsOf([A, 1, 'running']) })
  assert.equal(claimOf(decide(running, viewOf(B, { isDraining: isA }))), 2)
  assert.equal(claimOf(decide(running, viewOf(C, { isDraining: isA }))), null)
  assert.equal(claimOf(decide(claimInput(), viewOf(A, { isDraining: isA }))), null)
})

test('a new generation moves an entity to the first host of its list, and clears failures', () => {
  const moved = claimInput({ generation: 1, hosts: [C, A, B], claims: claimsOf([A, 3, 'running']) })
  const decision = decide(moved, viewOf(C))
  assert.equal(generationOf(claimOf(decision) as number), 1)
  assert.equal(claimOf(decide(moved, viewOf(B))), null)
  const failed = claimInput({
    claims: claimsOf([A, 1, 'failed'], [B, 2, 'refused']),
    local: { claim: 1, state: 'failed', superseded: 0 }
  })
  assert.equal(claimOf(decide(failed, viewOf(A))), null)
  assert.notEqual(claimOf(decide({ ...failed, generation: 1 }, viewOf(A))), null)
})

test('a machine does not stop for a claim that the target of its move has left from an earlier generation', () => {
  const moved = claimInput({
    hosts: [C, B, A],
    generation: 1,
    local: { claim: 1, state: 'running', superseded: 0 },
    claims: claimsOf([B, 1, 'running'], [C, 2, 'running'])
  })
  assert.equal(claimOf(decide(moved, viewOf(B))), 1)
  const arrived = claimsOf([B, 1, 'running'], [C, 2 ** 16 + 1, 'running'])
  assert.equal(claimOf(decide({ ...moved, claims: arrived }, viewOf(B))), null)
  // A target that drains makes no new claim.
  assert.equal(claimOf(decide(moved, viewOf(B, { isDraining: (host) => host === C }))), null)
})

test('dropping a host with a claim begins a generation on the host that runs the machine', () => {
  const next = (hosts: HostId[], claims: Map<HostId, PeerClaim>, generation = 0): unknown => {
    const specWith = (list: HostId[]) => ({
      name: 'net',
      lans: [],
      entities: [specEntity('x', { hosts: list, generation })]
    })
    const [x] = withNewGenerations(specWith(hosts), {
      spec: specWith([A, B, C]),
      runs: runsOf(claims)
    }).entities
    return [x?.hosts, x?.generation]
  }
  const onB = claimsOf([B, 3, 'running'], [C, 2, 'running'])
  assert.deepEqual(next([A, B, Z], onB), [[B, A, Z], 1])
  assert.deepEqual(next([A, C, Z], onB), [[A, C, Z], 1], 'its host is dropped')
  assert.deepEqual(next([A, B, C], onB), [[A, B, C], 0])
  assert.deepEqual(next([A, B, Z], claimsOf([B, 3, 'running'])), [[A, B, Z], 0], 'C has no claim')
  assert.deepEqual(next([A, B, Z], onB, 1), [[A, B, Z], 2], 'a move to A continues')
})

test('a starting host claims a shared entity only after another of its hosts answered', () => {
  assert.equal(claimOf(decide(claimInput({ isCaughtUp: false }), viewOf(A))), null)
  assert.equal(claimOf(decide(claimInput({ isCaughtUp: false, hosts: [A] }), viewOf(A))), 1)
})

test('an isolated host takes over nothing', () => {
  const seen = claimInput({ claims: claimsOf([A, 1, 'running']) })
  assert.equal(claimOf(decide(seen, viewOf(B, { lostForMs: lost(A, C), isolated: true }))), null)
  assert.equal(
    claimOf(
      decide(
        claimInput({ claims: claimsOf([B, 2, 'running']) }),
        viewOf(A, { lostForMs: lost(B, C), isolated: true })
      )
    ),
    null
  )
})

test('opens closed ports with a higher claim once the host that closed them is gone', () => {
  const own = { claim: 1, state: 'running', superseded: 5 } as const
  assert.equal(
    claimOf(decide(claimInput({ local: own }), viewOf(A))),
    1,
    'the record of the other host may still arrive'
  )
  const waits = decide(claimInput({ local: own }), viewOf(A))
  assert.equal(waits.retryInMs, hostLossTimeoutMs, 'no event may report that')
  assert.equal(
    claimOf(decide(claimInput({ local: own, syncedSinceSuperseded: true }), viewOf(A))),
    6,
    'the other host restarted'
  )
  const claimWith = (view: Partial<HostView>) => claimOf(decide(claimInput({ local: own }), viewOf(A, view)))
  assert.equal(claimWith({ lostForMs: lost(B) }), 6, 'it died before its record left')
  assert.equal(claimWith({ hasLeft: (host) => host === B }), 6, 'it was revoked, and its record with it')
  assert.equal(claimWith({ lostForMs: lost(C) }), 1)
  assert.equal(claimOf(decide(claimInput({ local: own, claims: claimsOf([B, 5, 'failed']) }), viewOf(A))), 6)
})

test('opens ports that an equal claim closed once the host of that claim has left', () => {
  const own = { claim: 1, state: 'running', superseded: 1 } as const
  const input = claimInput({ local: own, claims: claimsOf([A, 1, 'running']) })
  assert.equal(claimOf(decide(input, viewOf(B))), null)
  assert.equal(claimOf(decide(input, viewOf(B, { hasLeft: (host) => host === A }))), 2)
})

test('gives up a claim of a generation that the winning version does not have', () => {
  const input = claimInput({ local: { claim: 2 ** 16 + 1, state: 'running', superseded: 0 } })
  assert.equal(claimOf(decide({ ...input, claims: claimsOf([B, 2, 'running']) }, viewOf(A))), null)
  assert.equal(claimOf(decide({ ...input, claims: claimsOf([B, 2, 'booting']) }, viewOf(A))), 3)
  assert.equal(claimOf(decide(input, viewOf(A))), 1)
  assert.equal(
    claimOf(decide({ ...input, isCaughtUp: false }, viewOf(A))),
    2 ** 16 + 1,
    'its record may be old'
  )
})

test('closed ports count as contact: a host loss that began earlier does not open them', () => {
  const own = { claim: 1, state: 'running', superseded: 5 } as const
  const shut = claimInput({ local: own, claims: claimsOf([B, 5, 'running']), supersededForMs: 300 })
  const wait = decide(shut, viewOf(A, { lostForMs: lost(B, C) }))
  assert.deepEqual([claimOf(wait), wait.retryInMs], [1, hostLossTimeoutMs - 300])
  // This also holds before the record of the other host arrives.
  assert.equal(claimOf(decide({ ...shut, claims: new Map() }, viewOf(A, { lostForMs: lost(B, C) }))), 1)
  const alone = { lostForMs: lost(B, C), isolated: true }
  assert.equal(claimOf(decide({ ...shut, supersededForMs: 2 * hostLossTimeoutMs }, viewOf(A, alone))), 1)
  assert.equal(
    claimOf(decide({ ...shut, supersededForMs: hostLossTimeoutMs }, viewOf(A, { lostForMs: lost(B, C) }))),
    6
  )
  assert.equal(claimOf(decide(shut, viewOf(A, { hasLeft: (host) => host === B }))), 6)
})

const states: readonly RunState[] = ['pending', 'booting', 'running', 'stopped', 'failed', 'refused']
const hosts = [A, B, C, Z]
const row = fc.record({ claim: fc.nat({ max: 200_000 }), state: fc.constantFrom(...states) })
const claimInputs: fc.Arbitrary<ClaimInput> = fc.record({
  name: fc.constant('x'),
  hosts: fc.shuffledSubarray(hosts, { minLength: 1, maxLength: 3 }),
  generation: fc.nat({ max: 2 }),
  restart: fc.constantFrom(...restartPolicies),
  claims: fc
    .dictionary(fc.constantFrom(...hosts), row)
    .map((rows) => new Map(Object.entries(rows) as [HostId, PeerClaim][])),
  local: fc.option(
    fc.record({
      claim: fc.nat({ max: 200_000 }),
      state: fc.constantFrom(...states),
      superseded: fc.nat({ max: 200_000 })
    })
  ),
  supersededBy: fc.option(fc.constantFrom(...hosts)),
  syncedSinceSuperseded: fc.boolean(),
  supersededForMs: fc.nat({ max: 2 * hostLossTimeoutMs }),
  isCaughtUp: fc.boolean()
})
const hostViews: fc.Arbitrary<HostView> = fc
  .record({
    self: fc.constantFrom(...hosts),
    lostFor: fc.dictionary(fc.constantFrom(...hosts), fc.nat({ max: 2 * hostLossTimeoutMs })),
    gone: fc.subarray(hosts),
    draining: fc.subarray(hosts),
    isolated: fc.boolean()
  })
  .map(({ self, lostFor, gone, draining, isolated }) =>
    viewOf(self, {
      lostForMs: (host) => lostFor[host] ?? null,
      hasLeft: (host) => gone.includes(host),
      isDraining: (host) => draining.includes(host),
      isolated
    })
  )

test('only listed hosts run an entity, and a new claim is higher than all valid known ones', async () => {
  await fc.assert(
    fc.property(claimInputs, hostViews, (input, view) => {
      const decision = decide(input, view)
      if (decision.kind === 'stand-down')
        return assert.ok(decision.retryInMs === null || decision.retryInMs >= 0)
      assert.ok(input.hosts.includes(view.self))
      if (!decision.isNew) return assert.equal(decision.claim, input.local?.claim)
      assert.equal(generationOf(decision.claim), input.generation)
      for (const [host, { claim }] of input.claims)
        if (input.hosts.includes(host) && generationOf(claim) <= input.generation)
          assert.ok(decision.claim > claim)
    })
  )
})

test('ignores claims of unlisted hosts and of future generations', async () => {
  await fc.assert(
    fc.property(claimInputs, hostViews, fc.constantFrom(...hosts), row, (input, view, liar, lie) => {
      const listed = input.hosts.includes(liar)
      if (listed && generationOf(lie.claim) <= input.generation) return
      const without = new Map(input.claims)
      without.delete(liar)
      const with_ = new Map([...without, [liar, lie] as const])
      assert.deepEqual(decide({ ...input, claims: with_ }, view), decide({ ...input, claims: without }, view))
      assert.equal(expectedRunner(runsOf(with_), input), expectedRunner(runsOf(without), input))
      assert.equal(nextClaim({ ...input, claims: with_ }), nextClaim({ ...input, claims: without }))
    })
  )
})

test('hosts with equal records make at most one new claim', async () => {
  await fc.assert(
    fc.property(claimInputs, (input) => {
      // All hosts see the same claims, including their own, and no host is lost.
      const decisions = input.hosts.map((self) => {
        const own = input.claims.get(self)
        const held = own !== undefined && own.claim > 0 && generationOf(own.claim) <= input.generation
        return decide(
          { ...input, isCaughtUp: true, local: held ? { ...own, superseded: 0 } : null },
          viewOf(self)
        )
      })
      // A host that refused the entity checks its room again; its claim counts only after that.
      const refused = (index: number): boolean =>
        input.claims.get(input.hosts[index] as HostId)?.state === 'refused'
      const fresh = decisions.filter(
        (decision, index) => decision.kind === 'run' && decision.isNew && !refused(index)
      )
      assert.ok(fresh.length <= 1)
    })
  )
})

test('boots at most two entities at once during a takeover', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom<RunState | null>('pending', 'booting', 'running', null), { maxLength: 12 }),
      (owns) => {
        const input = owns.map((state) =>
          claimInput({
            claims: claimsOf([A, 1, 'running']),
            local: state === null ? null : { claim: 2, state, superseded: 0 }
          })
        )
        const decisions = decideAll(input, viewOf(B, { lostForMs: lost(A) }))
        const booting = decisions.filter(
          (decision, index) => decision.kind === 'run' && owns[index] !== 'running'
        )
        const before = owns.filter((state) => state === 'pending' || state === 'booting').length
        assert.ok(booting.length <= Math.max(before, maxConcurrentTakeovers))
        if (before < maxConcurrentTakeovers)
          assert.equal(
            booting.length,
            Math.min(maxConcurrentTakeovers, owns.filter((state) => state !== 'running').length)
          )
      }
    )
  )
})

const orphan = claimInput({ claims: claimsOf([A, 1, 'running']) })

test('takeovers that cannot start delay the others only for their turn', () => {
  const decideAfter = (claimedForMs: number) => {
    const stuck = { ...orphan, claimedForMs, local: { claim: 2, state: 'pending', superseded: 0 } } as const
    return decideAll([stuck, stuck, orphan], viewOf(B, { lostForMs: lost(A) }))[2]
  }
  assert.partialDeepStrictEqual(decideAfter(takeoverTurnMs - 300), { kind: 'stand-down', retryInMs: 300 })
  assert.partialDeepStrictEqual(decideAfter(takeoverTurnMs), { kind: 'run', claim: 2 })
})

test('many entities of a lost host start in large batches, and those of a draining host in pairs', () => {
  const countNew = (booting: number, view: HostView): number => {
    const local = { claim: 2, state: 'booting', superseded: 0 } as const
    const inputs = Array.from({ length: 800 }, (_, i) => (i < booting ? { ...orphan, local } : orphan))
    return decideAll(inputs, view).filter((one) => one.kind === 'run' && one.isNew).length
  }
  assert.deepEqual(
    [0, 26, 25].map((booting) => countNew(booting, viewOf(B, { lostForMs: lost(A) }))),
    [50, 0, 25]
  )
  assert.equal(countNew(0, viewOf(B, { isDraining: (host) => host === A })), 2)
})

test('a new claim for a running machine does not wait for booting ones', () => {
  const boots = claimInput({
    claims: claimsOf([A, 1, 'running']),
    local: { claim: 2, state: 'booting', superseded: 0 }
  })
  const shut = claimInput({
    local: { claim: 1, state: 'running', superseded: 5 },
    syncedSinceSuperseded: true
  })
  const decisions = decideAll([boots, boots, shut], viewOf(B, { lostForMs: lost(A) }))
  assert.deepEqual(decisions.map(claimOf), [2, 2, 6])
})

/** Simulates three hosts that exchange records with every reachable host at each step, and boot in two seconds. */
class ClaimSimulation {
  now = 0
  readonly rows = new Map<HostId, Map<HostId, PeerClaim>>()
  readonly own = new Map<
    HostId,
    { claim: number; state: RunState; superseded: number; sinceMs: number } | null
  >()
  readonly dead = new Set<HostId>()
  readonly lostAt = new Map<string, number>()
  readonly startedAt = new Map<HostId, number>()
  group = new Map<HostId, number>()
  readonly list = [A, B, C]
  readonly restart: ClaimInput['restart']

  constructor(restart: ClaimInput['restart'] = 'failover') {
    this.restart = restart
    for (const host of this.list) this.start(host)
  }

  start(host: HostId): void {
    this.dead.delete(host)
    this.own.set(host, null)
    this.startedAt.set(host, this.now)
    const rows = new Map(this.rows.get(host))
    // A restarted host withdraws its former claim, unless the entity can start nowhere else.
    const claim = this.restart === 'failover' ? 0 : (rows.get(host)?.claim ?? 0)
    this.rows.set(host, rows.set(host, { claim, state: 'stopped' }))
  }

  injectFault(kind: string, host: HostId): void {
    if (kind === 'kill') this.dead.add(host)
    else if (kind === 'start' && this.dead.has(host)) this.start(host)
    else if (kind === 'cut') this.group.set(host, (this.group.get(host) ?? 0) + 1)
    else if (kind === 'heal') this.group = new Map()
  }

  reach(a: HostId, b: HostId): boolean {
    return !this.dead.has(a) && !this.dead.has(b) && this.group.get(a) === this.group.get(b)
  }

  step(stepMs: number): void {
    this.now += stepMs
    for (const a of this.list)
      for (const b of this.list) {
        if (a === b) continue
        const key = `${a} ${b}`
        if (this.reach(a, b)) this.lostAt.delete(key)
        else if (!this.lostAt.has(key)) this.lostAt.set(key, this.now)
      }
    for (const host of this.list) if (!this.dead.has(host)) this.#act(host)
  }

  runners(): HostId[] {
    return this.list.filter((host) => !this.dead.has(host) && this.own.get(host) != null)
  }

  #act(self: HostId): void {
    const others = this.list.filter((host) => host !== self)
    const mine = this.rows.get(self) as Map<HostId, PeerClaim>
    for (const other of others) {
      if (!this.reach(self, other)) continue
      const row = (this.rows.get(other) as Map<HostId, PeerClaim>).get(other)
      if (row !== undefined) mine.set(other, row)
    }
    const own = this.own.get(self) ?? null
    if (own !== null && own.state === 'pending' && this.now - own.sinceMs >= 2_000) own.state = 'running'
    const answered = others.some((other) => this.reach(self, other))
    const settled = answered || this.now - (this.startedAt.get(self) as number) >= hostLossTimeoutMs
    const decision = decide(
      claimInput({ restart: this.restart, claims: mine, local: own, isCaughtUp: settled }),
      viewOf(self, {
        lostForMs: (host) => {
          const at = this.lostAt.get(`${self} ${host}`)
          return at === undefined ? null : this.now - at
        },
        isolated: others.every((other) => !this.reach(self, other))
      })
    )
    if (decision.kind === 'stand-down') this.own.set(self, null)
    else if (decision.isNew)
      this.own.set(self, { claim: decision.claim, state: 'pending', superseded: 0, sinceMs: this.now })
    const now = this.own.get(self) ?? null
    if (now !== null) mine.set(self, { claim: now.claim, state: now.state })
    else if (this.restart === 'failover') mine.set(self, { claim: 0, state: 'stopped' })
  }
}

const faults = fc.array(
  fc.record({
    kind: fc.constantFrom('kill', 'start', 'cut', 'heal', 'wait'),
    host: fc.constantFrom(A, B, C),
    forMs: fc.integer({ min: 0, max: 25_000 })
  }),
  { maxLength: 15 }
)

test('after any kills and partitions exactly one host runs the entity, and keeps it', async () => {
  await fc.assert(
    fc.property(faults, fc.subarray([A, B, C], { minLength: 2 }), (events, living) => {
      const simulation = new ClaimSimulation()
      for (const { kind, host, forMs } of events) {
        simulation.injectFault(kind, host)
        for (let ms = 0; ms < forMs; ms += 500) simulation.step(500)
      }
      simulation.group = new Map()
      for (const host of [A, B, C]) {
        if (!living.includes(host)) simulation.dead.add(host)
        else if (simulation.dead.has(host)) simulation.start(host)
      }
      for (let ms = 0; ms < 60_000; ms += 500) simulation.step(500)
      const [runner, ...more] = simulation.runners()
      assert.ok(
        runner !== undefined && more.length === 0,
        `kept by ${simulation.runners().join(' and ') || 'nobody'}`
      )
      for (const host of [A, B, C]) if (simulation.dead.has(host)) simulation.start(host)
      for (let ms = 0; ms < 60_000; ms += 500) simulation.step(500)
      assert.deepEqual(simulation.runners(), [runner], 'returning hosts do not take it back')
    }),
    { numRuns: 300 }
  )
})

test('without failover, an entity runs on its own host only, after any kills and partitions', async () => {
  await fc.assert(
    fc.property(faults, (events) => {
      const simulation = new ClaimSimulation('on-failure')
      const pass = (forMs: number): void => {
        for (let ms = 0; ms < forMs; ms += 500) {
          simulation.step(500)
          assert.ok(simulation.runners().every((host) => host === A))
        }
      }
      for (const { kind, host, forMs } of events) {
        simulation.injectFault(kind, host)
        pass(forMs)
      }
      simulation.group = new Map()
      for (const host of simulation.list) if (simulation.dead.has(host)) simulation.start(host)
      pass(60_000)
      assert.deepEqual(simulation.runners(), [A])
    }),
    { numRuns: 300 }
  )
})

test('a machine whose kept files are copied leaves its host only when that host is lost', () => {
  const copied = (state: RunState): ClaimInput =>
    claimInput({ restart: 'on-failure', survivesHost: true, claims: claimsOf([A, 1, state]) })
  const afterSilence = (ms: number): HostView => viewOf(B, { lostForMs: (host) => (host === A ? ms : null) })
  for (const state of ['running', 'stopped', 'failed'] as const) {
    assert.partialDeepStrictEqual(decide(copied(state), afterSilence(hostLossTimeoutMs - 1)), {
      kind: 'stand-down',
      retryInMs: 1
    })
    assert.partialDeepStrictEqual(decide(copied(state), afterSilence(hostLossTimeoutMs)), {
      kind: 'run',
      claim: 2
    })
  }
  const group = Array.from({ length: maxConcurrentTakeovers + 1 }, () => copied('running'))
  assert.ok(decideAll(group, afterSilence(hostLossTimeoutMs)).every(({ kind }) => kind === 'run'))
})
