import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { withMove } from '#core/layout/edits.ts'
import { memoryOf } from '#core/layout/limits.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { withKeptPlaces } from '#core/files/kept-files.ts'
import { planChanges } from '#core/plan/plan.ts'
import { entityValueChanges } from '#core/plan/value-changes.ts'
import { entity, host, id, lan, meshes, rank, router, settle, topologies, topology } from '../topologies.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import type { Change } from '#core/plan/plan.ts'
import type { EntityFile, Spec, SpecEntity, Topology, TopologyNic } from '#core/spec/spec.ts'

const hosts = [host('A'), host('B')]
const lans = [lan('a', '10.0.0.0/24')]

function plan(before: Spec | null, wanted: Topology, on: readonly PlacementHost[] = hosts): Change[] {
  return planChanges(before, settle(wanted, on, before), placeEntities(wanted, on, before, rank))
}
const summary = (changes: readonly Change[]): string[] =>
  changes.map(({ kind, what, name, why }) => `${kind} ${what} ${name}: ${why}`)

test('planning an unchanged topology keeps everything', async () => {
  await fc.assert(
    fc.property(topologies, meshes, (wanted, on) => {
      const before = settle(wanted, on)
      const changes = plan(before, wanted, on)
      assert.deepEqual(new Set(changes.map(({ kind }) => kind)), new Set(['keep']))
      assert.equal(changes.length, wanted.lans.length + wanted.entities.length)
    })
  )
})

test('an unchanged topology changes nothing, wherever its machines run and however full their hosts are', async () => {
  await fc.assert(
    fc.property(topologies, meshes, fc.iterator(fc.nat(), { minLength: Infinity }), (wanted, mesh, draws) => {
      const before = settle(wanted, mesh)
      const draw = (count: number): number => (draws.next().value as number) % count
      const runners = new Map(before.entities.map((one) => [one.name, one.hosts[draw(one.hosts.length)]]))
      const runnerOf = ({ name }: SpecEntity) => runners.get(name) ?? null
      const full = mesh.map((one) => ({ ...one, freeMemoryMiB: draw(2) * draw(128) }))
      const placement = placeEntities(wanted, full, before, rank, undefined, undefined, runnerOf)
      const listsOf = ({ entities }: Spec) => entities.map(({ hosts: list }) => list)
      assert.deepEqual(listsOf(resolveTopology(wanted, placement, before)), listsOf(before))
    })
  )
})

test('a machine that grows or is pinned takes no memory from one that runs', () => {
  const machine = (name: string, more = {}) => entity(name, ['a'], { driver: 'uml', ...more })
  const before = settle(topology(lans, [machine('x'), machine('y')]), [host('A')])
  const full = [host('A', { freeMemoryMiB: 0 }), host('B')]
  const grown = machine('x', { memoryMiB: 2 * memoryOf(machine('x')) })
  const { entities } = settle(topology(lans, [grown, machine('y')]), full, before)
  assert.deepEqual(
    entities.map((one) => one.hosts[0]),
    [id('B'), id('A')]
  )
  const pinned = machine('z', { on: 'A' })
  assert.throws(() => settle(topology(lans, [pinned, machine('x'), machine('y')]), full, before), {
    message: /z cannot run on A, which is full/
  })
  assert.ok(settle(topology(lans, [pinned, machine('x')]), full, before))
})

test('after moves, an unchanged topology keeps everything', async () => {
  const mesh = ['A', 'B', 'C', 'D', 'E'].map((name) => host(name))
  const moves = fc.array(fc.tuple(fc.constantFrom('x', 'y'), fc.constantFrom(...mesh)), { maxLength: 6 })
  await fc.assert(
    fc.property(moves, fc.constantFrom([], ['A'], ['B', 'A']), (all, vswitch) => {
      const two = [lan('a', '10.0.0.0/24', { vswitch }), lan('b', '10.0.1.0/24')]
      const wanted = topology(two, [entity('x', ['a']), entity('y', ['a', 'b'])])
      const first = settle(wanted, mesh)
      const moved = all.reduce((spec, [name, to]) => withMove(spec, name, to.id), first)
      assert.deepEqual(summary(plan(moved, wanted, mesh).filter(({ kind }) => kind !== 'keep')), [])
    })
  )
})

test('a first plan adds each item once, and a last one removes each once', async () => {
  await fc.assert(
    fc.property(topologies, meshes, (wanted, on) => {
      const names = [...wanted.lans, ...wanted.entities].map(({ name }) => name)
      const first = plan(null, wanted, on)
      assert.deepEqual(
        first.map(({ kind, name }) => `${kind} ${name}`),
        ['net', ...names].map((name) => `add ${name}`)
      )
      const last = plan(settle(wanted, on), topology([], []), on)
      assert.deepEqual(
        last.map(({ kind, name }) => `${kind} ${name}`),
        names.map((name) => `remove ${name}`)
      )
    })
  )
})

test('each change has a reason', () => {
  const before = settle(
    topology(lans, [
      entity('goes', ['a'], { on: 'A' }),
      entity('grows', ['a'], { on: 'A' }),
      entity('moves', ['a'], { on: 'A' }),
      entity('stays', ['a'], { on: 'B' })
    ]),
    hosts
  )
  const wanted = topology(
    [...lans, lan('b', '10.0.1.0/24')],
    [
      entity('grows', ['a'], { on: 'A', memoryMiB: 128, run: 'true' }),
      entity('moves', ['a'], { on: 'B' }),
      entity('stays', ['a'], { on: 'B' }),
      entity('comes', ['b'], { on: 'B' })
    ]
  )
  const changes = plan(before, wanted)
  assert.deepEqual(summary(changes), [
    'keep lan a: unchanged',
    'add lan b: hosts with the most ports on it first',
    'restart entity grows: changed: memory, run; loses its files',
    'restart entity moves: moves: pinned by the file; loses its files',
    'keep entity stays: unchanged',
    'add entity comes: pinned by the file',
    'remove entity goes: no longer in the file'
  ])
  assert.deepEqual(changes.find(({ name }) => name === 'moves')?.hosts, [id('B')])
  assert.deepEqual(changes.at(-1)?.hosts, [id('A')])
})

test('a plan names unavailable hosts, and the new hosts of their entities', () => {
  const before = settle(topology(lans, [entity('free', ['a']), entity('fixed', ['a'], { on: 'A' })]), [
    host('A', { freeMemoryMiB: 8192 }),
    host('B', { load: 9 })
  ])
  const away = host('A', { available: false, unavailableWhy: 'does not answer' })
  const wanted = topology(lans, [entity('free', ['a']), entity('fixed', ['a'], { on: 'A' })])
  assert.deepEqual(summary(plan(before, wanted, [away, host('B')])).slice(1), [
    'restart entity free: moves: A does not answer; fails over to B; loses its files',
    'keep entity fixed: unchanged, stays on A, which does not answer'
  ])
})

test('pinning an entity to its current host does not restart it', () => {
  const before = settle(topology(lans, [entity('x', ['a'])]), [host('A')])
  assert.deepEqual(summary(plan(before, topology(lans, [entity('x', ['a'], { on: 'A' })]))), [
    'keep lan a: unchanged',
    'change entity x: changed: pinned, restart'
  ])
})

test('a change of links does not restart a machine', () => {
  const [plain, slow] = [{}, { link: { delayUs: 20_000 } }].map((link) => {
    const one = entity('x', ['a'], { on: 'A' })
    return topology(lans, [{ ...one, nics: one.nics.map((nic) => ({ ...nic, ...link })) }])
  }) as [Topology, Topology]
  assert.deepEqual(summary(plan(settle(plain, hosts), slow)), [
    'keep lan a: unchanged',
    'change entity x: changed: links'
  ])
  assert.deepEqual(summary(plan(settle(slow, hosts), plain)), [
    'keep lan a: unchanged',
    'change entity x: changed: links'
  ])
})

test('a vLAN changes with its subnet and with its vSwitch candidates', () => {
  const before = settle(topology(lans, [entity('x', ['a'], { on: 'A' })]), hosts)
  const renumbered = topology([lan('a', '10.9.0.0/24')], [entity('x', ['a'], { on: 'A' })])
  assert.deepEqual(summary(plan(before, renumbered)), [
    'change lan a: its subnet changed',
    'change entity x: changed: nics'
  ])
  const wider = topology(lans, [entity('x', ['a'], { on: 'A' }), entity('y', ['a'], { on: 'B' })])
  assert.deepEqual(summary(plan(before, wider)).slice(0, 1), [
    'change lan a: candidates of its vSwitch: hosts with the most ports on it first'
  ])
  const both = topology([lan('a', '10.9.0.0/24')], wider.entities)
  assert.equal(
    summary(plan(before, both))[0],
    'change lan a: its subnet changed; candidates of its vSwitch: hosts with the most ports on it first'
  )
})

test('compares values without regard to the order of keys, and bytes by content', async () => {
  assert.ok(isDeepEqual({ a: 1, b: [{ c: 2, d: 3 }] }, { b: [{ d: 3, c: 2 }], a: 1 }))
  assert.ok(!isDeepEqual({ a: [1, 2] }, { a: [2, 1] }))
  assert.ok(!isDeepEqual({ a: '1' }, { a: 1 }))
  assert.ok(!isDeepEqual(null, {}))
  await fc.assert(
    fc.property(fc.uint8Array(), fc.uint8Array(), (a, b) => {
      assert.ok(isDeepEqual({ data: a }, { data: a.slice() }))
      assert.equal(isDeepEqual({ data: a }, { data: b }), Buffer.compare(a, b) === 0)
    })
  )
})

test('routers change their neighbours without a restart', () => {
  const routing = { routing: 'bgp' as const }
  const two = [router('r', ['a'], routing), router('s', ['a'], routing)]
  const before = settle(topology(lans, two), hosts)
  const changes = plan(before, topology(lans, [...two, router('t', ['a'], routing)]))
  assert.deepEqual(
    changes.map(({ kind, name, why }) => [kind, name, kind === 'restart' ? why : '']),
    [
      ['keep', 'a', ''],
      ['change', 'r', ''],
      ['change', 's', ''],
      ['add', 't', '']
    ]
  )
})

test('the server of a vLAN learns of new machines without a restart', () => {
  const served = lans.map((one) => ({ ...one, services: { dhcp: '', dns: '' } }))
  const kinds = (from: Topology, to: Topology): string[] =>
    plan(settle(from, hosts), to).map(({ kind, name }) => `${kind} ${name}`)
  const r = router('r', ['a'])
  const x = entity('x', ['a'])
  const y = entity('y', ['a'])
  const before = topology(served, [r, x])
  assert.deepEqual(kinds(before, topology(served, [r, x, y])), ['keep a', 'change r', 'keep x', 'add y'])
  // The vHost gets the address of its DNS server in the same way.
  const after = kinds(topology(lans, [r, x]), before)
  assert.deepEqual(after, ['change a', 'restart r', 'change x'])
})

test('a router changes its policy rules without a restart, except for the first and the last', () => {
  const ruled = (...vias: readonly string[]): Topology => {
    const rules = vias.map((via) => ({ to: '10.9.0.0/16', via }))
    const ways = rules.length === 0 ? {} : { rules }
    return topology(lans, [router('r', ['a'], ways), router('s', ['a']), router('t', ['a'])])
  }
  const kinds = (from: Topology, to: Topology): string[] =>
    plan(settle(from, hosts), to).flatMap(({ name, kind }) => (name === 'r' ? [kind] : []))
  assert.deepEqual(kinds(ruled('s'), ruled('s')), ['keep'])
  assert.deepEqual(kinds(ruled('s'), ruled('t', 's')), ['change'])
  assert.deepEqual(kinds(ruled(), ruled('s')), ['restart'])
  assert.deepEqual(kinds(ruled('s'), ruled()), ['restart'])
})

test('a setting that is removed restarts the machine, as one that is added', () => {
  const plain = topology(lans, [entity('x', ['a'], { on: 'A' })])
  const settings = [
    { services: 'none' as const },
    { command: ['sleep', '9'] },
    { entrypoint: ['sh'] },
    { user: 'www' }
  ]
  for (const container of settings) {
    const changed = topology(lans, [entity('x', ['a'], { on: 'A', container })])
    for (const [from, to] of [
      [plain, changed],
      [changed, plain]
    ] as const)
      assert.equal(
        summary(plan(settle(from, hosts), to))[1],
        `restart entity x: changed: ${Object.keys(container).join()}; loses its files`
      )
  }
})

test('a plan says whether kept files stay', () => {
  const plain = entity('x', ['a'])
  const x = { ...plain, keep: true } as const
  const before = withKeptPlaces(settle(topology(lans, [x]), hosts), 1, null)
  const changesTo = (...entities: (typeof plain)[]): string[] =>
    summary(plan(before, topology(lans, entities))).filter((line) => line.includes('entity'))
  assert.equal(before.entities[0]?.restart, 'on-failure')
  assert.deepEqual(changesTo(x), ['keep entity x: unchanged'])
  assert.deepEqual(changesTo({ ...x, run: 'true' }), ['restart entity x: changed: run; keeps its files'])
  const changed = topology(lans, [{ ...x, run: 'true' }])
  const placement = placeEntities(changed, hosts, before, rank)
  const [, lost] = planChanges(before, settle(changed, hosts, before), placement, undefined, () => 'gone')
  assert.equal(lost?.why, 'changed: run; its kept files are lost with their host')
  assert.deepEqual(changesTo(plain), [
    'restart entity x: changed: restart, keep; its kept files go to the trash'
  ])
  assert.deepEqual(changesTo(), ['remove entity x: no longer in the file; its kept files go to the trash'])
})

test('a plan names each loss of a machine with `snapshot:`', () => {
  const note = { path: '/etc/note', mode: 0o644, data: new Uint8Array(1) }
  const x = entity('x', ['a'], { snapshotSeconds: 600, files: [note] })
  const before = settle(topology(lans, [x]), hosts)
  const [former] = before.entities as [SpecEntity]
  const fateOf = (fields: Partial<SpecEntity>): string => {
    const after = { ...before, entities: [{ ...former, run: 'true', ...fields }] }
    const placement = { entities: new Map(), lans: new Map() }
    const step = planChanges(before, after, placement).at(-1)
    return `${step?.why.replace(/^.*?; /, '')} (${step?.keptFiles})`
  }
  assert.equal(fateOf({}), 'keeps its files (kept)')
  assert.equal(fateOf({ files: [] }), 'keeps its files; loses its edits of /etc/note (kept)')
  assert.equal(fateOf({ image: { name: 'other', hash: null } }), 'loses its files (undefined)')
  assert.equal(fateOf({ users: true }), 'loses its files (undefined)')
  assert.match(fateOf({ driver: 'uml' }), /^keeps its files, except deletions.*\(undefined\)$/)
  assert.equal(fateOf({ hosts: former.hosts.slice(1) }), 'loses the changes since its last copy (undefined)')
  const { snapshotSeconds: _, ...plain } = x
  assert.match(
    plan(before, topology(lans, [{ ...plain, run: 'true' }])).at(-1)?.why ?? '',
    /loses its files$/
  )
  const full = hosts.map((one) => (one.id === former.hosts[0] ? { ...one, freeMemoryMiB: 1 } : one))
  const grown = plan(before, topology(lans, [{ ...x, driver: 'uml' }]), full).at(-1)
  assert.match(grown?.why ?? '', /last copy if its host has no room for it$/)
})

test('a plan names `snapshot:`, `mtu:` and `placement:`, and only the MTU restarts a machine', () => {
  const x = entity('x', ['a'])
  const changesTo = (wanted: Topology): string[] => summary(plan(settle(topology(lans, [x]), hosts), wanted))
  assert.deepEqual(changesTo(topology(lans, [{ ...x, snapshotSeconds: 600 }])), [
    'keep lan a: unchanged',
    'change entity x: changed: snapshot'
  ])
  assert.deepEqual(changesTo(topology([lan('a', '10.0.0.0/24', { mtu: 1_400 })], [x])), [
    'change lan a: changed: mtu',
    'restart entity x: the MTU of a vNIC changed; loses its files'
  ])
  const fixed = { ...topology(lans, [x]), placement: 'fixed' as const }
  assert.equal(changesTo(fixed)[0], `change violin ${fixed.name}: changed: placement`)
})

test('a vNIC on a vLAN with `mtu:` comes and goes without a restart', () => {
  const both = [...lans, lan('b', '10.0.1.0/24', { mtu: 9_000 })]
  const on = (names: string): Topology => topology(both, [entity('x', names.split(' '))])
  for (const [before, after] of [
    ['a', 'a b'],
    ['a b', 'a'],
    ['a', 'b']
  ] as const)
    assert.equal(plan(settle(on(before), hosts), on(after)).at(-1)?.kind, 'change')
})

test('a plan shows the old and new values of each change', () => {
  const motd = (text: string): EntityFile => ({ path: '/etc/motd', mode: 0o644, data: Buffer.from(text) })
  const nics = (ip: string, delayUs: number): TopologyNic[] => [
    { name: 'eth0', lan: 'a', ip, link: { delayUs } }
  ]
  const before = settle(
    topology(lans, [
      entity('h', ['a'], {
        on: 'A',
        nics: nics('10.0.0.5', 1_000),
        env: { GREETING: 'hi' },
        files: [motd('one')]
      })
    ]),
    hosts
  )
  const after = topology(lans, [
    entity('h', ['a'], { on: 'A', nics: nics('10.0.0.9', 2_000), memoryMiB: 96, files: [motd('two')] })
  ])
  assert.deepEqual(
    plan(before, after).flatMap(({ values = [] }) =>
      values.map(({ of, from, to }) => `${of}: ${from} → ${to}`)
    ),
    [
      'h eth0: 10.0.0.5 → 10.0.0.9',
      'h eth0 link delay: 1ms → 2ms',
      'h memory: 64 MiB → 96 MiB',
      'h env GREETING: (hidden) → null',
      'h /etc/motd: 3 bytes → 3 bytes, changed'
    ]
  )
})

test('a plan names a changed variable, and shows its value nowhere', () => {
  const [before, after] = ['former-word', 'later-word'].map((word) =>
    topology(
      [lan('a', '10.0.0.0/24')],
      [entity('h', ['a'], { env: { PASSWORD: word }, run: `login ${word}` })]
    )
  ) as [Topology, Topology]
  const steps = plan(settle(before, hosts), after)
  assert.deepEqual(
    steps.flatMap(({ values = [] }) => values.map(({ of }) => of)),
    ['h env PASSWORD', 'h run']
  )
  assert.doesNotMatch(JSON.stringify(steps), /-word/)
})

test('a plan counts the changed files of a large folder', () => {
  const withFiles = (count: number): Topology => {
    const paths = ['/etc/motd', ...Array.from({ length: count }, (_, index) => `/srv/app/${index}/file`)]
    const files = paths.map((path): EntityFile => ({ path, mode: 0o644, data: new Uint8Array(count) }))
    return topology(lans, [{ ...entity('x', ['a']), files }])
  }
  assert.deepEqual(plan(settle(withFiles(1), hosts), withFiles(20)).at(-1)?.values, [
    { of: 'x /etc/motd', from: '1 bytes', to: '20 bytes' },
    { of: 'x /srv/app', from: '1 files', to: '20 files, 20 changed' }
  ])
})

test('the order of the keys in a map is no changed value', () => {
  const [machine = assert.fail()] = settle(topology(lans, [entity('x', ['a'])]), hosts).entities
  const before = { ...machine, dependsOn: { db: 'healthy', cache: 'started' } } as const
  const after = { ...machine, dependsOn: { cache: 'started', db: 'healthy' } } as const
  assert.deepEqual(entityValueChanges(before, after), [])
})

test('an entity restarts if it leaves the host that runs it, whatever the first of its list', () => {
  const wanted = topology(lans, [entity('x', ['a'])])
  const before = settle(wanted, hosts)
  const [first, second] = before.entities[0]?.hosts ?? []
  const kindWithout = (away: typeof first): string | undefined => {
    const on = hosts.map((one) => ({ ...one, available: one.id !== away }))
    const placement = placeEntities(wanted, on, before, rank)
    return planChanges(before, settle(wanted, on, before), placement, () => second ?? null).at(-1)?.kind
  }
  assert.equal(kindWithout(first), 'change')
  assert.equal(kindWithout(second), 'restart')
})
