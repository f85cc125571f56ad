import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { minTurnBytes } from '#mesh/bounds.ts'
import { TurnSize } from '#mesh/limits/turn-size.ts'
import { bytes, join, node, timeoutSignal } from '../nodes.ts'

/** Makes each write of a socket end in a later turn of the event loop, as on a full path. */
function slowDown(socket: Socket): void {
  const write = socket['_writev']?.bind(socket)
  socket['_writev'] = (chunks, done) => void setImmediate(() => write?.(chunks, done))
}

test('a new stream overtakes the transfers on a full connection', async () => {
  const sockets = new Set<Socket>()
  await using a = await node('a', { limitUnsent: (socket) => sockets.add(socket) })
  await using b = await node('b')
  await join(a, b)
  const overtaken = Promise.withResolvers<number>()
  let transferred = 0
  b.mesh.serveStream('sink', (stream) => stream.on('data', (data: Buffer) => (transferred += data.length)))
  b.mesh.serveStream('echo', (stream) => stream.once('data', () => overtaken.resolve(transferred)))
  const transfers = await Promise.all([1, 2, 3].map(() => a.mesh.openStream(b.id, 'sink', timeoutSignal())))
  const request = await a.mesh.openStream(b.id, 'echo', timeoutSignal())
  sockets.forEach(slowDown)
  for (const transfer of transfers) transfer.end(Buffer.alloc(2 ** 20))
  request.write(bytes('status'))
  const ahead = await overtaken.promise
  assert.ok(ahead <= transfers.length * minTurnBytes, `${ahead} bytes were ahead`)
  await Promise.all(transfers.map((transfer) => once(transfer, 'finish')))
})

test('a writer whose peer does not read stays blocked while other streams send', async () => {
  const sockets = new Set<Socket>()
  await using a = await node('a', { limitUnsent: (socket) => sockets.add(socket) })
  await using b = await node('b')
  await join(a, b)
  b.mesh.serveStream('slow', () => undefined)
  b.mesh.serveStream('sink', (stream) => stream.resume())
  const blocked = await a.mesh.openStream(b.id, 'slow', timeoutSignal())
  const other = await a.mesh.openStream(b.id, 'sink', timeoutSignal())
  sockets.forEach(slowDown)
  blocked.write(Buffer.alloc(8 * 2 ** 20))
  await once(other.end(Buffer.alloc(2 ** 20)), 'finish')
  await nextTurn()
  assert.equal(blocked.writableLength, 8 * 2 ** 20)
})

test('turns grow with the rate of a connection, and shrink in a pause', () => {
  const sizeAt = (megabits: number, pauseMs: number): number => {
    const size = new TurnSize()
    for (let now = 0; now < 1_000; now++) size.add(megabits * 125, now)
    return size.bytes(1_000 + pauseMs)
  }
  assert.deepEqual(
    [sizeAt(2, 0), sizeAt(100, 0), sizeAt(100, 1_000)],
    [minTurnBytes, 256 * 1024, minTurnBytes]
  )
})
