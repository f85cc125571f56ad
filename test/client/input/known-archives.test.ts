import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { mkdirSync, readFileSync, statSync, truncateSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { packFolder } from '#client/input/pack-folder.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const largeBytes = 40 * 2 ** 20

function readBytes(): number {
  return Number(/^rchar: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1])
}

/** Creates a large folder. Its files seem `ageMs` old. */
function largeFolder(t: TestContext, ageMs: number) {
  const host = scratchFolder(t)
  const root = join(host, 'app')
  mkdirSync(root)
  for (const name of ['large', 'small']) writeFileSync(join(root, name), 'one')
  truncateSync(join(root, 'large'), largeBytes)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + ageMs })
  const pack = () => {
    const before = readBytes()
    const packed = packFolder(root, host, [], host) ?? assert.fail()
    return { ...packed, isRead: readBytes() - before >= largeBytes }
  }
  return { small: join(root, 'small'), pack }
}

test('an unchanged large folder is read only when the host asks for it', (t) => {
  const { pack } = largeFolder(t, 60_000)
  const first = pack()
  const second = pack()
  assert.deepEqual([first.isRead, second.isRead], [true, false])
  assert.deepEqual([second.archive.stored, second.entries], [first.archive.stored, first.entries])
  assert.equal(hash('sha256', Buffer.concat([...second.archive.read!()])), first.archive.stored?.hash)
})

test('an edit is found although it keeps the size and the time of modification', (t) => {
  const { small, pack } = largeFolder(t, 60_000)
  utimesSync(small, 1, 1)
  const first = pack()
  const waiting = pack()
  for (const { ctimeMs } = statSync(small); statSync(small).ctimeMs === ctimeMs; utimesSync(small, 1, 1))
    writeFileSync(small, 'two')
  assert.notEqual(pack().archive.stored?.hash, first.archive.stored?.hash)
  assert.throws(() => waiting.archive.read!(), /has changed while it was read/)
})

test('a folder that has only just changed is read again', (t) => {
  const { pack } = largeFolder(t, 0)
  assert.deepEqual([pack().isRead, pack().isRead], [true, true])
})
