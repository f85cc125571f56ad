/** A change of the topology restarts a machine with `snapshot:` from a fresh copy, or leaves it running. */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, rmdirSync, utimesSync, watch, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { Plan } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { failed } from '../../support/failures.ts'
import { buildTreeTool, checkDatabase, startWriter, treeToolPath } from '../../support/tree-tool.ts'
import { apply, exec, inside, meshOf, refused, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const database = '/root/db'

/** Each mode also puts the machine on another vLAN, which ends while the machine is copied. */
function topology(mode: number, words = 'driver: netns, snapshot: 10m'): string {
  const common = `lan: l${mode}, memory: 256M, env: { MODE: "${mode}" }`
  return `
name: net
lans: { l${mode}: { subnet: 10.0.${mode}.0/24 } }
hosts:
  m: { ${common}, ${words}, files: { ${treeToolPath}: ${buildTreeTool()} } }
  ${words.includes('after') ? `first: { ${common}, driver: netns, run: sleep 7 }` : ''}
`
}

function fileOf(text: string): string {
  const path = join(home.folder, 'net.yaml')
  writeFileSync(path, text)
  return path
}

const machine = async () => (await show(home, 'net')).entities[0] ?? assert.fail()
const runner = async () => lab.host((await machine()).host ?? assert.fail())
const otherThan = (host: LabHost) => lab.hosts.find((one) => one !== host) ?? assert.fail()
const mode = async () => (await exec(home, 'net/m', 'sh', '-c', 'echo $MODE')).stdout.trim()
const copyOn = ({ folder }: LabHost) => globSync(join(folder, 'snapshots/*/m.tiny'))[0]

/** Starts the machine, and writes a file that is newer than all copies. Returns its host. */
async function started(t: TestContext, words?: string): Promise<LabHost> {
  t.after(() => remove(home, 'net'))
  await apply(home, topology(1, words))
  await until(
    'the first copies',
    () => setTimeout(100, lab.hosts),
    (hosts) => hosts.every(copyOn)
  )
  await inside(home, 'net/m', 'touch', '/root/late')
  return runner()
}

async function assertRestarted(): Promise<void> {
  await until('the restart', mode, (text) => text === '2')
  await inside(home, 'net/m', 'ls', '/root/late')
}

for (const driver of testedDrivers)
  test(`a restart keeps every row of a program that writes without pause: ${driver}`, async (t) => {
    const words = `driver: ${driver}, snapshot: 10m`
    await started(t, words)
    for (const next of [2, 3]) {
      const endWriter = await startWriter(home, 'net/m', database)
      await apply(home, topology(next, words))
      const acknowledged = await endWriter()
      assert.equal(await mode(), String(next))
      const { integrity, keys } = await checkDatabase(home, 'net/m', database)
      assert.deepEqual([integrity, acknowledged.filter((key) => !keys.has(key))], ['ok', []])
      assert.deepEqual((await machine()).warnings, [])
      t.diagnostic(`${acknowledged.length} rows`)
    }
  })

test('a machine keeps its files while it waits because of `after:`', async (t) => {
  const words = 'driver: netns, snapshot: 10m, after: [first]'
  await started(t, words)
  await apply(home, topology(2, words))
  await assertRestarted()
})

test('`plan` says whether a restart keeps the files, and `restart` discards them', async (t) => {
  await started(t)
  const fate = async (words?: string): Promise<string | undefined> => {
    const { steps } = JSON.parse(await home.violin('plan', fileOf(topology(2, words)), '--json')) as Plan
    return steps.find(({ name }) => name === 'm')?.why.replace(/.*; /, '')
  }
  assert.equal(await fate(), 'keeps its files')
  assert.equal(await fate('driver: netns'), 'its changed files go to the trash if that has room')
  await home.violin('restart', 'net/m')
  failed(await exec(home, 'net/m', 'ls', '/root/late'), /No such file/)
})

test('a machine whose copy cannot be stored keeps running, also under a new daemon', async (t) => {
  const host = await started(t)
  const obstacle = `${copyOn(host)}.new`
  mkdirSync(obstacle)
  const file = fileOf(topology(2))
  const why = /m does not restart, because its files cannot be copied: .*violin restart net\/m/
  refused(await home.runViolin(['apply', file, '--yes', '--timeout', '5s']), why)
  assert.match(await host.violin('events'), why)
  await host.killDaemon()
  await host.startDaemon()
  await until('the reason', machine, ({ reason }) => why.test(reason))
  assert.equal(await mode(), '1')
  rmdirSync(obstacle)
  await assertRestarted()
})

for (const isUndone of [false, true])
  test(`a daemon dies during the copy, and the change ${isUndone ? 'is undone' : 'stays'}`, async (t) => {
    await started(t)
    await home.violin('migrate', 'net/m', '--to', 'p2')
    const host = lab.host('p2')
    await inside(home, 'net/m', 'sh', '-c', 'sleep 1; touch /root/later')
    const kills: Promise<void>[] = []
    // The machine is frozen when its copy gets its name.
    const watcher = watch(dirname(copyOn(host) ?? assert.fail()), (_event, name) => {
      if (name === 'm.tiny' && kills.length === 0) kills.push(host.killDaemon())
    })
    t.after(() => watcher.close())
    await home.violin('apply', fileOf(topology(2)), '--yes', '--no-wait')
    await until('the copy', () => kills.length, Boolean)
    await Promise.all(kills)
    if (isUndone) await home.violin('apply', fileOf(topology(1)), '--yes', '--no-wait')
    await host.startDaemon()
    await until('the machine', mode, (text) => text === (isUndone ? '1' : '2'))
    await inside(home, 'net/m', 'ls', '/root/later')
  })

async function crash(): Promise<void> {
  await exec(home, 'net/m', 'sh', '-c', 'touch /run/same-run; poweroff -f')
  await until(
    'the next start',
    () => exec(home, 'net/m', 'test', '!', '-e', '/run/same-run'),
    ({ status }) => status === 0
  )
}

test('after a crash, a machine has the files of the newest copy, and those of its last move', async (t) => {
  const other = otherThan(await started(t, 'driver: uml, snapshot: 10m'))
  const copy = copyOn(other) ?? assert.fail()
  const [former] = readHistory(copy)
  utimesSync(copy, 0, 0)
  await until(
    'a newer copy on the other host',
    () => setTimeout(100, readHistory(copy)),
    ([run]) => run?.until !== former?.until
  )
  await crash()
  await inside(home, 'net/m', 'mv', '/root/late', '/root/moved')
  await home.violin('migrate', 'net/m', '--to', other.name)
  await until(
    'the moved files as a copy',
    () => setTimeout(100, readHistory(copy)),
    (runs) => runs.length === 2
  )
  await crash()
  await inside(home, 'net/m', 'ls', '/root/moved')
})
