/** Members of a private network rest in a mesh with the previous release. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, show, until } from '../../support/world.ts'
import { listen, stream } from '../networks/group-lab.ts'
import { becomesSilent, firstReplyMs, foundHome, keepPinging } from '../networks/resting-lab.ts'
import { unpackRelease } from './release.ts'

for (const [who, older] of Object.entries({ vSwitch: 'h1', follower: 'h3' }))
  test(`members rest and fail over with the ${who} of the previous release`, async (t) => {
    using release = unpackRelease()
    await using lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
    lab.host(older).program = release.program
    const [h1, h2, h3, h4] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
    const addressOf = await foundHome(lab)
    if (who === 'follower') {
      using _pings = keepPinging(h4, addressOf(h1))
      await becomesSilent(h3)
    }
    for (const host of [h2, h4]) await becomesSilent(host)
    h1.disconnect()
    t.diagnostic(`first reply after ${await firstReplyMs(h4, addressOf(h3))} ms`)
  })

for (const [who, older] of Object.entries({ vSwitch: 'h1', follower: 'h3' }))
  test(`a ${who} of the previous release exchanges unicast and multicast packets with all members`, async () => {
    using release = unpackRelease()
    await using lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
    const old = lab.host(older)
    const h2 = lab.host('h2')
    const h4 = lab.host('h4')
    old.program = release.program
    const addressOf = await foundHome(lab)
    for (const from of lab.hosts)
      for (const to of lab.hosts) if (from !== to) await firstReplyMs(from, addressOf(to))
    for (const [sender, listeners] of [
      [h4, [old, h2]],
      [old, [h2, h4]]
    ] as const) {
      using _stream = stream(sender, addressOf(sender), '239.7.7.7')
      for (const host of listeners) {
        using listener = listen(host, '239.7.7.7')
        await listener.gets(100)
      }
    }
    assert.equal((await show(h2, 'home')).lans[0]?.vswitch.active, 'h1')
    if (who === 'vSwitch') return
    using _pings = keepPinging(h4, addressOf(old))
    await until(
      'the shortcut that the vSwitch grants',
      () => show(h4, 'home'),
      ({ paths = [] }) =>
        paths.some(({ hosts, shortcuts = [] }) => hosts.toSorted().join() === 'h3,h4' && shortcuts.length > 0)
    )
  })
