import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { allocate, close, free } from '#syscalls/libc.ts'
import { SendBatch } from '#syscalls/sockets/mmsg.ts'
import { frameLengths, readFrames } from '#syscalls/read-frames.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'

const localhost = parseIpv4('127.0.0.1') as number
const longest = 100

for (const isSingle of [false, true]) {
  test(`reads as many frames as fit, ${isSingle ? 'each' : 'all'} in one call`, () => {
    const memory = allocate(4_096)
    // A UDP socket also returns one packet for each read(2).
    const { fd, port } = openUdp(9_100, 9_199, localhost)
    const packets = new SendBatch(memory, 0, 4, 128)
    for (const [number, length] of [61, 8, 100, 5].entries()) {
      const slot = packets.acquire()
      memory.bytes.fill(number + 1, packets.at(slot), packets.at(slot) + length)
      packets.commit(slot, length, localhost, port)
    }
    packets.flush(fd)
    const start = memory.address + 1_024
    const read = (at: number, end: number, gap: number, max: number): number =>
      readFrames(fd, start + at, start + end, gap, longest, max, isSingle)
    assert.equal(read(0, 1_024, 12, 2), 2)
    assert.deepEqual([...frameLengths.subarray(0, 2)], [61, 8])
    // The first frame ends at 73, so the second one starts at 80, after its gap.
    const bytes = [12, 72, 73, 91, 92, 99, 100].map((at) => memory.bytes[1_024 + at])
    assert.deepEqual(bytes, [1, 1, 0, 0, 2, 2, 0])
    assert.equal(read(0, longest - 1, 0, 64), 0)
    assert.equal(read(0, longest + 103, 0, 64), 1)
    assert.equal(read(0, 1_024, 0, 64), 1)
    assert.equal(frameLengths[0], 5)
    assert.equal(read(0, 1_024, 0, 64), 0)
    close(fd)
    free(memory)
  })
}
