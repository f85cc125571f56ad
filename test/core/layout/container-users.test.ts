import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rootOnlyWarnings, withContainerUsers } from '#core/layout/container-users.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { entity, host, lan, rank, topology } from '../topologies.ts'

test('users exclude no host of a container, and one that stays without them gets a warning', () => {
  const hosts = [{ ...host('A'), hasSubordinateIds: true }, host('B')]
  const driver = 'netns'
  const written = topology(
    [lan('l', '10.0.0.0/24')],
    [
      entity('pinned', ['l'], { driver, on: hosts[0]?.name ?? '' }),
      entity('free', ['l'], { driver }),
      entity('declines', ['l'], { driver, hasOnlyRoot: true })
    ]
  )
  const programs = new Map(written.entities.map(({ name }) => [name, 'ordinary'] as const))
  const decided = withContainerUsers(written, programs, hosts, null)
  const spec = resolveTopology(decided, placeEntities(decided, hosts, null, rank), null, new Map())
  assert.deepEqual(
    spec.entities.filter(({ users }) => users).map(({ name }) => name),
    ['pinned']
  )
  assert.match(rootOnlyWarnings(written, programs, spec, null).join(), /^free: .*--driver uml/)
})
