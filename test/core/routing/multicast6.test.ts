import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { withPower } from '#core/layout/edits.ts'
import { addNic, removeNic } from '#core/layout/nics.ts'
import { planChanges } from '#core/plan/plan.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { multicast6Path } from '#core/routing/config-paths.ts'
import { withoutMulticast6 } from '#core/routing/multicast-tree.ts'
import { servicesOf } from '#core/routing/services.ts'
import { machineSpecOf } from '#core/run/reconcile.ts'
import { startScript } from '#process/services/start-script.ts'
import type { Mac } from '#core/base/ids.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { entity, lan, nobody, router, topology } from '../topologies.ts'

const macOf = (): Mac => '' as Mac
const images = new Map([['router', 'ab'.repeat(32) as ImageHash]])
const resolve = (wanted: Topology): Spec => resolveTopology(wanted, nobody, null, images)
const pim = { multicast: 'pim' as const }
const six = (name: string, at: number) => lan(name, `10.0.${at}.0/24`, { ipv6: `fd00:${at}::/64` })

function of(spec: Spec, name: string): SpecEntity {
  return spec.entities.find((one) => one.name === name) as SpecEntity
}

function scriptOf(spec: Spec, name: string): string {
  const file = servicesOf(spec, of(spec, name), macOf).files.find(({ path }) => path === multicast6Path)
  return file === undefined ? '' : new TextDecoder().decode(file.data)
}

/** Returns the routes in a router's script: from one vLAN to others, and whether it checks those for listeners. */
function routesOf(
  spec: Spec,
  self: SpecEntity
): { from: string; to: { lan: string; sendsQueries: boolean }[] }[] {
  if (self.stopped === true) return []
  const script = scriptOf(spec, self.name)
  const lanOf = (nic: string): string => self.nics.find(({ name }) => name === nic)?.lan as string
  return [...script.matchAll(/^mroute from (\S+) group ff00::\/8 to (.+)$/gm)].map(([, from, to]) => ({
    from: lanOf(from as string),
    to: (to as string).split(' ').map((nic) => {
      const sendsQueries = script.includes(`IP6-SENDTO:[ff02::1%${nic}]:58`)
      assert.equal(
        sendsQueries,
        script.includes(`oifname "${nic}" `),
        'only vLANs with a query count listeners'
      )
      assert.equal(
        sendsQueries,
        script.includes(`iifname "${nic}" ip6 hoplimit 1 icmpv6 type mld-listener-report update`)
      )
      return { lan: lanOf(nic), sendsQueries }
    })
  }))
}

/** Counts the copies of a datagram on each vLAN; `listening`: vLANs with listeners, or null for all. */
function flood(spec: Spec, source: string, listening: ReadonlySet<string> | null): Map<string, number> {
  const routes = spec.entities.flatMap((one) =>
    routesOf(spec, one).map((route) => ({ by: one.name, ...route }))
  )
  const arrivals = new Map<string, number>()
  const queue = [{ on: source, by: '' }]
  for (const { on, by } of queue) {
    arrivals.set(on, (arrivals.get(on) ?? 0) + 1)
    assert.ok(queue.length < 10_000, 'the datagram loops')
    for (const route of routes)
      if (route.from === on && route.by !== by)
        for (const { lan: next, sendsQueries } of route.to)
          if (!sendsQueries || listening === null || listening.has(next))
            queue.push({ on: next, by: route.by })
  }
  return arrivals
}

/** Returns the vLANs with IPv6 that multicast routers connect to the source. */
function reachable(spec: Spec, source: string): Set<string> {
  const found = new Set([source])
  const isSix = (name: string): boolean =>
    spec.lans.some((one) => one.name === name && one.ipv6 !== undefined)
  const routers = spec.entities
    .filter((one) => one.kind === 'router' && one.multicast !== undefined && one.driver === 'netns')
    .filter((one) => one.click === undefined && one.stopped !== true)
    .map((one) => one.nics.map((nic) => nic.lan).filter(isSix))
  for (const name of found)
    for (const lans of routers)
      if (isSix(name) && lans.includes(name)) for (const next of lans) found.add(next)
  return found
}

/** Arbitrary networks of up to seven vLANs and nine routers, some of which cannot forward IPv6 multicast. */
const networks: fc.Arbitrary<Spec> = fc
  .record({
    lans: fc.array(fc.boolean(), { minLength: 1, maxLength: 7 }),
    routers: fc.array(
      fc.record({
        nics: fc.array(fc.nat({ max: 6 }), { minLength: 1, maxLength: 4 }),
        can: fc.constantFrom('yes', 'yes', 'yes', 'yes', 'uml', 'click', 'unasked', 'stopped')
      }),
      { maxLength: 9 }
    ),
    rendezvous: fc.nat({ max: 8 })
  })
  .map(({ lans, routers, rendezvous }) => {
    const entities = routers.map(({ nics, can }, at): TopologyEntity =>
      router(
        `r${at}`,
        nics.map((nic) => `lan${nic % lans.length}`),
        {
          ...(can === 'unasked' ? {} : pim),
          ...(can === 'click' ? { click: '/click' } : {}),
          driver: can === 'uml' ? 'uml' : 'netns',
          image: 'router'
        }
      )
    )
    const plain = lans.map((one, at) =>
      one ? six(`lan${at}`, at + 1) : lan(`lan${at}`, `10.0.${at + 1}.0/24`)
    )
    const point = entities[rendezvous]?.multicast === undefined ? {} : { rendezvous: `r${rendezvous}` }
    const spec = resolve({ ...topology(plain, entities), ...point })
    return routers.reduce(
      (made, { can }, at) => (can === 'stopped' ? withPower(made, `r${at}`, false) : made),
      spec
    )
  })

test('an IPv6 multicast reaches every routed vLAN with listeners exactly once', async () => {
  await fc.assert(
    fc.property(networks, fc.nat({ max: 6 }), fc.array(fc.nat({ max: 6 })), (spec, source, listeners) => {
      const from = spec.lans[source % spec.lans.length]?.name as string
      const all = flood(spec, from, null)
      assert.deepEqual([...all.keys()].toSorted(), [...reachable(spec, from)].toSorted())
      assert.ok([...all.values()].every((times) => times === 1))
      const listening = new Set(listeners.map((at) => `lan${at}`))
      const some = flood(spec, from, listening)
      for (const name of reachable(spec, from)) if (listening.has(name)) assert.equal(some.get(name), 1)
      // Traffic without listeners reaches only vLANs on which several routers meet.
      const passing = spec.entities.filter((one) => routesOf(spec, one).length > 0)
      for (const name of some.keys()) {
        const routers = passing.filter((one) => routesOf(spec, one).some((route) => route.from === name))
        assert.ok(name === from || listening.has(name) || routers.length > 1)
      }
    }),
    { numRuns: 500 }
  )
})

const ring = resolve(
  topology(
    [six('a', 1), six('b', 2), six('c', 3), six('ab', 4), six('bc', 5), six('ca', 6)],
    [
      entity('x', ['a']),
      router('r', ['a', 'ab', 'ca'], pim),
      router('s', ['b', 'ab', 'bc'], pim),
      router('t', ['c', 'bc', 'ca'], pim)
    ]
  )
)

test('the multicast tree starts at the rendezvous point, or at another router if that is stopped', () => {
  const routes = (spec: Spec, name: string) => routesOf(spec, of(spec, name)).map(({ from }) => from)
  assert.deepEqual(routes(ring, 'r'), ['a', 'ab', 'ca'])
  assert.deepEqual(routes(ring, 's'), ['ab', 'b', 'bc'])
  assert.deepEqual(routes(ring, 't'), ['ca', 'c'])
  const without = withPower(ring, 'r', false)
  assert.deepEqual(routes(without, 's'), ['b', 'ab', 'bc'])
  assert.deepEqual(routes(without, 't'), ['bc', 'c', 'ca'])
  assert.deepEqual(withPower(without, 'r', true), ring)
})

test('running routers change to another multicast tree without a restart', () => {
  const stopped = withPower(ring, 'r', false)
  const kinds = planChanges(ring, stopped, nobody).flatMap(({ kind, what, name }) =>
    what === 'entity' && name !== 'r' ? [[name, kind]] : []
  )
  assert.deepEqual(kinds, [
    ['x', 'keep'],
    ['s', 'change'],
    ['t', 'change']
  ])
  const { spec, nic } = addNic(ring, 's', { lan: 'c' })
  assert.deepEqual(scriptOf(removeNic(spec, 's', nic.name), 't'), scriptOf(ring, 't'))
})

test('reports the routers in virtual machines that cannot forward IPv6 multicast', () => {
  const uml = { ...pim, driver: 'uml' as const, image: 'router' }
  const lans = [six('a', 1), six('b', 2), lan('c', '10.0.3.0/24')]
  const spec = resolve(
    topology(lans, [
      router('r', ['a', 'b'], uml),
      router('s', ['a', 'c'], uml),
      router('t', ['a', 'b'], pim),
      router('u', ['a', 'b'], { driver: 'uml', image: 'router' })
    ])
  )
  assert.deepEqual(withoutMulticast6(spec), ['r'])
  assert.equal(scriptOf(spec, 'r'), '')
})

test('a router with IPv6 only runs no multicast daemon of FRR', () => {
  const only = { name: 'a', ipv6: 'fd00:1::/64', vswitch: [] }
  const spec = resolve(
    topology([only, { ...only, name: 'b', ipv6: 'fd00:2::/64' }], [router('r', ['a', 'b'], pim)])
  )
  const { files } = servicesOf(spec, of(spec, 'r'), macOf)
  const start = startScript(machineSpecOf(spec, of(spec, 'r'), macOf))
  assert.deepEqual(
    files.map(({ path }) => path),
    [multicast6Path]
  )
  assert.equal(start, `set -e\nsh -e ${multicast6Path}\n`)
})

test('a router with IPv4 starts even if the kernel has no IPv6 multicast routing', () => {
  const ends = (ipv4: boolean): RegExpMatchArray | null => {
    const lans = ['a', 'b'].map((name, at) => ({
      name,
      ipv6: `fd00:${at}::/64`,
      ...(ipv4 ? { subnet: `10.0.${at}.0/24` } : {}),
      vswitch: []
    }))
    return (scriptOf(resolve(topology(lans, [router('r', ['a', 'b'], pim)])), 'r') ?? '').match(
      /MROUTE;.*exit (\d)/
    )
  }
  assert.deepEqual([ends(true)?.[1], ends(false)?.[1]], ['0', '1'])
})

test('a router reports what it lacks for IPv6 multicast, and starts no daemon', () => {
  // Without programs, only the checks at the start of the script can run.
  const { status, stdout } = spawnSync('/bin/sh', ['-e'], {
    input: scriptOf(ring, 'r'),
    env: { PATH: '/nowhere' },
    encoding: 'utf8'
  })
  assert.equal(status, 1)
  assert.match(
    stdout,
    /^it can forward no IPv6 multicast: (its image has no smcrouted; build it with smcroute|.*MROUTE; .*)\n$/
  )
})
