/** Members of a private network rest in a mesh with the previous release. */
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs } from '../../support/world.ts'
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
