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

test('a machine with a built image gets users if that excludes none of its hosts', () => {
  const hosts = [{ ...host('A'), hasSubordinateIds: true }, host('B')]
  const driver = 'netns'
  const on = hosts[0]?.name ?? ''
  const written = topology(
    [lan('l', '10.0.0.0/24')],
    [
      entity('pinned', ['l'], { driver, image: 'course', on }),
      entity('free', ['l'], { driver, image: 'course' }),
      entity('router', ['l'], { driver, image: 'router', on })
    ]
  )
  const programs = new Map(written.entities.map(({ name }) => [name, 'no container'] as const))
  const decided = withContainerUsers(written, programs, hosts, null)
  assert.deepEqual(
    decided.entities.filter(({ users }) => users).map(({ name }) => name),
    ['pinned']
  )
})
