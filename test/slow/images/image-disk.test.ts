/** Tests the disk with an image without a guest. qemu.test.ts mounts one. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { duplexPair } from 'node:stream'
import { after, test } from 'node:test'
import { hostTree } from '#slice/machines/qemu/host-tree.ts'
import { type ReadOnlyDisk, serveDisk } from '#slice/machines/qemu/nbd.ts'
import { erofsDisk } from '#slice/machines/virtual/erofs/disk.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-disk-'))
after(() => rmSync(folder, { recursive: true }))
const image = join(folder, 'image')
const secret = join(folder, 'secret')
const content = randomBytes(10_000)
const hidden = randomBytes(100)
mkdirSync(image)
writeFileSync(join(image, 'file'), content)
writeFileSync(secret, hidden)
symlinkSync(secret, join(image, 'link'))
const disk = erofsDisk(hostTree({ image }))
const whole = await disk.read(0, disk.bytes)

const greetingBytes = 152
const replyBytes = 16
const read = 0
const write = 1

function request(type: number, at: number, length: number): Buffer {
  const bytes = Buffer.alloc(28)
  bytes.writeUInt32BE(0x25609513)
  bytes.writeUInt16BE(type, 6)
  bytes.writeBigUInt64BE(BigInt(at), 16)
  bytes.writeUInt32BE(length, 24)
  return bytes
}

/** Returns all that the server sends after its greeting. */
async function answerTo(requests: readonly Buffer[], served: ReadOnlyDisk = disk): Promise<Buffer> {
  const [client, server] = duplexPair()
  const chunks: Buffer[] = []
  client.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', () => undefined)
  for (const byte of Buffer.concat(requests)) client.write(Uint8Array.of(byte))
  client.end()
  await serveDisk(server, served)
  return Buffer.concat(chunks).subarray(greetingBytes)
}

test('the disk has the content of files, and follows no link', () => {
  assert.ok(whole.includes(content) && whole.includes(secret) && !whole.includes(hidden))
})

test('every range reads as that part of the whole disk', async () => {
  for (let at = 0; at + 5_000 <= disk.bytes; at += 777)
    assert.deepEqual(await disk.read(at, 5_000), whole.subarray(at, at + 5_000))
})

test('a copy has the same layout until a file changes its size, and a shortened file is an error', async () => {
  const copy = join(folder, 'copy')
  cpSync(image, copy, { recursive: true })
  const copied = erofsDisk(hostTree({ image: copy }))
  assert.equal(copied.layout, disk.layout)
  writeFileSync(join(copy, 'file'), 'short')
  assert.notEqual(erofsDisk(hostTree({ image: copy })).layout, disk.layout)
  const answer = await answerTo([request(read, 0, copied.bytes)], copied)
  assert.deepEqual([answer.length, answer.readUInt32BE(4)], [replyBytes, 5])
})

test('the server answers reads, and ends at a write or a read beyond the disk', async () => {
  const good = request(read, 1_024, 512)
  assert.deepEqual((await answerTo([good])).subarray(replyBytes), whole.subarray(1_024, 1_536))
  for (const bad of [request(write, 0, 512), request(read, disk.bytes - 1, 2), request(read, 0, 2 ** 32 - 1)])
    assert.equal((await answerTo([bad, good])).length, 0)
})
