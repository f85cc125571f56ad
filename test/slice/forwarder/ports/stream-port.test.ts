import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DropCounters } from '#frame/drops.ts'
import type { Arena, Port } from '#slice/forwarder/base/port.ts'
import { openStreamPort } from '#slice/forwarder/ports/stream-port.ts'
import { allocate, close } from '#syscalls/libc.ts'
import { connectUnix, receiveBytes, sendBytes } from '#syscalls/sockets/unix-socket.ts'
import { HandLoop, Place } from '../../vhost/guest.ts'

const { bytes, address } = allocate(256 * 1024)

interface World {
  readonly port: Port
  readonly loop: HandLoop
  /** The socket of the machine. */
  readonly fd: number
  readonly drops: DropCounters
  readonly downs: string[]
  /** Frames from the machine, without their offload header. */
  readonly frames: Buffer[]
}

function emptyArena(): Arena {
  return { bytes, address, end: 0, count: 0, offset: new Uint32Array(4), length: new Uint32Array(4) }
}

function withPort(work: (world: World) => void): void {
  using place = new Place()
  using loop = new HandLoop()
  const { path, listenFd } = place.listen()
  const drops = new DropCounters()
  const downs = [] as string[]
  const frames = [] as Buffer[]
  let turns = 0
  // As the forwarder's loop does, this receives again after a batch that has announced more.
  const readable = (): void => {
    if (++turns > 1) return
    for (; turns > 0; turns--) {
      const arena = emptyArena()
      port.receive(arena, 4)
      for (const [i, at] of arena.offset.subarray(0, arena.count).entries())
        frames.push(Buffer.from(bytes.subarray(at + 12, at + (arena.length[i] as number))))
    }
  }
  const port: Port = openStreamPort({ listenFd, mtu: 1500 }, loop, {
    readable,
    dropped: (reason, count) => drops.add(reason, count),
    up: () => undefined,
    carrier: () => undefined,
    down: (reason) => downs.push(reason)
  })
  const fd = connectUnix(path)
  try {
    loop.turn()
    work({ port, loop, fd, drops, downs, frames })
  } finally {
    port.close()
    close(fd)
    assert.equal(loop.watched, 0)
  }
}

function framed(frame: Buffer): Buffer {
  const length = Buffer.alloc(4)
  length.writeUInt32BE(frame.length)
  return Buffer.concat([length, frame])
}

test('receives frames however the stream is cut, and skips those of invalid length', () => {
  const valid = Array.from({ length: 20 }, (_, i) => Buffer.alloc(14 + i * 10, i))
  const stream = Buffer.concat([Buffer.alloc(0), Buffer.alloc(1600), ...valid].map(framed))
  for (const step of [1, 7, stream.length])
    withPort(({ loop, fd, drops, frames }) => {
      for (let at = 0; at < stream.length; at += step) {
        sendBytes(fd, stream.subarray(at, at + step))
        loop.turn()
      }
      assert.deepEqual(frames, valid)
      assert.deepEqual(drops.report(), [{ reason: 'bad-frame', frames: 2 }])
    })
})

test('a frame that never ends closes the port', () => {
  withPort(({ loop, fd, downs }) => {
    for (let i = 0; i < 100 && downs.length === 0; i++) {
      sendBytes(fd, Buffer.alloc(8000, 255))
      loop.turn()
    }
    assert.deepEqual(downs, ['frame is too long'])
  })
})

test('drops whole frames while the machine does not read, and sends the others when it does', () => {
  withPort(({ port, loop, fd, drops }) => {
    const accepted: Buffer[] = []
    for (let i = 0; i < 10_000; i++) {
      bytes.fill(i, 0, 1512)
      if (port.send(emptyArena(), 0, 1512)) accepted.push(framed(Buffer.alloc(1500, i)))
    }
    port.flush()
    assert.deepEqual(drops.report(), [{ reason: 'interface-busy', frames: 10_000 - accepted.length }])
    const parts: Uint8Array[] = []
    for (let part = receiveBytes(fd, 8192); part !== null; part = receiveBytes(fd, 8192)) {
      parts.push(part.bytes)
      loop.turn()
    }
    assert.ok(Buffer.concat(parts).equals(Buffer.concat(accepted)))
  })
})
