import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { MachineFiles } from '#daemon/files/machine-files.ts'
import { Snapshots } from '#daemon/files/snapshots.ts'

const id = 'a'.repeat(64)
const entity = { name: 'm', image: { name: 'tiny', hash: null }, hosts: ['new', 'old'], snapshotSeconds: 10 }

/** Returns whether the host `old`, which runs the machine, begins a copy while `new` reports a state. */
async function beginsCopy(t: TestContext, state: string, isConnected: boolean): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-snapshots-'))
  const runs = new Map([
    ['old', { body: { entities: [{ name: 'm', state: 'running', claim: 1 }] } }],
    ['new', { body: { entities: [{ name: 'm', state, claim: 2 }] } }]
  ])
  const view = { violins: new Map([[id, { id, spec: { entities: [entity] } }]]), runs: new Map([[id, runs]]) }
  const mesh = { serve() {}, serveStream() {}, isMember: () => isConnected }
  const records = { view, runsOfHolders: () => [...runs] }
  const parts = {
    self: 'old',
    records,
    mesh,
    dir: folder.path,
    trash: { yieldingBytes: () => 0 },
    limitMiB: () => 64,
    folder: folder.path,
    runsHere: () => true
  }
  const files = new MachineFiles(parts as never)
  const open = t.mock.method(files, 'open', () =>
    Promise.reject(new ViolinError('refused', 'no machine', ''))
  )
  t.mock.timers.enable({ apis: ['setInterval'] })
  const snapshots = new Snapshots({
    ...parts,
    refusesMachinesOf: () => false,
    files,
    nameOf: String,
    eventLog: { add() {} }
  } as never)
  const checked = new Promise((resolve) => t.mock.method(snapshots, 'prune', resolve))
  t.mock.timers.tick(5_000)
  await checked
  snapshots.close()
  t.mock.timers.reset()
  return open.mock.callCount() > 0
}

test('a host takes no copy while the next host fetches the files or boots the machine', async (t) => {
  assert.equal(await beginsCopy(t, 'pending', true), false)
  assert.equal(await beginsCopy(t, 'booting', true), false)
})

test('a host takes a copy if the next host has failed or is away', async (t) => {
  assert.equal(await beginsCopy(t, 'failed', true), true)
  assert.equal(await beginsCopy(t, 'pending', false), true)
})

test('a machine that hangs does not stop the copies of others', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-snapshots-'))
  const entities = [entity, { ...entity, name: 'next' }]
  const records = { view: { violins: new Map([[id, { id, spec: { entities } }]]) } }
  const opened = { m: Promise.withResolvers<void>(), next: Promise.withResolvers<void>() }
  const open = (_host: string, _violin: string, { name }: { name: keyof typeof opened }) =>
    new Promise(() => opened[name].resolve())
  const files = { isMoving: () => false, roomFor: () => ({ maxBytes: 1 }), open: t.mock.fn(open) }
  const mesh = { serve() {}, serveStream() {} }
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] })
  const parts = { self: 'old', records, mesh, files, folder: folder.path, runsHere: () => true }
  const snapshots = new Snapshots({ ...parts, refusesMachinesOf: () => false } as never)
  t.mock.timers.tick(5_000)
  await opened.m.promise
  t.mock.timers.tick(10_000)
  await opened.next.promise
  snapshots.close()
  assert.equal(files.open.mock.callCount(), 2)
})
