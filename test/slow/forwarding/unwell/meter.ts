/**
 * Echoes TCP and UDP, and measures the way to other meters. Each line of input is an {@link Order}, and the answer is a
 * line with a {@link Reading} for each address. Streams are paced, so that the processor does not limit them.
 */
import { createSocket } from 'node:dgram'
import { connect, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'

export interface Order {
  readonly addresses: readonly string[]
  readonly ms: number
}

export interface Reading {
  /** Rate of the echo of a TCP stream of 1 Mb/s. */
  readonly mbps: number
  /** Share of datagrams without an echo. */
  readonly loss: number
}

const port = 5001
const tickMs = 100
const chunk = Buffer.alloc(12_500)
const datagramEveryMs = 25
/** Time for the last echoes. */
const graceMs = 500
/** A failure shows in the reading. */
const ignore = (): void => undefined

/** Calls `send` at intervals, and catches up after a stall. */
async function repeat(count: number, everyMs: number, send: () => void): Promise<void> {
  const began = performance.now()
  for (let sent = 1; sent <= count; sent++) {
    send()
    await pause(Math.max(0, began + sent * everyMs - performance.now()))
  }
}

async function measure(address: string, ms: number): Promise<Reading> {
  const sendMs = ms - graceMs
  const datagrams = sendMs / datagramEveryMs
  const echoed = { bytes: 0, datagrams: 0 }
  const tcp = connect({ host: address, port, noDelay: true }).on('error', ignore)
  tcp.on('data', ({ length }) => (echoed.bytes += length))
  const udp = createSocket('udp4', () => echoed.datagrams++).on('error', ignore)
  await Promise.all([
    repeat(sendMs / tickMs, tickMs, () => tcp.write(chunk)),
    repeat(datagrams, datagramEveryMs, () => udp.send('echo', port, address))
  ])
  await pause(graceMs)
  if (tcp.readyState === 'open') tcp.resetAndDestroy()
  else tcp.destroy()
  udp.close()
  return { mbps: (echoed.bytes * 8) / 1_000 / sendMs, loss: 1 - echoed.datagrams / datagrams }
}

createServer({ noDelay: true }, (socket) => socket.on('error', ignore).pipe(socket)).listen(port)
const echo = createSocket('udp4').on('error', ignore)
echo.on('message', (body, from) => echo.send(body, from.port, from.address)).bind(port)

for await (const line of createInterface(process.stdin)) {
  const { addresses, ms } = JSON.parse(line) as Order
  console.log(JSON.stringify(await Promise.all(addresses.map((address) => measure(address, ms)))))
}
