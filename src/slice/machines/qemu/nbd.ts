/**
 * Serves disks to QEMU by the protocol of the Network Block Device (doc/proto.md of NBD), with the greeting that
 * needs no negotiation. The client may be a compromised QEMU, so the size and the number of pending answers are bounded.
 */
import { type Duplex, Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'

export interface ReadOnlyDisk {
  readonly bytes: number
  read(at: number, length: number): Promise<Buffer>
}

interface Request {
  readonly type: number
  readonly cookie: Buffer
  readonly at: number
  readonly length: number
}

const greeting = { bytes: 152, text: 'NBDMAGIC', magic: 0x00420281861253n } as const
const flags = { hasFlags: 1, readOnly: 2, acceptsFlush: 4 } as const
const request = { bytes: 28, magic: 0x25609513, read: 0, write: 1 } as const
const reply = { bytes: 16, magic: 0x67446698, inputOutputError: 5 } as const
/** The longest read that the protocol allows. */
const maxReadBytes = 32 * 2 ** 20
/** QEMU sends no further request while this many are unanswered. */
const maxPendingRequests = 16

/** Serves a connection until it ends, or until the client asks for anything but bytes of the disk. Never throws. */
export async function serveDisk(connection: Duplex, disk: ReadOnlyDisk): Promise<void> {
  const answers = async function* (input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    yield encodeGreeting(disk.bytes, flags.readOnly)
    for await (const { type, cookie, at, length } of requestsOf(input)) {
      if (type !== request.read || length > maxReadBytes || at + length > disk.bytes) return
      yield encodeReply(cookie, await disk.read(at, length).catch(() => null))
    }
  }
  await pipeline(connection, answers, connection).catch(() => undefined)
  connection.destroy()
}

/** Serves a disk without contents, which fails each request after a delay; null: when the connection ends. Never throws. */
export async function serveDelays(connection: Duplex, bytes: number, delayMs: number | null): Promise<void> {
  connection.on('error', () => connection.destroy()).write(encodeGreeting(bytes, flags.acceptsFlush))
  if (delayMs === null) return
  const answer = ({ cookie }: Request): Promise<Buffer> =>
    sleep(delayMs, encodeReply(cookie, null), { ref: false })
  const answers = Readable.from(requestsOf(connection)).map(answer, { concurrency: maxPendingRequests })
  await pipeline(answers, connection).catch(() => undefined)
}

/** Returns the requests up to the first invalid one, and discards the data of writes. */
async function* requestsOf(input: AsyncIterable<Buffer>): AsyncGenerator<Request> {
  let rest = Buffer.alloc(0)
  /** Where the next request begins; after a write, that can be beyond the received bytes. */
  let start = 0
  for await (const chunk of input) {
    rest = Buffer.concat([rest, chunk])
    while (start + request.bytes <= rest.length) {
      const header = Buffer.from(rest.subarray(start, start + request.bytes))
      if (header.readUInt32BE(0) !== request.magic) return
      const type = header.readUInt16BE(6)
      const length = header.readUInt32BE(24)
      start += request.bytes + (type === request.write ? length : 0)
      yield { type, cookie: header.subarray(8, 16), at: Number(header.readBigUInt64BE(16)), length }
    }
    const consumed = Math.min(start, rest.length)
    rest = rest.subarray(consumed)
    start -= consumed
  }
}

function encodeGreeting(diskBytes: number, flag: number): Buffer {
  const bytes = Buffer.alloc(greeting.bytes)
  bytes.write(greeting.text)
  bytes.writeBigUInt64BE(greeting.magic, 8)
  bytes.writeBigUInt64BE(BigInt(diskBytes), 16)
  bytes.writeUInt32BE(flags.hasFlags | flag, 24)
  return bytes
}

function encodeReply(cookie: Buffer, data: Buffer | null): Buffer {
  const header = Buffer.alloc(reply.bytes)
  header.writeUInt32BE(reply.magic, 0)
  header.writeUInt32BE(data === null ? reply.inputOutputError : 0, 4)
  cookie.copy(header, 8)
  return data === null ? header : Buffer.concat([header, data])
}
