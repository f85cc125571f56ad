/** DNS messages on a TCP connection, where each follows its length (RFC 7766). */
import type { Socket } from 'node:net'

export function writeMessage(socket: Socket, message: Buffer): void {
  socket.write(Buffer.concat([Uint8Array.of(message.length >> 8, message.length & 0xff), message]))
}

export function onMessages(socket: Socket, onMessage: (message: Buffer) => void): void {
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk])
    while (!socket.destroyed && rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0)) {
      const end = 2 + rest.readUInt16BE(0)
      onMessage(rest.subarray(2, end))
      rest = rest.subarray(end)
    }
  })
}
