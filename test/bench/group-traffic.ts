/**
 * Sends or receives broadcast and multicast datagrams on the interface that has an address, until it is killed.
 *
 *   group-traffic.ts send ADDRESS GROUP PER_SECOND BYTES
 *   group-traffic.ts receive ADDRESS GROUP                  prints one byte for each datagram
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'

const port = 5004
const broadcast = '255.255.255.255'
const [role, address = '', group = '', perSecond, bytes] = process.argv.slice(2)
const socket = createSocket('udp4')

if (role === 'receive') {
  await once(socket.bind(port), 'listening')
  if (group !== broadcast) socket.addMembership(group, address)
  socket.on('message', () => process.stdout.write('.'))
} else {
  // Linux sends both kinds of datagrams through the interface of their source address.
  await once(socket.bind(0, address), 'listening')
  socket.setBroadcast(true)
  const payload = Buffer.alloc(Number(bytes))
  for (let dueMs = performance.now(); ; dueMs += 1_000 / Number(perSecond)) {
    await setTimeout(Math.max(0, dueMs - performance.now()))
    socket.send(payload, port, group)
  }
}
