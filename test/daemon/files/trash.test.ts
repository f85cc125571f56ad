import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { execFileSync } from 'node:child_process'
import type { ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import type { TrashItem } from '#core/files/trash.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { originOf, Trash } from '#daemon/files/trash.ts'
import { needs, program } from '../../support/abilities.ts'
import { until } from '../../support/until.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const violin = originOf('ab'.repeat(32) as ViolinId, undefined)
const dayMs = 86_400_000

test('an item survives a restart and a wrong clock, and is deleted after seven days with an event', async (t) => {
  const dir = scratchFolder(t)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
  const parts = {
    folder: join(dir, 'trash'),
    records: { clockIsWrong: true },
    eventLog: new EventLog(),
    log: silentLog
  }
  const former = new Trash(parts)
  for (const name of ['old', 'new']) {
    writeFileSync(join(dir, name), name)
    await former.put({ folder: dir, name }, violin, { kind: 'edits', name })
    t.mock.timers.tick(4 * dayMs)
  }
  await former.close()
  // A power cut has interrupted this item.
  mkdirSync(join(parts.folder, '0123456789/files'), { recursive: true })
  const trash = new Trash(parts)
  await trash.makeRoom(0)
  const ids = trash.all().map(({ id }) => id)
  assert.equal(ids.length, 2)
  parts.records.clockIsWrong = false
  await trash.makeRoom(0)
  await trash.close()
  assert.deepEqual(readdirSync(parts.folder), ids.slice(1))
  assert.match(parts.eventLog.last?.text ?? '', /\/old .*7 days have passed/)
})

test(
  'a disk that fills up loses its oldest item, and a full one gets its space at once',
  needs('root', program('mount')),
  async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'violin-trash-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=470m', 'tmpfs', dir])
    const eventLog = new EventLog()
    const trash = new Trash({
      folder: join(dir, 'trash'),
      records: { clockIsWrong: false },
      eventLog,
      log: silentLog
    })
    t.after(async () => {
      await trash.close()
      execFileSync('umount', [dir])
      rmSync(dir, { recursive: true })
    })
    const put = (name: string): Promise<void> =>
      trash.put({ folder: dir, name }, violin, { kind: 'edits', name })
    for (const name of ['old', 'new', 'live']) {
      writeFileSync(join(dir, name), Buffer.alloc(65 * 2 ** 20))
      if (name !== 'live') await put(name)
    }
    await until(
      'the eviction',
      async () => eventLog.last?.text ?? '',
      (text) => /\/old .*space is needed/.test(text)
    )
    await trash.makeRoom(0)
    assert.equal(readdirSync(trash.folder).length, 1)
    await trash.delete(trash.all()[0] as TrashItem, 'test')
    execFileSync('mount', ['-o', 'remount,size=65m', dir])
    await put('live')
    assert.deepEqual(readdirSync(dir, { recursive: true }), ['trash'])
    assert.match(eventLog.last?.text ?? '', /the disk is full/)
  }
)
