import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lpStream, streamPair } from '@libp2p/utils'
import type { Connection, Stream } from '@libp2p/interface'
import type { HostId } from '#core/base/ids.ts'
import { maxRelayed, maxRelayedPerMember } from '#mesh/bounds.ts'
import { Relay, relayResponse, setupLimits } from '#mesh/connections/relay.ts'
import { bytes, timeoutSignal } from '../nodes.ts'

const target = 'target' as HostId

interface RelayWorld {
  /** Requests a connection to the target as a member; returns the member's stream if the relay connects it. */
  readonly connect: (member: string) => Promise<Stream | null>
  /** Resolves when the relay has ended as many connections as were closed. */
  readonly ended: (count: number) => Promise<void>
}

/** Starts a relay that is connected to every member. */
function relayWorld(signal: AbortSignal): RelayWorld {
  let finished = 0
  const connection = { newStream: async () => (await streamPair())[0] } as unknown as Connection
  const options = { directConnection: () => connection, relayedProtocol: 'relayed', isPermitted: () => true }
  const relay = new Relay(options, signal)
  return {
    connect: async (member) => {
      const [near, far] = await streamPair()
      const from = { remotePeer: { toString: () => member } } as unknown as Connection
      void relay.serve(far, from).finally(() => finished++)
      const wire = lpStream(near, setupLimits)
      await wire.write(bytes(target), { signal: timeoutSignal() })
      const [response] = (await wire.read({ signal: timeoutSignal() })).subarray()
      return response === relayResponse.connected ? wire.unwrap() : null
    },
    ended: async (count) => {
      for (
        const timeout = timeoutSignal();
        finished < count;
        await new Promise((resolve) => setTimeout(resolve, 5))
      )
        timeout.throwIfAborted()
    }
  }
}

test('a member with too many relayed connections gets no more until one ends, and others still do', async () => {
  const closing = new AbortController()
  const { connect, ended } = relayWorld(closing.signal)
  const streams = await Promise.all(Array.from({ length: maxRelayedPerMember }, () => connect('greedy')))
  assert.ok(streams.every((stream) => stream !== null))
  assert.equal(await connect('greedy'), null)
  assert.notEqual(await connect('modest'), null)
  // The refused request has ended, too.
  streams[0]?.abort(new Error('done'))
  await ended(2)
  assert.notEqual(await connect('greedy'), null)
  closing.abort()
})

test('a host relays a limited number of connections for all members together', async () => {
  const closing = new AbortController()
  const { connect } = relayWorld(closing.signal)
  const members = Array.from({ length: maxRelayed }, (_, index) => `member ${index % 16}`)
  const streams = await Promise.all(members.map(connect))
  assert.ok(streams.every((stream) => stream !== null))
  assert.equal(await connect('another'), null)
  closing.abort()
})
