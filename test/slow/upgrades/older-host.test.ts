/** A host or a daemon that is older than `oldestPeer` is named in one line, and loses nothing. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostRow } from '#api/results.ts'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const former = unpackRelease()
/** The previous release, which announces the version and the record format of the release before it. */
const older = unpackRelease()
for (const path of globSync(join(older.folder, 'dist/*.js'))) {
  const code = readFileSync(path, 'utf8')
  writeFileSync(path, code.replaceAll('"0.6.0"', '"0.5.0"').replace('computedRoutes:31', 'computedRoutes:30'))
}
const lab = await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  for (const release of [older, former]) release[Symbol.dispose]()
})
const current = lab.host('new')
const old = lab.host('old')
const today = current.program

const topology = (name: string, a = ''): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan1, ip: 10.0.0.1, keep: true${a} }, b: { lan: lan1, ip: 10.0.0.2 } }
links: { cable: { ends: [a:eth1, b:eth1], subnet: 10.0.1.0/30 } }
`

const placesOf = async (name: string) => (await show(current, name)).entities.map(({ host }) => host)
const oldRow = async () => ((await current.json('hosts')) as HostRow[]).find(({ name }) => name === 'old')

async function restart(host: typeof old, program: string): Promise<void> {
  await host.stopDaemon()
  host.program = program
  await host.startDaemon()
}

async function assertNothingMoved(): Promise<void> {
  assert.deepEqual(await placesOf('net'), ['old', 'new'])
  for (const machine of ['a', 'b'])
    assert.match(await inside(current, `net/${machine}`, 'cat', '/root/work'), /precious/)
}

test('a mesh of two earlier releases runs a machine on each host, and upgrades the newer host', async () => {
  current.program = former.program
  old.program = older.program
  await current.violin('init', '--name', 'new')
  await current.startDaemon()
  await joinMesh(old, await lab.invite(1))
  await until('old is alive', oldRow, (row) => row?.state === 'alive')
  await apply(current, topology('net'))
  await current.violin('migrate', 'net/a', '--to', 'old')
  await current.violin('migrate', 'net/b', '--to', 'new')
  for (const machine of ['a', 'b'])
    await inside(current, `net/${machine}`, 'sh', '-c', 'echo precious > /root/work')
  await restart(current, today)
  await until('old is alive', oldRow, (row) => row?.state === 'alive')
})

test('`status` and `upgrade --check` name the older host with the remedy', async () => {
  for (const command of [['status'], ['upgrade', '--check']]) {
    const { stdout } = await current.runViolin(command)
    assert.match(stdout.replaceAll(/\s+/g, ' '), /before 0\.6\.0.* upgrade old to 0\.6\.0 and reboot it/)
  }
})

test('it gets no new machine', async () => {
  await apply(current, topology('other'))
  assert.deepEqual(await placesOf('other'), ['new', 'new'])
  refused(
    await current.runViolin(['apply', '-'], { input: topology('pinned', ', on: old') }),
    /a cannot run on old, which runs code of a release before 0\.6\.0; save .* upgrade old/
  )
})

test('no machine and no vSwitch moves to it or from it', async () => {
  refused(
    await current.runViolin(['migrate', 'net/b', '--to', 'old']),
    /b cannot move to old, .*; save .* upgrade old/
  )
  refused(
    await current.runViolin(['migrate', 'net/a', '--to', 'new']),
    /a cannot move from old, .*; save .* upgrade old/
  )
  refused(await current.runViolin(['migrate', 'net/lan1', '--to', 'old']), /old is not a candidate/)
  refused(
    await current.runViolin(['apply', '-'], { input: topology('net', ', on: new') }),
    /a cannot move from old/
  )
})

test('neither its age nor a drain of either host takes a machine from its files', async () => {
  refused(await current.runViolin(['drain']), /old runs .* could take over net\/b without its files/)
  await old.runViolin(['drain', '--timeout', '2s'])
  await setTimeout(hostLossTimeoutMs)
  await old.violin('drain', '--off')
  await assertNothingMoved()
})

test('no host takes over a machine while the daemon of the other one is down', async () => {
  for (const host of [old, current]) {
    await host.stopDaemon()
    await setTimeout(2 * hostLossTimeoutMs)
    await host.startDaemon()
    await until('old is alive', oldRow, (row) => row?.state === 'alive')
    await assertNothingMoved()
  }
  await inside(current, 'net/b', 'ping', '-c', '1', '-w', '10', '10.0.0.1')
})

test('an unchanged file leaves its machine there, with a warning', async () => {
  const { stderr } = succeeded(await current.runViolin(['apply', '-'], { input: topology('net') }))
  assert.match(stderr, /old runs code of a release before 0\.6\.0/)
  await assertNothingMoved()
})

test('a new command asks for the restart of an older daemon, and sends it no change', async () => {
  old.program = today
  refused(
    await old.runViolin(['drain']),
    /the daemon runs release 0\.5\.0, which is too old for this command; restart it with /
  )
  old.program = older.program
  assert.equal(((await old.json('hosts')) as HostRow[]).find(({ self }) => self)?.draining, false)
})

test('after the upgrade and the reboot, its machine has its kept files and its frames pass', async () => {
  await old.killAll()
  old.program = former.program
  await old.startDaemon()
  await until('old is recent', oldRow, (row) => row?.isTooOld === undefined)
  await current.violin('wait', 'net')
  await assertNothingMoved()
  for (const to of ['10.0.0.1', '10.0.1.1']) await inside(current, 'net/b', 'ping', '-c', '1', '-w', '10', to)
})
