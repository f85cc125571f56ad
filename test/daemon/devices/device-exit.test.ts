import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import type { Exit } from '#core/networks/exits.ts'
import { type ProbeHistory, slowEvidenceMs } from '#core/networks/next-hop.ts'
import { DeviceExit } from '#daemon/devices/device-exit.ts'
import type { PeerState } from '#daemon/devices/wireguard.ts'

const exits: Exit[] = ['other', 'self'].map((name) => ({
  name,
  host: name as HostId,
  ipv4: name,
  ipv6: null
}))
const silent: ProbeHistory = { forwards: false, sinceMs: 0, untilMs: Infinity, lostProbes: 100 }

/** Returns the choice of a portal that is an exit itself, and whose other exit is silent. */
function portalWith(receivedBytes: () => number): DeviceExit {
  const peers = () => Promise.resolve(new Map([['key', { receivedBytes: receivedBytes() } as PeerState]]))
  return new DeviceExit('other', {
    self: 'self' as HostId,
    wireguard: { peers },
    isExit: () => true,
    historyOf: ({ name }) => (name === 'other' ? silent : null)
  })
}

test('a portal replaces a silent exit with itself only while packets of devices arrive', async () => {
  const online = portalWith(() => performance.now())
  const offline = portalWith(() => 1_000)
  const updates = Math.ceil(slowEvidenceMs / 1_000) + 3
  for (let count = 0; count < updates; count++) {
    await Promise.all([online.update(exits), offline.update(exits)])
    await setTimeout(1_000)
  }
  assert.deepEqual([online.address, offline.address], ['self', 'other'])
})
