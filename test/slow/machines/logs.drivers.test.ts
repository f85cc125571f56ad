/** The output of machines, which their hosts store, and the sessions of background programs. */
import assert from 'node:assert/strict'
import { globSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import type { LogLine } from '#api/results.ts'
import { logFileBytes } from '#slice/logs/log-format.ts'
import { testedDrivers } from '../../support/drivers.ts'
import {
  clientOf,
  exec,
  inside,
  killSlices,
  meshOf,
  refused,
  remove,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')

const sh = (name: string, script: string) => inside(home, `net/${name}`, 'sh', '-ec', script)
const logs = async (...args: string[]) => (await home.violin('logs', ...args)).trim()
const stored = () => lab.hosts.flatMap(({ folder }) => globSync(join(folder, 'logs/*/*')))
const storedBytes = () =>
  stored().reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)

for (const driver of testedDrivers) {
  const change = async (machines: Record<string, object>) => {
    const hosts = Object.entries(machines).map(([name, words]) => [name, { lan: 'l', on: 'h1', ...words }])
    const topology = {
      name: 'net',
      driver,
      lans: { l: { subnet: '10.0.0.0/24' } },
      hosts: Object.fromEntries(hosts)
    }
    succeeded(await home.runViolin(['up', '-'], { input: JSON.stringify(topology) }))
  }
  const up = (t: TestContext, machines: Record<string, object>) => {
    t.after(async () => {
      if ((await clientOf(home).list()).length > 0) await remove(home, 'net')
    })
    return change(machines)
  }

  test(`${driver}: much output fills neither the machine nor its host, and the server keeps serving`, async (t) => {
    const flood = 'until [ -e /tmp/go ]; do sleep 0.1; done; cat $(yes /tmp/lines | head -n 200); echo LAST'
    await up(t, {
      a: { command: ['sh', '-c', `(${flood}) & exec httpd -f -h /etc`], run: `(${flood}) &` },
      b: {}
    })
    await sh('a', 'yes GET /index.html 200 | head -c 1000000 >/tmp/lines; : >/tmp/go')
    await sh('b', 'wget -q -O /dev/null a/hosts')
    await until(
      'the last line',
      () => logs('net/a', '--tail', '1'),
      (text) => text === 'LAST'
    )
    await until(
      'the end of both',
      () => sh('a', 'pidof cat || :'),
      (ids) => ids === ''
    )
    await sh('a', 'echo row >/root/db')
    await sh('b', 'wget -q -O /dev/null a/hosts')
    assert.ok(storedBytes() <= 2 * logFileBytes)
    const texts = new Set((await logs('net/a', '--tail', '100000')).split('\n'))
    assert.deepEqual([...texts], ['GET /index.html 200', 'LAST'])
  })

  test(`${driver}: a log outlives stops and crashes, and ends with its machine or its VIOLIN`, async (t) => {
    const script = 'trap "echo bye; exit" TERM; echo hello; while :; do sleep 0.1; done'
    const a = { command: ['sh', '-c', script], respawn: 'always' }
    await up(t, { a, b: { run: 'echo other' } })
    await home.violin('stop', 'net', '--yes')
    assert.equal(await logs('net/a'), 'hello\nbye')
    await home.violin('start', 'net')
    killSlices(home)
    await until(
      'the third start',
      () => logs('net/a'),
      (text) => text === 'hello\nbye\nhello\nhello'
    )
    await change({ a })
    assert.equal(stored().length, 1)
    await remove(home, 'net')
    assert.deepEqual(globSync(join(home.folder, 'logs/*')), [])
  })

  test(`${driver}: the lines of all machines and hosts have times and one order, also while they are followed`, async (t) => {
    const echo = {
      command: ['sh', '-c', 'mkfifo /tmp/say; exec cat <>/tmp/say'],
      respawn: 'never',
      ready: 'test -p /tmp/say'
    }
    await up(t, { a: echo, b: { ...echo, on: 'h2' } })
    const say = (name: string, text: string) => sh(name, `echo ${text} >/tmp/say; sleep 0.1`)
    const began = new Date().toISOString()
    for (const [name, text] of ['a 1', 'b 2', 'a 3', 'b 4'].map((one) => one.split(' ')))
      await say(name as string, text as string)
    assert.equal(await logs('net'), 'a | 1\nb | 2\na | 3\nb | 4')
    assert.equal(await logs('net', '--tail', '1'), 'a | 3\nb | 4')
    const [time = '', text] = (await logs('net/b', '-t', '-n', '1')).split(' ')
    assert.ok(text === '4' && time > began && time < new Date().toISOString(), time)
    const lines = await clientOf(home).violin('net').logs('b', { tail: 1 })
    assert.deepEqual(lines, [{ at: time, machine: 'b', text: '4' }])

    const rows = clientOf(home).api.logs({ violin: 'net', tail: 0, follow: true })[Symbol.asyncIterator]()
    const next = async () =>
      (await rows.next()).value?.lines.map((line: LogLine) => line.machine + line.text).join()
    assert.equal(await next(), '')
    for (const name of ['b', 'a']) {
      await say(name, 'new')
      assert.equal(await next(), `${name}new`)
    }
    await remove(home, 'net')
    assert.equal(await next(), undefined)
  })

  test(`${driver}: \`exec\` ends with its command, whatever its background programs do`, async (t) => {
    await up(t, { a: {} })
    const script = '(while echo more; do echo >/tmp/alive; sleep 0.05; done) & echo left; exit 3'
    for (let count = 0; count < 12; count++) {
      const { stdout, status } = await exec(home, 'net/a', 'sh', '-c', script)
      assert.deepEqual([stdout.replaceAll('more\n', ''), status], ['left\n', 3])
    }
    await sh('a', 'sleep 1; rm /tmp/alive; sleep 1; test -e /tmp/alive')
  })
}

test('`logs` prints the lines that it has, and names the host that does not answer', async (t) => {
  const far = lab.host('h2')
  t.after(async () => {
    await far.startDaemon()
    await remove(home, 'net')
  })
  const input = `name: net
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: l, on: h1, run: echo near }, b: { lan: l, on: h2, run: echo far } }`
  succeeded(await home.runViolin(['up', '-'], { input }))
  await far.stopDaemon()
  const outcome = await home.runViolin(['logs', 'net'])
  refused(outcome, /the lines on h2 are missing/)
  assert.equal(outcome.stdout, 'a | near\n')
  assert.equal(await logs('net/a'), 'near')
})
