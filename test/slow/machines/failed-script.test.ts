/** A machine whose `run:` fails can be entered and mended. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { testedDrivers } from '../../support/drivers.ts'
import { isAnswered } from '../../support/failures.ts'
import {
  apply,
  exec,
  inside,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until,
  workload
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const cwd = join(home.folder, '..')

const topologyOf = (words: string, name = 'net'): string => `name: ${name}
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan, ${words} }
  b: { lan: lan }
`
const up = (words: string) => home.runViolin(['up', '-'], { input: topologyOf(words) })
const machine = async () => (await show(home, 'net')).entities[0] ?? assert.fail()
const pings = async (): Promise<boolean> => isAnswered(await exec(home, 'net/b', 'ping', '-c1', '-W2', 'a'))
const ownScript = 'keep: true, run: "touch /etc/own; sh /etc/own"'
const spoil = (target: string) => inside(home, target, 'sh', '-c', 'echo "echo typo; exit 3" >/etc/own')

async function removeAll(): Promise<void> {
  await remove(home, 'net')
  await until(
    'no process is left',
    async () => lab.hosts.flatMap(workload),
    ({ length }) => length === 0
  )
}

for (const driver of testedDrivers)
  test(`${driver}: a kept machine with a failed script is cut off, entered, mended and restarted`, async (t) => {
    t.after(removeAll)
    await apply(home, topologyOf(`driver: ${driver}, on: p2, ${ownScript}`))
    await spoil('net/a')
    refused(
      await home.runViolin(['restart', 'net/a']),
      /a did not start: run ended with status 3: typo.*violin console net\/a/
    )
    // The session outlasts the pause before the next start.
    const long = inside(home, 'net/a', 'sh', '-c', 'sleep 10; echo open')
    assert.equal((await until('a has failed', machine, ({ canEnter }) => canEnter === true)).state, 'failed')
    assert.equal(await pings(), false)
    assert.equal(await long, 'open')
    assert.match(await home.violin('logs', 'net/a'), /^(typo\n){2,}$/)
    const terminal = home.spawn([
      'script',
      '-qefc',
      home.violinArgv('console', 'net/a').join(' '),
      '/dev/null'
    ])
    terminal.stdin?.write('echo $((6 * 7)); exit\n')
    assert.match(await text(terminal.stdout ?? assert.fail()), /42/)
    writeFileSync(join(cwd, 'own'), 'true\n')
    await home.violin('cp', join(cwd, 'own'), 'net/a:/etc/own')
    await home.violin('restart', 'net/a')
    await until('b reaches a', pings, Boolean)
  })

for (const restart of ['never', 'failover'])
  test(`restart: ${restart}: a failed machine outlasts other changes and its daemon, until it is started or stopped`, async (t) => {
    t.after(removeAll)
    const script = 'run: "sleep 4242 & exit 3"'
    refused(await up(`restart: ${restart}, ${script}`), /a did not start: run ended with status 3/)
    const copies = async (): Promise<number> => {
      const paths = lab.hosts.flatMap(workload).map((pid) => `/proc/${pid}/cmdline`)
      return (
        (await home.run(['grep', '-ls', '^sleep.4242', '-a', '/dev/null', ...paths])).stdout.split('\n')
          .length - 1
      )
    }
    await inside(home, 'net/a', 'touch', '/tmp/mark')
    const host = lab.host((await machine()).host ?? '')
    await host.violin('daemon', '--stop')
    await host.startDaemon()
    await home.violin('restart', 'net/b')
    await until('a is reported again', machine, (one) => one.canEnter === true && one.host === host.name)
    await inside(home, 'net/a', 'ls', '/tmp/mark')
    await until('one machine is left', copies, (count) => count === 1)
    refused(await home.runViolin(['start', 'net/a']), /a did not start: run ended with status 3/)
    await inside(home, 'net/a', 'test', '!', '-e', '/tmp/mark')
    await home.violin('stop', 'net/a')
    await until('no machine is left', copies, (count) => count === 0)
    refused(await home.runViolin(['start', 'net/a']), /a did not start/)
    succeeded(await up(`restart: ${restart}, run: "exit 0"`))
  })

test('a script that fails three times still leads to a running machine', async (t) => {
  t.after(removeAll)
  await up('keep: true, run: "echo >>/etc/tries; test $(wc -l </etc/tries) -gt 3"')
  await inside(home, 'net/a', 'true')
  await home.violin('wait', 'net')
})

test('a failed machine moves with its mended files', async (t) => {
  t.after(removeAll)
  refused(await up('keep: true, restart: never, run: "test -e /etc/mended"'), /a did not start/)
  await inside(home, 'net/a', 'touch', '/etc/mended')
  await home.violin('migrate', 'net/a', '--to', (await machine()).host === 'p1' ? 'p2' : 'p1')
  await until('b reaches a', pings, Boolean)
})

test('`class collect` gets the files of a failed machine', async () => {
  writeFileSync(join(cwd, 'task.yaml'), topologyOf(ownScript, 'task'))
  writeFileSync(join(cwd, 'roster.csv'), 'name\nada\n')
  succeeded(await home.runViolin(['class', 'start', 'task.yaml', 'roster.csv'], { cwd }))
  await spoil('task-ada/a')
  refused(await home.runViolin(['restart', 'task-ada/a']), /typo/)
  succeeded(await home.runViolin(['class', 'collect', 'task', '--path', '/etc/own'], { cwd }))
  assert.match(readFileSync(join(cwd, 'task.work/ada/a/files/etc/own'), 'utf8'), /typo/)
})
