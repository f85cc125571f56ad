/** Tests the states that a slice reports, with machines that the test controls. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import type { Mac, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { encodeHeader } from '#slice/copies/archive.ts'
import { Entities } from '#slice/entities.ts'
import type { MachineSetup } from '#slice/machines/contract.ts'
import { SharedFolders } from '#slice/machines/shared-folders.ts'
import type { EntityStatus } from '#slice/status.ts'
import { specEntity } from '../core/topologies.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-entities-'))
after(() => rmSync(folder, { recursive: true, force: true }))

function slice(moved: string | null = null) {
  const starts = new EventEmitter<{ start: [MachineSetup] }>()
  const shutdown = Promise.withResolvers<void>()
  const change = Promise.withResolvers<void>()
  const reports: EntityStatus[] = []
  const calls: string[] = []
  const note = (call: string) => async (): Promise<void> => void calls.push(call)
  const ignore = (): Promise<void> => Promise.resolve()
  const unused = (): never => assert.fail()
  const entities = new Entities({
    violin: 'a1'.repeat(32) as ViolinId,
    folder,
    images: '',
    moved,
    kept: folder,
    logs: null,
    onRootSaved: unused,
    binds: join(folder, 'binds'),
    contents: '',
    shared: new SharedFolders(folder),
    machines: {
      uml: (setup) => {
        setImmediate(() => starts.emit('start', setup))
        return {
          session: note('session'),
          run: unused,
          pause: note('pause'),
          resume: note('resume'),
          updateNames: ignore,
          change: () => change.promise,
          stop: () => shutdown.promise
        }
      }
    },
    macOf: () => '02:00:00:00:00:01' as Mac,
    addPort: unused,
    setLink: unused,
    setInterfaceState: unused,
    setRawReader: unused,
    setGroups: unused,
    claimPort: unused,
    sendFromPort: unused,
    removePort: unused,
    tap: unused,
    sysfs: unused,
    cancelTaps: () => undefined,
    hasLease: () => false,
    onChange: (status) => reports.push(status),
    log: silentLog
  })
  return { entities, starts, shutdown, change, reports, calls }
}

test('a failed machine that is started again during its shutdown no longer counts as failed', async () => {
  const { entities, starts, shutdown } = slice()
  const machine = { ...specEntity('vm', { driver: 'uml', restart: 'never', nics: [] }), claim: 1 }
  const state = (): string | undefined => entities.statuses()[0]?.state
  entities.configure({ entities: [machine], names: [], version: 1 })
  const [{ events }] = (await once(starts, 'start')) as [MachineSetup]
  events.state('failed', 'its files are above the limit')
  assert.equal(state(), 'failed')
  entities.configure({ entities: [], names: [], version: 2 })
  entities.configure({ entities: [machine], names: [], version: 3 })
  assert.equal(state(), 'pending')
  shutdown.resolve()
  await once(starts, 'start')
  assert.equal(state(), 'booting')
  await entities.stop()
})

test('a machine with `wait:` starts after that time, which a new version does not restart', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { entities, starts, shutdown } = slice()
  const machine = { ...specEntity('vm', { driver: 'uml', nics: [] }), waitSeconds: 10, claim: 1 }
  entities.configure({ entities: [machine], names: [], version: 1 })
  t.mock.timers.tick(9_999)
  await new Promise(setImmediate)
  entities.configure({ entities: [machine], names: [], version: 2 })
  await new Promise(setImmediate)
  assert.equal(entities.statuses()[0]?.reason, 'waits 10 s before its start')
  t.mock.timers.tick(1)
  await once(starts, 'start')
  shutdown.resolve()
  await entities.stop()
})

test('`wait:` delays the start from a copy, but not a move', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const moved = mkdtempSync(join(folder, 'moved-'))
  const copy = Buffer.concat([encodeHeader([], specEntity('moving', {})), zstdCompressSync('')])
  for (const name of ['moving', 'copied', '.copied.copy']) writeFileSync(join(moved, name), copy)
  const { entities, starts } = slice(moved)
  const machines = ['moving', 'copied'].map((name) => ({
    ...specEntity(name, { driver: 'uml', nics: [] }),
    waitSeconds: 10,
    claim: 1
  }))
  entities.configure({ entities: machines, names: [], version: 1 })
  await once(starts, 'start')
  assert.deepEqual(
    entities.statuses().map(({ state }) => state),
    ['booting', 'pending']
  )
})

test('a machine that is changed during its start does not fail for its former files', async () => {
  const { entities, starts } = slice()
  const machine = { ...specEntity('vm', { driver: 'uml', nics: [] }), claim: 1 }
  const file = { path: '/gone', mode: 0o644, data: new Uint8Array(), stored: { hash: 'gone', bytes: 1 } }
  const shared = [{ path: '/shared', source: 'common', files: [file] }]
  entities.configure({ entities: [{ ...machine, shared }], names: [], version: 1 })
  entities.configure({ entities: [machine], names: [], version: 2 })
  await once(starts, 'start')
  assert.equal(entities.statuses()[0]?.state, 'booting')
})

async function sliceInLiveChange() {
  const parts = slice()
  const machine = { ...specEntity('vm', { driver: 'uml', nics: [] }), claim: 1 }
  parts.entities.configure({ entities: [machine], names: [], version: 1 })
  const [{ events }] = (await once(parts.starts, 'start')) as [MachineSetup]
  events.state('running', '')
  const routes = [{ to: '10.1.0.0/24', via: '10.0.0.1' }]
  parts.entities.configure({ entities: [{ ...machine, routes }], names: [], version: 2 })
  return parts
}

test('a live change is reported from the new version until its end', async () => {
  const { change, reports } = await sliceInLiveChange()
  assert.partialDeepStrictEqual(reports.at(-1), { state: 'running', isChanging: true })
  change.resolve()
  await new Promise(setImmediate)
  assert.equal(reports.at(-1)?.isChanging, undefined)
})

test('a failed live change lasts until the next machine runs, which warns of it', async () => {
  const { change, reports, shutdown, starts } = await sliceInLiveChange()
  change.reject(new Error('no gateway'))
  shutdown.resolve()
  const [{ events }] = (await once(starts, 'start')) as [MachineSetup]
  assert.equal(reports.at(-1)?.isChanging, true)
  events.state('running', '')
  assert.equal(reports.at(-1)?.isChanging, undefined)
  assert.deepEqual(reports.at(-1)?.warnings, [
    'it restarted, because the live change to version 2 failed: no gateway'
  ])
})

test('a session and a checkpoint wait for the pause of a measurement', async () => {
  const { entities, starts, shutdown, calls } = slice()
  const machine = { ...specEntity('vm', { driver: 'uml', nics: [], keptSince: 1 }), claim: 1 }
  entities.configure({ entities: [machine], names: [], version: 1 })
  const [{ events }] = (await once(starts, 'start')) as [MachineSetup]
  events.state('running', '')
  await new Promise(setImmediate)
  const walk = Promise.withResolvers<void>()
  const measured = entities.hold.whilePaused(
    () => true,
    () => walk.promise
  )
  entities.session({ violin: '', entity: 'vm', argv: [] })(new PassThrough())
  const paused = entities.hold.step('checkpoint', 'pause')
  await new Promise(setImmediate)
  assert.deepEqual(calls, ['pause'])
  walk.resolve()
  await Promise.all([measured, paused])
  assert.deepEqual(calls, ['pause', 'resume', 'session', 'pause'])
  await entities.hold.end()
  shutdown.resolve()
  await entities.stop()
})
