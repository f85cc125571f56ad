/**
 * One end of a TCP stream, run in the network of an entity: `flow.ts receive` prints the received rate in Mb/s,
 * `flow.ts send ADDRESS SECONDS` sends as fast as possible.
 */
import { connect, createServer } from 'node:net'

const port = 5001
const [role, address, seconds] = process.argv.slice(2)

if (role === 'receive') {
  const server = createServer((socket) => {
    const began = performance.now()
    let bytes = 0
    socket.on('data', (chunk) => (bytes += chunk.length))
    socket.on('end', () => {
      console.log(Math.round((bytes * 8) / 1_000 / (performance.now() - began)))
      server.close()
      socket.destroy()
    })
  })
  server.listen(port, () => console.error('listening'))
} else {
  const socket = connect(port, address)
  const chunk = Buffer.alloc(256 * 1024)
  const endsAt = performance.now() + Number(seconds) * 1_000
  const send = (): void => {
    while (performance.now() < endsAt) if (!socket.write(chunk)) return void socket.once('drain', send)
    socket.end()
  }
  socket.once('connect', send)
}
