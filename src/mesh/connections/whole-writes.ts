/**
 * Joins the writes to a connection that one event causes. libp2p writes lengths, headers, data and window updates one by
 * one, which without Nagle's algorithm makes a TCP segment of each.
 */
import type { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'

/** More data fills its segments anyway, and would make the socket report that it is full. */
const maxJoinedBytes = 4_096

/** Members that the exported type lacks. A relayed connection has no socket. */
interface Sender {
  readonly socket?: Socket
  sendData(data: { readonly byteLength: number }): unknown
}

export function writeWhole(transport: MultiaddrConnection): void {
  const sender = transport as unknown as Sender
  const { socket } = sender
  if (socket === undefined) return
  const send = sender.sendData.bind(sender)
  // A tick that a microtask requests runs after all microtasks.
  const uncorkSoon = (): void => process.nextTick(() => socket.uncork())
  sender.sendData = (data) => {
    if (socket.writableLength + data.byteLength > maxJoinedBytes) socket.uncork()
    else if (socket.writableCorked === 0) {
      socket.cork()
      queueMicrotask(uncorkSoon)
    }
    return send(data)
  }
}
