/** Commands and failures while a machine boots on the target of its move. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { text as readText } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { ShowEntity } from '#api/results.ts'
import { flatten, nestTooDeep, tooDeep } from './deep-tree.ts'
import {
  apply,
  clientOf,
  exec,
  inside,
  killSlices,
  meshOf,
  refused,
  show,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2', 'p3', 'p4')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = (text: string): string => `
name: net
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  m: { lan: l, run: '[ ! -e /root/work ] || sleep 6', files: { /etc/note: "${text}\\n" } }
  once: { lan: l, restart: on-failure, run: '[ ! -e /root/broken ]' }
`

async function entity(name = 'm'): Promise<ShowEntity> {
  return (await show(home, 'net')).entities.find((one) => one.name === name) as ShowEntity
}

/** Returns the hosts that do not run a machine. The owner's host is never the first. */
async function otherHosts(name = 'm'): Promise<[string, string, string]> {
  const { host } = await entity(name)
  return ['p4', 'p3', 'p2', 'p1'].filter((one) => one !== host) as [string, string, string]
}

/** Starts a move of `m`, and resolves when it boots on its target. */
async function beginMove(to: string) {
  const boots = (): number => readFileSync(lab.host(to).log, 'utf8').split(' m is booting').length
  const before = boots()
  const ended = home.runViolin(['migrate', 'net/m', '--to', to])
  await until(
    'the boot',
    () => setTimeout(50, boots()),
    (count) => count > before
  )
  return { ended }
}

/** Starts a program in `m` that appends lines to a file. Returns the function that asserts that all have arrived. */
async function startWriter(): Promise<() => Promise<void>> {
  const loop = ': >/tmp/lines; while sleep 0.05; do echo line >>/tmp/lines; echo line; done'
  const writer = await clientOf(home).violin('net').spawn('m', ['sh', '-c', loop])
  await writer.waitForLine('line')
  const acknowledged = readText(writer.stdout)
  return async () => {
    await writer.stop()
    assert.ok(
      `${await inside(home, 'net/m', 'cat', '/tmp/lines')}\n`.startsWith(`line\n${await acknowledged}`)
    )
    assert.deepEqual((await entity()).warnings, [])
  }
}

test('a machine keeps its files when it gets new targets during a move', async () => {
  await apply(home, topology('first'))
  await inside(home, 'net/m', 'touch', '/root/work')
  const [first, second, last] = await otherHosts()
  const replaced = [await beginMove(first), await beginMove(second)]
  await home.violin('migrate', 'net/m', '--to', last)
  await Promise.all(replaced.map(({ ended }) => ended))
  assert.equal(await inside(home, 'net/m', 'ls', '/root'), 'work')
  assert.deepEqual((await entity()).warnings, [])
})

test('a machine stays frozen during its move while its daemon restarts', async () => {
  if ((await entity()).host === 'p1') await home.violin('migrate', 'net/m', '--to', 'p2')
  const former = lab.host((await entity()).host as string)
  await inside(home, 'net/m', 'sh', '-c', 'setsid sleep 987 >/dev/null 2>&1 & sleep 0.5')
  const countUnfrozen = (): string =>
    spawnSync('pgrep', ['-c', '-r', 'S,R', '-xf', 'sleep 987']).stdout.toString()
  assert.equal(countUnfrozen(), '1\n')
  const { ended } = await beginMove((await otherHosts())[0])
  await former.killDaemon()
  await former.startDaemon()
  do assert.equal(countUnfrozen(), '0\n')
  while ((await Promise.race([ended, setTimeout(200, null)])) === null)
  succeeded(await ended)
})

test('no acknowledged file is lost if the daemon of the target restarts', async () => {
  const target = lab.host((await otherHosts())[0])
  const assertArrived = await startWriter()
  const { ended } = await beginMove(target.name)
  await target.killDaemon()
  const writing = exec(home, 'net/m', 'touch', '/root/late')
  // The machine ends its boot without a daemon.
  await setTimeout(6_000)
  await target.startDaemon()
  const { status } = await writing
  succeeded(await ended)
  assert.match(await inside(home, 'net/m', 'ls', '/root'), status === 0 ? /^late\nwork$/ : /work$/)
  await assertArrived()
})

test('a move loses nothing if the former machine ends after its copy', async () => {
  const former = lab.host((await entity()).host as string)
  const { ended } = await beginMove((await otherHosts())[0])
  killSlices(former)
  succeeded(await ended)
  assert.deepEqual((await entity()).warnings, [])
  assert.match(await inside(home, 'net/m', 'ls', '/root'), /work$/)
})

test('a file that `apply` changes during a move arrives', async () => {
  await inside(home, 'net/m', 'touch', '/etc/note')
  const { ended } = await beginMove((await otherHosts())[0])
  await apply(home, topology('second'))
  succeeded(await ended)
  assert.equal(await inside(home, 'net/m', 'cat', '/etc/note'), 'second')
})

test('a target does not repeat a failed start with the files of its first attempt', async () => {
  await inside(home, 'net/once', 'touch', '/root/broken')
  const [to] = await otherHosts('once')
  refused(await home.runViolin(['migrate', 'net/once', '--to', to]), /it stays on its former host/)
  await inside(home, 'net/once', 'rm', '/root/broken')
})

test('a machine whose files cannot move stays through a drain, an `apply` and further targets', async () => {
  await apply(home, topology('second'))
  await inside(home, 'net/once', 'sh', '-ec', `touch /root/work; ${nestTooDeep}`)
  const former = lab.host((await entity('once')).host as string)
  const targets = await otherHosts('once')
  const untilStuck = (name: string) =>
    until(
      'a failed transfer',
      () => setTimeout(50, readFileSync(lab.host(name).log, 'utf8')),
      (logs) => logs.includes(tooDeep)
    )
  for (const to of targets) {
    await home.runViolin(['migrate', 'net/once', '--to', to, '--timeout', '1s'])
    await untilStuck(to)
  }
  await former.runViolin(['drain', '--timeout', '1s'])
  succeeded(await home.runViolin(['apply', '-', '--no-wait'], { input: topology('second') }))
  assert.ok((await entity('once')).hosts.includes(former.name))
  const mend = () => exec(home, 'net/once', 'sh', '-c', flatten)
  await until('the removal', mend, ({ status }) => status === 0)
  await until(
    'the move',
    () => entity('once'),
    ({ host, state }) => host === targets[2] && state === 'running'
  )
  assert.equal(await inside(home, 'net/once', 'ls', '/root'), 'work')
})
