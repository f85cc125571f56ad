import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { run } from '#process/spawn.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const net = { id: 'e'.repeat(64) as ViolinId, name: 'net' }

/** Returns the events of a new daemon; the previous one counts as killed. */
function start(dir: string): EventLog {
  const eventLog = new EventLog(silentLog, dir)
  eventLog.store()
  return eventLog
}

const textsOf = (eventLog: EventLog): string[] => eventLog.ofViolin(net.id).map(({ text }) => text)

test('events continue after a torn line, with later times although the clock is behind', (t) => {
  const dir = scratchFolder(t)
  const first = start(dir)
  first.observe((Date.now() + 60_000) as WallTime)
  first.add('created', net, 'one\ntwo')
  appendFileSync(join(dir, 'events/current'), '{"row":\0\0')
  start(dir).add('changed', net, 'three')
  const [before, after] = start(dir).ofViolin(net.id)
  assert.deepEqual([before, after?.text], [first.last, 'three'])
  assert.ok((after?.at ?? '') > (before?.at ?? ''))
})

test('lists an event of the host once, and also for each VIOLIN that it affects', (t) => {
  const dir = scratchFolder(t)
  start(dir).add('host-lost', null, 'rice is down', [net.id])
  const eventLog = start(dir)
  assert.equal(eventLog.last?.violin, null)
  assert.deepEqual(eventLog.ofViolin(net.id), [eventLog.last])
  assert.deepEqual(eventLog.ofViolin('f'.repeat(64) as ViolinId), [])
})

test('keeps the latest 1,000 events in at most 2,000 lines', (t) => {
  const dir = scratchFolder(t)
  for (let turn = 0; turn < 5; turn++) {
    const eventLog = start(dir)
    for (let number = 0; number < 700; number++) eventLog.add('changed', net, `${turn * 700 + number}`)
  }
  assert.deepEqual(
    textsOf(start(dir)),
    Array.from({ length: 1_000 }, (_, index) => `${2_500 + index}`)
  )
  const files = readdirSync(join(dir, 'events')).map((name) =>
    readFileSync(join(dir, 'events', name), 'utf8')
  )
  assert.equal(files.join('').trimEnd().split('\n').length, 1_500)
})

test('writes the events of a full disk when there is space again', (t) => {
  const dir = scratchFolder(t)
  const eventLog = start(dir)
  mkdirSync(join(dir, 'events'))
  symlinkSync('/dev/full', join(dir, 'events/current'))
  eventLog.add('created', net, 'one')
  rmSync(join(dir, 'events/current'))
  eventLog.add('changed', net, 'two')
  assert.deepEqual(textsOf(start(dir)), ['one', 'two'])
})

test('the log of a detached daemon is rotated, and that of a service has priorities', async (t) => {
  const dir = scratchFolder(t)
  const code = `const { openDaemonLog } = await import('${import.meta.resolve('#daemon/local/daemon-log.ts')}')
    openDaemonLog('.', false).warn('text')`
  const script = `cd "$1" && truncate -s 8M daemon.log && "$2" --input-type=module -e "$3" 2>>daemon.log &&
    JOURNAL_STREAM=$(stat -c %d:%i daemon.log) "$2" --input-type=module -e "$3" 2>>daemon.log &&
    "$2" --input-type=module -e "$3" 2>/dev/full`
  await run('/bin/sh', ['-c', script, 'sh', dir, process.execPath, code])
  assert.match(readFileSync(join(dir, 'daemon.log'), 'utf8'), /^\S+Z warn {2}text\n<4>text\n$/)
  assert.equal(statSync(join(dir, 'daemon.log.1')).size, 8 * 1024 * 1024)
})

test('the events of programs displace no others, also after a restart', (t) => {
  const dir = scratchFolder(t)
  const eventLog = start(dir)
  eventLog.add('created', net, 'first')
  for (let count = 0; count < 3_000; count++) eventLog.add('program-ended', net, String(count))
  eventLog.add('deleted', net, 'last')
  for (const one of [eventLog, start(dir)]) {
    const texts = one.ofViolin(net.id).map(({ text }) => text)
    assert.deepEqual(
      [texts.length, texts[0], texts[1], ...texts.slice(-2)],
      [1_002, 'first', '2000', '2999', 'last']
    )
  }
})
