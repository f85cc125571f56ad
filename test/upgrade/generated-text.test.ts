/** A slice of release 0.1.0 must not restart its machines for the generated text of today's daemon. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Mac } from '#core/base/ids.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { localPart } from '#core/run/reconcile.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import { routingModes } from '#core/spec/words.ts'
import { legacySpec } from '#daemon/slices/legacy-spec.ts'
import type * as change from '#core/run/machine-change.ts'
import { entity, host, id, lan, rank, router, topology } from '../core/topologies.ts'
import { unpackRelease } from './release.ts'

using release = unpackRelease('0.1.0')
const source = join(release.folder, 'src')
const { partOf } = (await import(join(source, 'core/reconcile.ts'))) as { readonly partOf: typeof localPart }
const { sameMachine, isLiveChange } = (await import(join(source, 'slice/machines/change.ts'))) as {
  readonly sameMachine: typeof change.needsSameMachine
  readonly isLiveChange: typeof change.isLiveChange
}
const images = new Map([['router', 'ab'.repeat(32) as ImageHash]])
const macOf = (): Mac => '02:00:00:00:00:01' as Mac

/** Returns a router with all services, between a vLAN that it serves and one to which it translates. */
function served(more: Partial<TopologyEntity>): Topology {
  const services = { dhcp: 'r', dns: 'r', ra: 'r' }
  const lans = [lan('a', '10.0.1.0/24', { ipv6: 'fd00:1::/64', services }), lan('b', '10.0.2.0/24')]
  const rules = [{ to: '10.9.0.0/16', via: 's' }]
  const r = router('r', ['a', 'b'], { nat: 'b', multicast: 'pim', rules, ...more })
  return topology(lans, [r, router('s', ['a', 'b']), entity('x', ['a'])])
}

const text = (path: string, content: string): TopologyEntity['files'][number] => ({
  path,
  mode: 0o644,
  data: Buffer.from(content)
})
const own: Readonly<Record<string, Partial<TopologyEntity>>> = {
  'own files': {
    files: [
      text('/etc/nftables.conf', 'flush ruleset'),
      text('/etc/frr/frr.conf', 'router bgp 1'),
      text('/etc/dnsmasq.conf', 'port=0')
    ]
  },
  'a program that forwards': { click: '/usr/bin/click' }
}
const settings = { ...Object.fromEntries(routingModes.map((routing) => [routing, { routing }])), ...own }

for (const driver of ['netns', 'uml'] as const)
  for (const [name, more] of Object.entries(settings))
    test(`keeps machines of release 0.1.0 running: ${driver} with ${name}`, () => {
      const wanted = served({ driver, image: 'router', ...more })
      const spec = resolveTopology(wanted, placeEntities(wanted, [host('A')], null, rank), null, images)
      const claims = new Map(spec.entities.map((one) => [one.name, 1]))
      const record = { version: 1, hash: 'one' }
      const runs = partOf(id('A'), record, spec, claims, macOf)?.entities ?? []
      const today = localPart(id('A'), record, spec, claims, macOf)
      assert.ok(today !== null && runs.length === 3)
      for (const [at, desired] of legacySpec(today).entities.entries()) {
        const running = runs[at]
        assert.ok(running !== undefined)
        if (!sameMachine(running, desired) && !isLiveChange(running, desired))
          assert.deepEqual(desired, running)
      }
    })
