/**
 * Writes each small message to its socket at once. libp2p writes the length, the headers and the data one by one, which
 * without Nagle's algorithm makes a TCP segment of each.
 */
import type { MultiaddrConnection } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'

/** Longer messages fill their segments anyway, and are not copied. */
const maxCopiedBytes = 4_096

/** A method of every transport's connection, which the exported type lacks. */
interface Sender {
  sendData(data: Uint8ArrayList): unknown
}

export function writeWhole(transport: MultiaddrConnection): void {
  const sender = transport as unknown as Sender
  const send = sender.sendData.bind(sender)
  sender.sendData = (data) =>
    send(data.byteLength > maxCopiedBytes ? data : new Uint8ArrayList(data.subarray()))
}
