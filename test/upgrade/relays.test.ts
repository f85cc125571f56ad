/** Hosts of release 0.1.0 in a mesh with hosts behind NATs: members as before, and no relays. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { until } from '../e2e/world.ts'
import { pingMember, tryPair } from '../net/nat/pairs.ts'
import { Sites } from '../net/nat/sites.ts'
import { unpackRelease } from './release.ts'

test('a host of release 0.1.0 relays nothing, and works with relayed hosts in one mesh', async () => {
  using release = unpackRelease('0.1.0')
  await using sites = await Sites.create([
    { nat: 'public', hosts: ['former'] },
    { nat: 'public', hosts: ['office'] },
    { nat: 'cone', hosts: ['home'] },
    { nat: 'cone', hosts: ['cafe'] }
  ])
  const host = (name: string): (typeof sites.lab.hosts)[0] => sites.lab.host(name)
  host('former').program = release.program
  await host('former').violin('init', '--name', 'former')
  await host('former').startDaemon()
  const token = await sites.lab.invite(3)
  // Release 0.1.0 leaves public addresses out of its invites.
  const via = sites.outsideAddress(host('former'))
  const join = async (name: string): Promise<void> => {
    await host(name).violin('join', token, '--name', name, '--via', via)
    await host(name).startDaemon()
  }
  await join('home')
  await join('cafe')
  const ping = () => pingMember(host('home'), host('cafe'))
  assert.equal((await ping()).path, 'none')
  await join('office')
  const after = await until('a connection by the new member', ping, ({ path }) => path !== 'none')
  assert.deepEqual([after.path, after.via], ['relayed', 'office'])
  const pair = await tryPair(host('home'), host('former'))
  assert.deepEqual([pair.connection, pair.exec, pair.frames], ['direct', true, 'direct'])
  const rows = (await host('former').json('hosts')) as HostRow[]
  assert.deepEqual(
    rows.map(({ state }) => state),
    ['alive', 'alive', 'alive', 'alive']
  )
})
