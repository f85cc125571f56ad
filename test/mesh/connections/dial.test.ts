import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { withPeer } from '#mesh/addresses.ts'
import { bytes, node, text, timeoutSignal } from '../nodes.ts'

/** Returns addresses that accept a connection and never answer, and the connections that they get. */
async function silentAddresses(
  t: TestContext,
  count: number
): Promise<{ addresses: string[]; sockets: Socket[] }> {
  const sockets: Socket[] = []
  const addresses: string[] = []
  for (let i = 0; i < count; i++) {
    const server = createServer((socket) => sockets.push(socket.on('error', () => undefined).resume()))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => void server.close())
    addresses.push(`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`)
  }
  return { addresses, sockets }
}

test('reaches a peer behind 15 silent addresses, and closes the other attempts', async (t) => {
  await using a = await node('a')
  await using b = await node('b')
  const { addresses, sockets } = await silentAddresses(t, 15)
  b.mesh.serve('echo', { maxRequestBytes: 16 }, async (body) => body)
  assert.equal(
    await a.mesh.dial([...withPeer(b.id, addresses), ...b.mesh.addresses()], timeoutSignal()),
    b.id
  )
  assert.equal(sockets.length, 15)
  await Promise.all(sockets.filter(({ closed }) => !closed).map((socket) => once(socket, 'close')))
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('still open'), timeoutSignal())), 'still open')
})

test('another host at the first address does not hide the peer', async () => {
  await using a = await node('a')
  await using b = await node('b')
  await using other = await node('other')
  const taken = other.mesh.addresses().map((address) => address.replace(other.id, b.id))
  assert.equal(await a.mesh.dial([...taken, ...b.mesh.addresses()], timeoutSignal()), b.id)
  assert.deepEqual(a.mesh.members(), [b.id])
})

test('several dials of one peer at once leave one connection', async () => {
  await using a = await node('a')
  await using b = await node('b', { listen: ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.2/tcp/0'] })
  const addresses = b.mesh.addresses()
  assert.equal(addresses.length, 2)
  await Promise.all(
    [addresses, addresses, addresses.toReversed()].map((one) => a.mesh.dial(one, timeoutSignal()))
  )
  assert.equal(a.mesh.traffic().outbound, 1)
  assert.deepEqual(a.lost(), [])
})
