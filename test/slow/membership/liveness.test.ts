import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { bytes, join, node, timeoutSignal, text } from '../../mesh/nodes.ts'
import { relayTo } from '../../mesh/relay.ts'
import type { HostId } from '#core/base/ids.ts'
import { isAcknowledged } from '#syscalls/sockets/tcp.ts'

/** Faster than the defaults of 1 s and 2.5 s, to keep the tests short. */
const quick = { pingIntervalMs: 50, pingTimeoutMs: 250, minRedialDelayMs: 20, maxRedialDelayMs: 100 }

interface Child extends AsyncDisposable {
  readonly id: HostId
  readonly addresses: readonly string[]
  kill(signal: NodeJS.Signals): void
  readonly ended: Promise<unknown>
}

/** Starts a member in its own process, which a test can kill. */
async function child(seed: string, port: number, remembered: readonly string[] = []): Promise<Child> {
  const file = new URL('../../mesh/member.ts', import.meta.url).pathname
  const started = spawn(process.execPath, [file, seed, String(port), ...remembered], {
    stdio: ['pipe', 'pipe', 'inherit']
  })
  const ended = once(started, 'exit')
  const [line] = (await once(createInterface(started.stdout), 'line', { signal: timeoutSignal() })) as [
    string
  ]
  const { id, addresses } = JSON.parse(line) as { id: HostId; addresses: string[] }
  return {
    id,
    addresses,
    ended,
    kill: (signal) => started.kill(signal),
    [Symbol.asyncDispose]: async () => {
      started.kill('SIGKILL')
      await ended
    }
  }
}

const portOf = (addresses: readonly string[]): number => Number(/tcp\/(\d+)/.exec(addresses[0] ?? '')?.[1])

test('a killed member is lost at once, and reconnected after a restart', async () => {
  // These pings are too slow for the test: only the kernel's reset can reveal the loss.
  await using a = await node('a', { bounds: { ...quick, pingIntervalMs: 60_000, pingTimeoutMs: 60_000 } })
  let port = 0
  {
    await using b = await child('b', 0)
    port = portOf(b.addresses)
    await a.mesh.dial(b.addresses, timeoutSignal())
    await a.event('member-connected', b.id)
    b.kill('SIGKILL')
    await a.event('member-disconnected', b.id)
    assert.deepEqual(a.mesh.members(), [])
    a.forget()
  }
  // It knows no peers: the host that lost it dials.
  await using b = await child('b', port)
  await a.event('member-connected', b.id)
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('x'), timeoutSignal())), 'x')
})

test('a stalled member is lost after the ping time-out, and reconnected when it resumes', async () => {
  await using a = await node('a', { bounds: quick })
  await using b = await child('b', 0)
  await a.mesh.dial(b.addresses, timeoutSignal())
  await a.event('member-connected', b.id)
  b.kill('SIGSTOP')
  await a.event('member-disconnected', b.id)
  a.forget()
  b.kill('SIGCONT')
  await a.event('member-connected', b.id)
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('x'), timeoutSignal())), 'x')
})

test('a request outlasts a short stall of a member whose kernel answers, but a long stall ends the connection', async () => {
  const pingTimeoutMs = 1_000
  await using a = await node('a', { bounds: { ...quick, pingTimeoutMs }, isAcknowledged })
  await using b = await child('b', 0)
  await a.mesh.dial(b.addresses, timeoutSignal())
  await a.event('member-connected', b.id)
  b.kill('SIGSTOP')
  const resumed = setTimeout(2 * pingTimeoutMs).then(() => b.kill('SIGCONT'))
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('x'), timeoutSignal())), 'x')
  await resumed
  b.kill('SIGSTOP')
  await a.event('member-disconnected', b.id)
})

test('both sides notice a path that drops everything silently', async () => {
  await using a = await node('a', { bounds: quick })
  await using b = await node('b', { bounds: quick })
  await using path = await relayTo(b)
  await a.mesh.dial([path.address], timeoutSignal())
  await Promise.all([a.event('member-connected', b.id), b.event('member-connected', a.id)])
  path.silence()
  await Promise.all([a.event('member-disconnected', b.id), b.event('member-disconnected', a.id)])
  // They reconnect by the addresses that they exchanged before.
  a.forget()
  await a.event('member-connected', b.id)
})

test('redials neither a member that was disconnected on purpose nor one that refuses', async () => {
  await using a = await node('a', { bounds: quick })
  const refusing = { member: true }
  await using b = await node('b', { bounds: quick, admit: () => refusing.member })
  await join(a, b)
  refusing.member = false
  await b.mesh.hangUp(a.id)
  assert.deepEqual(b.mesh.members(), [])
  // The other side dials once, is refused, and stops.
  await a.event('member-disconnected', b.id)
  await a.logs('peer not reached')
  assert.deepEqual([a.mesh.members(), b.mesh.members()], [[], []])
})

test('dials known peers at the start, and missing ones again later', async () => {
  await using b = await node('b')
  await using a = await node('a', { knownPeers: () => [{ id: b.id, addresses: b.mesh.addresses() }] })
  await Promise.all([a.event('member-connected', b.id), b.event('member-connected', a.id)])
  const gone = await node('c')
  const addresses = gone.mesh.addresses()
  await gone.mesh.close()
  await using d = await node('d', {
    knownPeers: () => [{ id: gone.id, addresses }],
    bounds: { ...quick, redialIntervalMs: 50 }
  })
  await d.logs('peer not reached')
  await using c = await node('c', { listen: [`/ip4/127.0.0.1/tcp/${portOf(addresses)}`] })
  await d.event('member-connected', c.id)
})

test('measures the round trip to a member, until it disconnects', async () => {
  await using a = await node('a')
  const b = await node('b')
  await join(a, b)
  assert.equal(a.mesh.rttMs(a.id), null)
  await new Promise<void>((resolve) => {
    const check = setInterval(() => {
      if (a.mesh.rttMs(b.id) === null) return
      clearInterval(check)
      resolve()
    }, 5)
  })
  assert.ok((a.mesh.rttMs(b.id) ?? 0) > 0)
  await b.mesh.close()
  await a.event('member-disconnected', b.id)
  assert.equal(a.mesh.rttMs(b.id), null)
})

test('a process exits after closing its mesh', async () => {
  await using b = await child('b', 0)
  b.kill('SIGTERM')
  assert.deepEqual(await b.ended, [0, null])
})

test('a peer that is pinged rarely is lost as soon as a request gets no answer', async () => {
  await using a = await node('a', { bounds: quick })
  await using b = await child('b', 0)
  a.mesh.pingRarely({ isRare: () => true, watchedMs: Infinity, needed: () => new Set() })
  await a.mesh.dial(b.addresses, timeoutSignal())
  await a.event('member-connected', b.id)
  await a.mesh.ping(b.id, timeoutSignal())
  // The first ping of the connection has its answer.
  while (a.mesh.rttMs(b.id) === null) await setTimeout(10)
  b.kill('SIGSTOP')
  await setTimeout(4 * quick.pingTimeoutMs)
  assert.deepEqual(a.mesh.members(), [b.id])
  await assert.rejects(a.mesh.request(b.id, 'load', bytes('?'), timeoutSignal()), /the peer is silent/)
  await a.event('member-disconnected', b.id)
})

test('a silent connection ends if it is spare for both peers, and is not dialled again', async () => {
  const bounds = { ...quick, pingTimeoutMs: 10_000, rarePingIntervalMs: 1_000, enoughConnections: 0 }
  await using a = await node('a', { bounds })
  await using spare = await node('spare', { bounds })
  await using needed = await node('needed', { bounds })
  const rare = { isRare: () => true, watchedMs: Infinity }
  a.mesh.pingRarely({ ...rare, needed: () => new Set([needed.id]) })
  for (const { mesh } of [spare, needed]) mesh.pingRarely({ ...rare, needed: () => new Set() })
  await join(a, needed)
  await join(a, spare)
  await Promise.all([a.event('member-disconnected', spare.id), spare.event('member-disconnected', a.id)])
  // A further ping takes much longer than a redial would.
  const receivedAt = a.mesh.lastReceivedAt(needed.id) as number
  while ((a.mesh.lastReceivedAt(needed.id) as number) < receivedAt + 1_500) await setTimeout(20)
  assert.deepEqual(a.mesh.members(), [needed.id])
  assert.equal(a.lost().filter((peer) => peer === spare.id).length, 1)
})
