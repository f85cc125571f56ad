/** Pauses, kills and clock steps of machines that run on another host than the command. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ShowEntity } from '#api/results.ts'
import { criuProblem } from '#daemon/slices/frozen-machine.ts'
import { lacking } from '../../support/abilities.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import {
  clientOf,
  exec,
  inside,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
const net = clientOf(home).violin('net')

const sh = (name: string, script: string) => inside(home, `net/${name}`, 'sh', '-ec', script)
const fault = (...args: string[]) => home.runViolin(['fault', ...args])

async function machine(name: string): Promise<ShowEntity> {
  return (await show(home, 'net')).entities.find((one) => one.name === name) as ShowEntity
}

async function problems(): Promise<string[]> {
  const all = (await clientOf(home).problems()).filter(({ name }) => name === 'net')
  return all.map(({ code, detail, remedy }) => `${code}: ${detail}; ${remedy}`)
}

async function up(t: TestContext, driver: string, machines: Record<string, object>): Promise<void> {
  const hosts = Object.entries(machines).map(([name, words]) => [name, { lan: 'l', on: 'h2', ...words }])
  const topology = {
    name: 'net',
    driver,
    lans: { l: { subnet: '10.0.0.0/24' } },
    hosts: Object.fromEntries(hosts)
  }
  t.after(() => remove(home, 'net'))
  succeeded(await home.runViolin(['up', '-'], { input: JSON.stringify(topology) }))
}

/** The server on port 80 is a child. That on port 81 is a daemon, which has left its parent and its session. */
const servers = {
  command: ['sh', '-c', 'echo start >>/tmp/starts; httpd -p 81 -h /etc; httpd -f -h /etc; exit 9'],
  ready: 'wget -q -O /dev/null localhost/hosts'
}
const client = { driver: 'netns', on: 'h1' }

/** Returns how each of the two servers of `a` treats a request. */
function answers(): Promise<string[]> {
  return Promise.all(
    [80, 81].map(async (port) => {
      const { status, stderr } = await exec(
        home,
        'net/c',
        'timeout',
        '2',
        'wget',
        '-qO/dev/null',
        `a:${port}/hosts`
      )
      if (status === 0) return 'answers'
      return stderr.includes('refused') ? 'refuses' : 'hangs'
    })
  )
}

const untilAnswers = () => until('both servers', answers, (all) => all.every((one) => one === 'answers'))

async function faultEvents(): Promise<string[]> {
  return (await net.events())
    .filter(({ kind }) => kind.startsWith('fault-'))
    .map(({ host, text }) => `${host}: ${text}`)
}

for (const driver of testedDrivers) {
  test(`${driver}: a paused program and its descendants stop answering, and continue`, async (t) => {
    await up(t, driver, { a: { ...servers, run: 'httpd -p 82 -h /etc' }, c: client })
    await untilAnswers()
    assert.equal(succeeded(await fault('pause', 'net/a')).stdout, 'the program of a is paused\n')
    assert.deepEqual((await machine('a')).faults, { program: 'paused' })
    assert.deepEqual(await answers(), ['hangs', 'hangs'])
    await sh('c', 'wget -qO/dev/null a:82/hosts')
    assert.deepEqual(await problems(), [
      'fault-active: the program of a is paused; violin fault resume net/a'
    ])
    assert.match(
      await home.violin('show', 'net'),
      /^the program of a is paused: violin fault resume net\/a$/m
    )
    await net.resume('a')
    assert.deepEqual(await problems(), [])
    await untilAnswers()
    assert.equal(await sh('a', 'cat /tmp/starts'), 'start')

    await net.pause('a')
    const began = performance.now()
    await net.stop('a')
    assert.ok(performance.now() - began < 9_000, 'a paused program reacts to its stop signal')
    await net.start('a')
    assert.equal((await machine('a')).faults, undefined)
    assert.deepEqual((await faultEvents()).slice(-4), [
      'h2: the program of a is paused',
      'h2: the program of a is no longer paused',
      'h2: the program of a is paused',
      'h2: the program of a is no longer paused, because its machine has ended'
    ])
    refused(await fault('kill', 'net/c'), /c has no watched program; give it a `command:`/)
    refused(await fault('clock', 'net/c', '+5s'), /c shares the clock of its host; give it `driver: uml`/)
  })

  test(`${driver}: a killed program stays down until it is resumed, whatever \`respawn:\` says`, async (t) => {
    const counter = { command: ['sh', '-c', 'echo start >>/tmp/starts; exec sleep 999'] }
    await up(t, driver, {
      a: { ...servers, respawn: 'always' },
      once: { ...counter, respawn: 'never' },
      plain: counter,
      c: client
    })
    const names = ['a', 'once', 'plain']
    const each = <T>(work: (name: string) => Promise<T>) => Promise.all(names.map(work))
    await net.pause('a')
    await each((name) => net.kill(name))
    await sleep(1_500)
    assert.deepEqual(await answers(), ['refuses', 'refuses'])
    assert.deepEqual(await each((name) => sh(name, 'cat /tmp/starts')), ['start', 'start', 'start'])
    assert.match(
      (await problems()).join('\n'),
      /^fault-active: (the program of \w+ is killed; ){3}violin fault resume net\/a$/
    )
    await each((name) => net.resume(name))
    for (let round = 0; round < 4; round++) {
      await net.kill('plain')
      await net.resume('plain')
    }
    await untilAnswers()
    assert.equal(await sh('once', 'cat /tmp/starts'), 'start\nstart')
    await sh('plain', 'pidof sleep && [ $(wc -l </tmp/starts) -gt 1 ]')
    assert.deepEqual(await problems(), [])

    await sh('once', 'kill $(pidof sleep)')
    await until(
      'its end',
      () => machine('once'),
      ({ program }) => program?.state === 'exited'
    )
    refused(await fault('pause', 'net/once'), /the program of once has already ended/)
  })

  test(`${driver}: a fault holds a program that waits for its restart`, async (t) => {
    await up(t, driver, {
      a: { command: ['sh', '-c', 'echo start >>/tmp/starts; exit 1'], respawn: 'always' }
    })
    const starts = () => sh('a', 'wc -l </tmp/starts')
    for (const action of ['pause', 'kill'] as const) {
      await net[action]('a')
      const before = await starts()
      await sleep(2_500)
      assert.equal(await starts(), before)
      await net.resume('a')
      await until('another start', starts, (count) => count !== before)
    }
  })
}

test(`${vmDriver}: a clock has the latest offset, until it is reset or its machine restarts`, async (t) => {
  await up(t, vmDriver, { a: {} })
  const assertOffset = async (expected: number): Promise<void> => {
    const before = Date.now() / 1_000
    const seconds = Number(await sh('a', 'date +%s')) - expected
    assert.ok(seconds > before - 1.5 && seconds < Date.now() / 1_000 + 0.5, `off by ${seconds - before} s`)
    assert.equal((await machine('a')).faults?.clockOffsetS, expected || undefined)
  }
  await net.clock('a', '+1h')
  await assertOffset(3_600)
  assert.equal(
    succeeded(await fault('clock', 'net/a', '-5s', '--json')).stdout.replaceAll(/\s/g, ''),
    '{"faults":{"clockOffsetS":-5},"machines":[{"name":"a","faults":{"clockOffsetS":-5}}],"ids":["clock-a"]}'
  )
  await assertOffset(-5)
  assert.deepEqual(await problems(), [
    'fault-active: the clock of a is 5s behind; violin fault clock net/a 0'
  ])
  if (vmDriver === 'qemu') {
    await net.checkpoint('behind')
    await assertOffset(-5)
    await net.clock('a', '+1h')
    await net.checkpoint('ahead')
    await net.rollback('ahead')
    await until(
      'the reset',
      () => sh('a', 'date +%s'),
      (now) => Number(now) < Date.now() / 1_000 + 60
    )
    await net.clock('a', '+1h')
  }
  await net.clock('a', '0')
  await assertOffset(0)
  await net.clock('a', '-30d')
  await home.violin('restart', 'net/a')
  await assertOffset(0)
  assert.equal(
    (await faultEvents()).at(-1),
    'h2: the clock of a no longer has an offset, because its machine has ended'
  )
})

test('a program that moves with its memory stays paused', async (t) => {
  const problem = await criuProblem()
  if (problem !== null) return t.skip(lacking('criu', problem).skip)
  for (const host of lab.hosts) await host.violin('settings', 'set', 'moveMemory', 'true')
  await up(t, 'netns', { a: { ...servers, on: undefined }, c: client })
  await net.pause('a')
  await home.violin('migrate', 'net/a', '--to', (await machine('a')).host === 'h1' ? 'h2' : 'h1')
  assert.deepEqual((await machine('a')).faults, { program: 'paused' })
  assert.deepEqual(await answers(), ['hangs', 'hangs'])
  await net.resume('a')
  await untilAnswers()
  assert.equal(await sh('a', 'cat /tmp/starts'), 'start')
})

test('a fault fails with the name of a host that does not answer', async (t) => {
  await up(t, 'netns', { a: { command: 'sleep 999' } })
  await lab.host('h2').stopDaemon()
  const outcome = await fault('pause', 'net/a')
  await lab.host('h2').startDaemon()
  refused(outcome, /h2, the host of a, has not confirmed `pause`/)
})

test('a fault fails with the name of a host that is disconnected', async (t) => {
  await up(t, 'netns', { a: { command: 'sleep 999' } })
  lab.host('h2').disconnect()
  // The first request finds a connection, and the later ones none.
  const outcomes = await Array.fromAsync(['pause', 'kill', 'resume'], (action) => fault(action, 'net/a'))
  lab.host('h2').reconnect()
  await lab.waitUntilConverged()
  for (const outcome of outcomes) refused(outcome, /h2, the host of a, has not confirmed/)
})

test('faults reach the daemons and the disk of an image whose shell is dash', async (t) => {
  await giveRouterImage(home.folder)
  const command = ['sh', '-c', 'busybox httpd -p 81 -h /etc; busybox httpd -f -h /etc']
  for (const driver of testedDrivers)
    await t.test(driver, async (t) => {
      await up(t, driver, { a: { image: 'router', on: 'h1', keep: true, command }, c: client })
      await untilAnswers()
      await net.kill('a')
      assert.deepEqual(await answers(), ['refuses', 'refuses'])
      if (driver === 'netns') return
      await net.disk('a', 'full')
      await assert.rejects(sh('a', 'head -c 1000000 /dev/zero >/root/file'), /No space left/)
    })
})
