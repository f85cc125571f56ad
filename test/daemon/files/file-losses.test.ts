import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { tinyImage } from '#core/spec/image.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { FileLosses } from '#daemon/files/file-losses.ts'
import { MovedFiles } from '#daemon/files/moved-files.ts'

const violin = 'a'.repeat(64) as ViolinId
const entity = { name: 'm', image: tinyImage, hosts: ['old', 'new'], generation: 0 } as unknown as SpecEntity

/** Returns the losses of the host `new` after a start of its daemon, with these entities in the record of `old`. */
function started(folder: string, entities: object[]): FileLosses {
  const view = {
    violins: new Map([[violin, { spec: { entities: [entity] } }]]),
    runs: new Map([[violin, new Map([['old', { body: { entities } }]])]])
  }
  const records = { view, onChange() {}, runsOfHolders: () => view.runs.get(violin) }
  const sharedFiles = { started: () => '', continued() {} }
  return new FileLosses({
    self: 'new',
    sharedFiles,
    nameOf: String,
    records,
    folder,
    eventLog: { add() {} },
    log: silentLog
  } as never)
}

test('a host remembers where a machine ran, also after a restart of its daemon', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-losses-'))
  await started(folder.path, [{ name: 'm', state: 'running', claim: 1 }]).close()
  const losses = started(folder.path, [])
  assert.equal(losses.abandonedBy(violin, entity), 'old')
  assert.equal(losses.hasRun(violin, 'm'), false)
  // Its owner has moved or restarted it since.
  assert.equal(losses.abandonedBy(violin, { ...entity, generation: 1 }), null)
})

/** Returns the host that abandoned the machine, after this host has seen these records of it. */
async function abandonedAfter(
  ...reports: (readonly [state: string, claim: number])[]
): Promise<string | null> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-losses-'))
  for (const [state, claim] of reports) await started(folder.path, [{ name: 'm', state, claim }]).close()
  return started(folder.path, []).abandonedBy(violin, {
    ...entity,
    generation: (reports.at(-1)?.[1] ?? 0) >> 16
  })
}

test('a loss is noticed although the record that said `running` never arrived', async () => {
  assert.equal(await abandonedAfter(['booting', 1], ['refused', 1]), 'old')
  assert.equal(await abandonedAfter(['running', 1], ['refused', 0x1_0001]), 'old')
})

test('a machine that never ran has lost nothing', async () => {
  assert.equal(await abandonedAfter(['refused', 1]), null)
  assert.equal(await abandonedAfter(['booting', 1], ['failed', 1]), null)
  assert.equal(await abandonedAfter(['booting', 1], ['running', 1], ['failed', 1]), 'old')
})

/** Returns the warning of one run, after these claims of its own and these records of the other host. */
async function warningAfterClaims(...steps: (number | readonly [state: string, claim: number])[]) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-losses-'))
  for (const step of steps) {
    const isOwn = typeof step === 'number'
    const losses = started(folder.path, isOwn ? [] : [{ name: 'm', state: step[0], claim: step[1] }])
    const machine = { ...entity, files: [], nics: [] }
    if (isOwn) losses.started({ id: violin } as never, machine, { id: 'run', origin: null }, step, false)
    await losses.close()
  }
  return started(folder.path, []).warningOf(violin, 'm')
}

test('a machine that replaces its successor reports the files of that one', async () => {
  assert.match(await warningAfterClaims(1, ['running', 2], 3), /^it continues without .* on old/)
  assert.match(await warningAfterClaims(1, 3, ['running', 2]), /^it continues without .* on old/)
  assert.equal(await warningAfterClaims(1, ['running', 2]), '')
  assert.equal(await warningAfterClaims(1, ['booting', 2], ['failed', 2], 3), '')
  assert.equal(await warningAfterClaims(2, ['running', 1], 3), '')
})

test('after a vNIC with an MTU was added, a crash is a loss, and a restart for a new MTU is none', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-losses-'))
  const losses = started(folder.path, [])
  const warningAfter = (run: string, ...mtus: number[]): string => {
    const nics = mtus.map((mtu, index) => ({ name: `eth${index}`, lan: `lan${index}`, ips: [], mtu }))
    const machine = { ...entity, files: [], nics }
    losses.started({ id: violin } as never, machine, { id: run, origin: null }, 1, false)
    return losses.warningOf(violin, 'm')
  }
  warningAfter('first')
  warningAfter('first', 9_000)
  assert.match(warningAfter('second', 9_000), /without the files/)
  warningAfter('second', 9_000, 1_400)
  assert.equal(warningAfter('third', 9_000, 1_300), '')
  await losses.close()
})

/** Returns the warning after a move from a host that had no machine to copy, and has published these states. */
async function warningAfterEmptyMove(...states: string[]) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-losses-'))
  for (const state of states) await started(folder.path, [{ name: 'm', state, claim: 1 }]).close()
  const losses = started(folder.path, [])
  const fetched = Promise.withResolvers<void>()
  const noMachine = () =>
    new Duplex({
      read() {
        this.destroy(new ViolinError('not-running-here', 'm boots', 'wait'))
      }
    })
  const moved = new MovedFiles({
    losses,
    folder: join(folder.path, 'moved'),
    log: silentLog,
    nameOf: String,
    onChange: fetched.resolve,
    records: { onChange() {} },
    memory: { fetch() {} },
    isLost: () => false,
    hasDiskImage: () => false,
    folders: { fetch: (_move: unknown, fetchRoot: () => Promise<boolean>) => fetchRoot() },
    sharedFiles: { formerHosts: () => [] },
    snapshots: { waitsFor: () => null },
    files: {
      otherHosts: (_violin: unknown, _entity: unknown, isWanted: () => boolean) => ['old'].filter(isWanted),
      ranOn: () => states.at(-1) === 'running',
      openForMove: noMachine,
      roomFor() {}
    }
  } as never)
  const machine = { ...entity, files: [], nics: [], claim: 2 }
  moved.waitsFor({ id: violin } as never, machine)
  await fetched.promise
  assert.equal(moved.waitsFor({ id: violin } as never, machine), null)
  losses.started({ id: violin } as never, machine, { id: 'run', origin: null }, 2, false)
  await losses.close()
  return losses.warningOf(violin, 'm')
}

test('a move reports the files of a machine that has crashed on its former host meanwhile', async () => {
  assert.match(await warningAfterEmptyMove('running', 'pending'), /without the files that it had on old/)
  assert.equal(await warningAfterEmptyMove('pending', 'booting'), '')
})
