/**
 * Joins the writes to a connection that one event causes. libp2p writes lengths, headers, data and window updates one by
 * one, which without Nagle's algorithm makes a TCP segment of each. Reports the connection as full as soon as the kernel
 * accepts no more, because a request cannot overtake queued data.
 */
import type { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'
import type { SendResult } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { TurnSize } from '../limits/turn-size.ts'
import type { MeshOptions } from '../contract.ts'

/** More data fills its segments anyway. */
const maxJoinedBytes = 4_096

/** Members that the exported type lacks. A relayed connection has no socket. */
interface Sender {
  readonly socket?: Socket
  sendData(data: Uint8ArrayList): SendResult
}

export function writeWhole(transport: MultiaddrConnection, limitUnsent: MeshOptions['limitUnsent']): void {
  const sender = transport as unknown as Sender
  const { socket } = sender
  if (socket === undefined) return
  const countSent = unsentLimiter(socket, limitUnsent)
  // A tick that a microtask requests runs after all microtasks.
  const uncorkSoon = (): void => process.nextTick(() => socket.uncork())
  const onWritten = (error?: Error | null): void => {
    if (error == null && transport.writableNeedsDrain && socket.writableLength === 0)
      transport.safeDispatchEvent('drain')
  }
  sender.sendData = (data) => {
    countSent(data.byteLength)
    if (socket.writableCorked === 0) {
      socket.cork()
      queueMicrotask(uncorkSoon)
    }
    for (const part of data) socket.write(part, onWritten)
    if (socket.writableLength > maxJoinedBytes) socket.uncork()
    return { sentBytes: data.byteLength, canSendMore: socket.writableLength <= maxJoinedBytes }
  }
}

/**
 * Returns a function that counts sent bytes, and limits the unsent ones in the kernel to two turns. Bytes in flight have no
 * such limit, so long paths stay full.
 */
function unsentLimiter(socket: Socket, limitUnsent: MeshOptions['limitUnsent']): (bytes: number) => void {
  const size = new TurnSize()
  let limit = 0
  return (bytes) => {
    const now = performance.now()
    size.add(bytes, now)
    const next = 2 * size.bytes(now)
    if (next !== limit) limitUnsent?.(socket, next)
    limit = next
  }
}
