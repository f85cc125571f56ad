/** The previous release and this one relay for each other. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../../support/world.ts'
import { Lines } from '../../support/nat/lines.ts'
import { pingMember, tryPair } from '../../support/nat/pairs.ts'
import { Sites } from '../../support/nat/sites.ts'
import { unpackRelease } from './release.ts'

for (const previous of ['office', 'home'])
  test(`hosts behind NATs reach each other through a relay, with the previous release at ${previous}`, async () => {
    using release = unpackRelease()
    await using sites = await Sites.create([
      { nat: 'public', hosts: ['office'] },
      { nat: 'symmetric', hosts: ['home'] },
      { nat: 'symmetric', hosts: ['cafe'] }
    ])
    const { lab } = sites
    const office = lab.host('office')
    const home = lab.host('home')
    const cafe = lab.host('cafe')
    lab.host(previous).program = release.program
    await office.violin('init', '--name', 'office')
    await office.startDaemon()
    const token = await lab.invite(2)
    for (const host of [home, cafe]) {
      await host.violin('join', token, '--name', host.name, '--via', sites.outsideAddress(office))
      await host.startDaemon()
    }
    await until(
      'a connection',
      () => pingMember(cafe, home),
      ({ via }) => via === 'office'
    )
    const pair = await tryPair(cafe, home)
    assert.deepEqual(
      [pair.connection, pair.exec, pair.frames],
      ['relayed by office', true, 'relayed by office']
    )
  })

test('a transfer leaves a lossy relay although its receiver has the previous release', async (context) => {
  using release = unpackRelease()
  await using lines = await Lines.create()
  for (const name of ['one', 'right']) lines.lab.host(name).program = release.program
  await lines.filterDirect('drop')
  await lines.startNetwork()
  await lines.startTransfer()
  await lines.mbps(3)
  const [lossy = ''] = await lines.paths()
  const relay = lines.lab.host(lossy.replace('relayed by ', ''))
  await lines.filter(relay, 'meta l4proto udp numgen random mod 100 < 5 drop')
  const before = await lines.mbps(3)
  await until(
    'another relay',
    () => lines.paths(),
    ([path]) => path !== lossy
  )
  const after = await until(
    'a high rate',
    () => lines.mbps(3),
    (mbps) => mbps > 8
  )
  context.diagnostic(`${before} Mb/s, then ${after} Mb/s`)
})
