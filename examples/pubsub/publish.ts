/**
 * Publishes numbered lines of text on a topic, with a count and a rate per second:
 *
 *     node publish.ts TOPIC TEXT [--count 50] [--rate 10]
 *
 * Each message is the text, followed by its number.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { hostname } from 'node:os'
import { setInterval } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { wallMs } from '../arrivals.ts'
import { encode, groupOf, port } from './topics.ts'

/** Maximum number of routers to the farthest subscriber. */
const hops = 16

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { count: { type: 'string', default: '50' }, rate: { type: 'string', default: '10' } }
})
const [topic, text] = positionals
if (topic === undefined || text === undefined) throw new Error('node publish.ts TOPIC TEXT')
const count = Number(values.count)
const rate = Number(values.rate)

const socket = createSocket('udp4')
socket.bind(0)
await once(socket, 'listening')
socket.setMulticastTTL(hops)
let number = 0
for await (const _ of setInterval(1_000 / rate)) {
  const isLast = number === count - 1
  const message = { topic, publisher: hostname(), number, text: `${text} ${number}`, isLast }
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  socket.send(encode({ ...message, wallMs: wallMs() }), port, groupOf(topic), (error) =>
    error === null ? resolve() : reject(error)
  )
  await promise
  number += 1
  if (isLast) break
}
socket.close()
process.stdout.write(`${count} published on ${topic}, which is ${groupOf(topic)}\n`)
