/**
 * Serves a read-only disk to QEMU by the protocol of the Network Block Device (doc/proto.md of NBD), with the greeting that
 * needs no negotiation. The client may be a compromised QEMU, so it gets one bounded answer at a time.
 */
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'

export interface ReadOnlyDisk {
  readonly bytes: number
  read(at: number, length: number): Promise<Buffer>
}

const greeting = { bytes: 152, text: 'NBDMAGIC', magic: 0x00420281861253n, hasFlags: 1, readOnly: 2 } as const
const request = { bytes: 28, magic: 0x25609513, read: 0 } as const
const reply = { bytes: 16, magic: 0x67446698, inputOutputError: 5 } as const
/** The longest read that the protocol allows. */
const maxReadBytes = 32 * 2 ** 20

/** Serves a connection until it ends, or until the client asks for anything but bytes of the disk. Never throws. */
export async function serveDisk(connection: Duplex, disk: ReadOnlyDisk): Promise<void> {
  const answers = async function* (input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    yield encodeGreeting(disk.bytes)
    let rest = Buffer.alloc(0)
    for await (const chunk of input)
      for (
        rest = Buffer.concat([rest, chunk]);
        rest.length >= request.bytes;
        rest = rest.subarray(request.bytes)
      ) {
        const at = Number(rest.readBigUInt64BE(16))
        const length = rest.readUInt32BE(24)
        const isRead = rest.readUInt32BE(0) === request.magic && rest.readUInt16BE(6) === request.read
        if (!isRead || length > maxReadBytes || at + length > disk.bytes) return
        yield encodeReply(rest.subarray(8, 16), await disk.read(at, length).catch(() => null))
      }
  }
  await pipeline(connection, answers, connection).catch(() => undefined)
  connection.destroy()
}

function encodeGreeting(diskBytes: number): Buffer {
  const bytes = Buffer.alloc(greeting.bytes)
  bytes.write(greeting.text)
  bytes.writeBigUInt64BE(greeting.magic, 8)
  bytes.writeBigUInt64BE(BigInt(diskBytes), 16)
  bytes.writeUInt32BE(greeting.hasFlags | greeting.readOnly, 24)
  return bytes
}

function encodeReply(cookie: Buffer, data: Buffer | null): Buffer {
  const header = Buffer.alloc(reply.bytes)
  header.writeUInt32BE(reply.magic, 0)
  header.writeUInt32BE(data === null ? reply.inputOutputError : 0, 4)
  cookie.copy(header, 8)
  return data === null ? header : Buffer.concat([header, data])
}
