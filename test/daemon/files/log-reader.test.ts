/** Writes logs as a slice does, and reads them as its daemon does. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { type DiskRule, defaultDiskRule } from '#core/files/kept-files.ts'
import { LogReader, maxLineBytes } from '#daemon/files/log-reader.ts'
import { logFileBytes, logFilesOf } from '#slice/logs/log-format.ts'
import { LogRing, scarceFileBytes } from '#slice/logs/log-ring.ts'
import { MachineOutput } from '#slice/logs/machine-output.ts'
import { specEntity } from '../../core/topologies.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const { newer, older } = logFilesOf('m')

function logOf(t: TestContext, rule: DiskRule = { ...defaultDiskRule, minFreeMiB: 0 }) {
  const folder = scratchFolder(t)
  const open = () => new MachineOutput(specEntity('m'), new LogRing(folder, 'm', () => rule), () => undefined)
  const last = async (lines = Infinity): Promise<string[]> =>
    (await new LogReader(folder, 'm').last({ lines, bytes: Infinity }, true)).map(({ text }) => text)
  const size = (): number =>
    readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)
  return { folder, open, last, size }
}

/** Writes numbered lines of 100 bytes, in pieces that end inside lines. */
function print(output: MachineOutput, first: number, count: number): void {
  const lines = Array.from({ length: count }, (_, index) => `${String(first + index).padStart(99)}\n`)
  const bytes = Buffer.from(lines.join(''))
  for (let at = 0; at < bytes.length; at += 65_536) output.write('program', bytes.subarray(at, at + 65_536))
}

async function rest(reader: LogReader): Promise<string[]> {
  const texts: string[] = []
  for (let lines = await reader.next(); lines !== null; lines = await reader.next())
    for (const { text } of lines) texts.push(text)
  return texts
}

function assertConsecutive(texts: readonly string[], last: number): void {
  const wrong = texts.findIndex(
    (text, index) => text !== String(last - texts.length + 1 + index).padStart(99)
  )
  assert.equal(wrong, -1, texts[wrong])
}

test('the last lines are the same however the output was cut into pieces', async (t) => {
  const line = fc.string({ unit: 'grapheme', maxLength: 5 })
  const inputs = [
    fc.array(line),
    fc.integer({ min: 1, max: 30 }),
    fc.nat(12),
    fc.constantFrom('\n', '\r\n')
  ] as const
  await fc.assert(
    fc.property(...inputs, async (lines, pieceBytes, tail, end) => {
      const { open, last } = logOf(t)
      const output = open()
      const bytes = Buffer.from(lines.map((one) => one + end).join(''))
      for (let at = 0; at < bytes.length; at += pieceBytes)
        output.write('script', bytes.subarray(at, at + pieceBytes))
      assert.deepEqual(await last(tail), tail === 0 ? [] : lines.slice(-tail))
    })
  )
})

test('the lines of two sources and of two starts do not mix', async (t) => {
  const { open, last } = logOf(t)
  const first = open()
  first.write('program', Buffer.from('loading'))
  first.write('script', Buffer.from('run\n'))
  first.write('program', Buffer.from(' done\nlast'))
  assert.deepEqual(await last(), ['run', 'loading done', 'last'])
  first.endLines()
  open().write('program', Buffer.from('again\n'))
  assert.deepEqual(await last(2), ['last', 'again'])
})

test('a line that began long before the last ones is whole, also for a reader that follows', async (t) => {
  const { folder, open, last } = logOf(t)
  const output = open()
  output.write('program', Buffer.from('started\nmigrating'))
  output.write('program', Buffer.from('... '))
  for (let count = 0; count < 300; count++) output.write('script', Buffer.from('request\n'))
  const reader = new LogReader(folder, 'm')
  await reader.last({ lines: 1, bytes: Infinity }, false)
  output.write('program', Buffer.from('FAILED\n'))
  assert.deepEqual(await last(2), ['request', 'migrating... FAILED'])
  assert.deepEqual(await rest(reader), ['migrating... FAILED'])
})

test('an endless line is split between characters', async (t) => {
  const { open, last } = logOf(t)
  const output = open()
  for (let count = 0; count < 10; count++) output.write('program', Buffer.from('€'.repeat(10_000)))
  const lines = await last()
  assert.equal(lines.join(''), '€'.repeat(100_000))
  assert.ok(lines.every((one) => Buffer.byteLength(one) <= maxLineBytes))
})

test('a full log keeps its newest lines, each whole', async (t) => {
  const { open, last, size } = logOf(t)
  print(open(), 1, 200_000)
  assert.ok(size() > logFileBytes && size() <= 2 * logFileBytes)
  assertConsecutive(await last(), 200_000)
  assertConsecutive(await last(3), 200_000)
})

test("a log stays small while the disk or the owner's budget is used up", async (t) => {
  for (const rule of [
    { minFreeMiB: 2 ** 40, exceededMiB: null },
    { minFreeMiB: 0, exceededMiB: 1 }
  ]) {
    const { open, last, size } = logOf(t, rule)
    print(open(), 1, 30_000)
    assert.ok(size() <= 2 * scarceFileBytes)
    assert.equal(Number((await last(1))[0]), 30_000)
  }
})

test('a reader that follows gets each line once, and skips what the ring has lost', async (t) => {
  const { folder, open } = logOf(t)
  const output = open()
  const reader = new LogReader(folder, 'm')
  assert.deepEqual(await reader.last({ lines: 5, bytes: Infinity }, false), [])
  for (let first = 1; first < 150_000; first += 30_000) {
    print(output, first, 30_000)
    const texts = await rest(reader)
    assert.equal(texts.length, 30_000)
    assertConsecutive(texts, first + 29_999)
  }
  print(output, 1, 200_000)
  assertConsecutive(await rest(reader), 200_000)
})

test('a log continues after a torn record, and after a time without its folder', async (t) => {
  const { folder, open, last } = logOf(t)
  open().write('program', Buffer.from('before\n'))
  appendFileSync(join(folder, newer), Buffer.alloc(40))
  const output = open()
  output.write('program', Buffer.from('after\n'))
  assert.deepEqual(await last(), ['before', 'after'])
  rmSync(folder, { recursive: true })
  output.write('program', Buffer.from('lost\n'))
  mkdirSync(folder)
  output.write('program', Buffer.from('kept\n'))
  assert.deepEqual(await last(), ['kept'])
})

test('the reader follows no link, waits for no pipe, and survives any bytes', async (t) => {
  const other = logOf(t)
  const { folder, last } = logOf(t)
  other.open().write('program', Buffer.from('secret\n'))
  symlinkSync(join(other.folder, newer), join(folder, newer))
  execFileSync('mkfifo', [join(folder, older)])
  assert.deepEqual(await last(), [])
  rmSync(join(folder, newer))
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), async (bytes) => {
      writeFileSync(join(folder, newer), bytes)
      assert.ok((await last()).length <= bytes.length)
    })
  )
})
