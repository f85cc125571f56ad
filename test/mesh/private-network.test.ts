/**
 * Closed networks: dialling into another network fails at once, with a clear error.
 */
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { NetworkMismatch } from '#mesh/contract.ts'
import { join, node, timeoutSignal } from './nodes.ts'

const key = new Uint8Array(32).fill(1)
const otherKey = new Uint8Array(32).fill(2)
const networks = { open: null, closed: key, 'other-key': otherKey } as const

const refusedFor = (why: RegExp) => (error: unknown) =>
  error instanceof ViolinError && error.code === 'refused' && why.test(error.message)

for (const [from, to, told, why] of [
  ['open', 'closed', 'closed', /a closed mesh, but this host has no network key/],
  ['closed', 'open', 'open', /an open mesh, but this host has a network key/],
  ['closed', 'other-key', 'other-key', /a closed mesh with another key/]
] as const) {
  // Repeated, because the first bytes are random, and so is how the other host interprets them.
  test(`dialling from a network that is ${from} into one that is ${to} fails at once and is reported once`, async () => {
    const mismatches: NetworkMismatch[] = []
    await using lost = await node('lost', {
      networkKey: networks[from],
      onNetworkMismatch: (mismatch) => void mismatches.push(mismatch)
    })
    const received: NetworkMismatch[] = []
    await using other = await node('other', {
      networkKey: networks[to],
      onNetworkMismatch: (mismatch) => void received.push(mismatch)
    })
    for (let tries = 0; tries < 12; tries++)
      await assert.rejects(lost.mesh.dial(other.mesh.addresses(), timeoutSignal()), refusedFor(why))
    assert.deepEqual(mismatches, [told])
    // Only the dialling host has to change something.
    assert.deepEqual(received, [])
  })
}

test('reports no mismatch once a member with the same key was reached', async () => {
  let times = 0
  await using member = await node('member', { networkKey: key, onNetworkMismatch: () => (times += 1) })
  await using other = await node('other', { networkKey: key })
  await using stranger = await node('stranger', { networkKey: otherKey })
  await join(member, other)
  const away = other.mesh.addresses()
  await other.mesh.close()
  await assert.rejects(
    member.mesh.dial(stranger.mesh.addresses(), timeoutSignal()),
    refusedFor(/another key/)
  )
  await assert.rejects(member.mesh.dial(away, timeoutSignal()), { code: 'nobody-reachable' })
  assert.equal(times, 0)
})

test('an open network closes connections that begin with unknown bytes', async () => {
  await using open = await node('open')
  const port = /tcp\/(\d+)/.exec(open.mesh.addresses()[0] ?? '')?.[1]
  const socket = connect(Number(port), '127.0.0.1')
  const ended = new Promise((resolve) => socket.once('close', resolve))
  // The length of a message that never arrives.
  socket.write(new Uint8Array(24).fill(100))
  socket.resume()
  await ended
})
