/** Power cuts and resets of virtual machines on another host than the command, and faults that programs must not notice. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { writeFiles } from '../../daemon/up.ts'
import { vmDriver } from '../../support/drivers.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import {
  clientOf,
  inside,
  meshOf,
  refused,
  remove,
  show,
  signalSlices,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('h1', 'h2', 'h3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
const net = clientOf(home).violin('net')
const sh = async (name: string, script: string) =>
  (await inside(home, `net/${name}`, 'sh', '-ec', script)).trim()
const states = async () =>
  (await show(home, 'net')).entities.map(({ state, faults }) => (faults?.isCrashed ? 'crashed' : state))

/** Returns a function that repeats `up`. */
async function up(t: TestContext, hosts: Record<string, object>, words: object = {}) {
  const input = JSON.stringify({ name: 'net', lans: { l: { subnet: '10.0.0.0/24' } }, hosts, ...words })
  const again = async () => succeeded(await home.runViolin(['up', '-'], { input }))
  t.after(() => remove(home, 'net'))
  await again()
  return again
}

const kept = { lan: 'l', on: 'h2', driver: vmDriver, keep: true, writeback: 'linux', command: 'httpd -f' }

test('a crash loses only unsynced writes, and lasts until `resume`', async (t) => {
  const again = await up(t, {
    a: kept,
    b: kept,
    c: { lan: 'l', driver: 'netns' },
    d: { ...kept, keep: false }
  })
  await sh('a', 'echo synced >/root/synced; sync; echo lost >/root/lost')
  await home.violin(
    'cp',
    join(writeFiles(scratchFolder(t), { file: 'copied' }), 'file'),
    'net/a:/root/copied'
  )
  // None of these syncs the disk.
  await sh('a', 'sleep 4')
  await net.logs('a')
  await net.kill('a')
  assert.equal(
    await home.violin('fault', 'crash', 'net/a,b'),
    'the power of a is cut\nthe power of b is cut\n'
  )
  assert.match((await again()).stderr, /the power of a is cut: violin fault resume net\/a/)
  assert.deepEqual(await states(), ['crashed', 'crashed', 'running', 'running'])
  await net.resume('a')
  assert.equal(await sh('a', 'cat /root/synced /root/copied /root/lost 2>/dev/null || :'), 'synced\ncopied')
  await net.heal()
  await until('all machines', states, (all) => all.every((state) => state === 'running'))
  assert.deepEqual(await net.failures(), [])
  refused(await home.runViolin(['fault', 'crash', 'net/c']), /c shares the page cache of its host/)
  refused(await home.runViolin(['fault', 'crash', 'net/d']), /d has its files only in memory/)
})

test('no machine of a group crashes if one of them cannot', async (t) => {
  const input = JSON.stringify({
    name: 'net',
    lans: { l: { subnet: '10.0.0.0/24' } },
    hosts: { a: kept, waiting: { ...kept, on: 'h1', wait: '300s' } }
  })
  t.after(() => remove(home, 'net'))
  succeeded(await home.runViolin(['up', '-', '--no-wait'], { input }))
  await until('the first machine', states, (all) => all.join() === 'running,pending')
  refused(await home.runViolin(['fault', 'crash', 'net/a,waiting']), /waiting is pending/)
  assert.deepEqual(await states(), ['running', 'pending'])
})

for (const lost of ['h1', 'h2'])
  test(`no machine of a group crashes if the daemon of ${lost} dies before the cue`, async (t) => {
    await up(t, { a: kept, late: { ...kept, on: 'h3' } })
    const boots = () =>
      Array.fromAsync(['a', 'late'], (name) => sh(name, 'cat /proc/sys/kernel/random/boot_id'))
    const before = await boots()
    signalSlices(lab.host('h3'), 'SIGSTOP')
    const crash = net.crash(['late', 'a']).then(
      () => 'crashed',
      (error: Error) => error.message
    )
    // By then, `a` waits for its cue.
    await sleep(4_000)
    await lab.host(lost).killDaemon()
    await sleep(1_000)
    signalSlices(lab.host('h3'), 'SIGCONT')
    const outcome = await crash
    await lab.host(lost).startDaemon()
    await lab.waitUntilConverged()
    assert.match(outcome, lost === 'h2' ? /^h2, the host of a, has not confirmed `crash`/ : /daemon/)
    assert.deepEqual(await boots(), before)
    await net.crash(['late', 'a'])
    await until('both crashes', states, (all) => all.join() === 'crashed,crashed')
  })

test('a machine that resets itself boots again at once', async (t) => {
  await up(t, { a: kept })
  const bootOf = async () =>
    (await home.runViolin(['exec', 'net/a', '--', 'cat', '/proc/sys/kernel/random/boot_id'])).stdout
  const first = await bootOf()
  await home.runViolin(['exec', 'net/a', '--', 'reboot', '-f'])
  await until('the next boot', bootOf, (id) => id !== '' && id !== first, 25_000)
  assert.deepEqual(
    (await net.failures()).map(({ machine }) => machine),
    ['a']
  )
})

test('a shell with job control does not notice a pause', async (t) => {
  await home.violin('settings', 'set', 'shareUsr', 'true')
  const command = ['bash', '-c', 'set -m; sleep 9999 & fg %1; touch /tmp/noticed; sleep 9999']
  await up(t, { a: { lan: 'l', on: 'h1', driver: 'netns', usr: 'host', command } })
  for (let round = 0; round < 20; round++) {
    await net.pause('a')
    await net.resume('a')
  }
  assert.equal(await sh('a', 'ls /tmp'), '')
})

for (const driver of ['netns', vmDriver])
  test(`${driver}: a pause sends no signal, and loses none`, async (t) => {
    const traps = ['CONT', 'USR1'].map((name) => `trap 'echo ${name} >>/tmp/signals' ${name}`)
    const script = `${traps.join('; ')}; echo $$ >/tmp/id; while :; do sleep 0.1; date +%s%N >>/tmp/turns; done`
    await up(t, { a: { lan: 'l', driver, command: ['sh', '-c', script] } })
    await net.pause('a')
    await sh(
      'a',
      'rm /tmp/turns; kill -USR1 $(cat /tmp/id); sleep 1; [ ! -e /tmp/turns ] && [ ! -e /tmp/signals ]'
    )
    await net.resume('a')
    assert.equal(
      await sh('a', 'until [ -e /tmp/turns ]; do sleep 0.1; done; sleep 0.5; cat /tmp/signals'),
      'USR1'
    )
  })

test('a program that forks all the time gets no signal of a pause', async (t) => {
  const script = "trap 'echo CONT >>/tmp/signals' CONT; while :; do sleep 0.05 & sleep 0.01; done"
  await up(t, { a: { lan: 'l', driver: 'netns', command: ['sh', '-c', script] } })
  for (let round = 0; round < 30; round++) {
    await net.pause('a')
    await net.resume('a')
  }
  assert.equal(await sh('a', 'sleep 0.2; ls /tmp'), '')
})

test('a program continues after a pause on a full /run', async (t) => {
  const command = ['sh', '-c', 'while :; do : >/tmp/turns; sleep 0.05; done']
  await up(t, { a: { lan: 'l', driver: 'netns', command } })
  await sh('a', '! cat /dev/zero >/run/filling 2>/dev/null')
  await net.pause('a')
  assert.equal(await sh('a', 'rm /tmp/turns; sleep 0.5; ls /tmp'), '')
  await net.resume('a')
  assert.equal(await sh('a', 'sleep 2; ls /tmp'), 'turns')
})

test('a pause holds a program whose first thread has ended', async (t) => {
  await home.violin('settings', 'set', 'shareUsr', 'true')
  const script = `import ctypes, threading, time
def count():
    while True: open('/tmp/turns', 'w').close(); time.sleep(0.05)
threading.Thread(target=count).start()
ctypes.CDLL(None).pthread_exit(None)`
  const command = ['/usr/bin/python3', '-c', script]
  await up(t, { a: { lan: 'l', on: 'h1', driver: 'netns', usr: 'host', command } })
  await net.pause('a')
  assert.equal(await sh('a', 'rm /tmp/turns; sleep 0.5; ls /tmp'), '')
  await net.resume('a')
  await sh('a', 'until [ -e /tmp/turns ]; do sleep 0.1; done')
})

test('a partition of a private network holds for added MACs', async (t) => {
  const machine = { lan: 'l', driver: 'netns' }
  const add = (number: number): string =>
    `ip link add added link eth0 type macvlan; ip addr flush eth0; ip addr add 10.0.0.${number}/24 dev added; ip link set added up`
  await up(
    t,
    {
      a: { ...machine, on: 'h1', run: add(201) },
      b: { ...machine, on: 'h2', run: add(202) },
      c: { ...machine, on: 'h2', run: add(203) }
    },
    { admit: 'members' }
  )
  const reached = () =>
    sh('a', 'for n in 202 203; do ! ping -c 2 -i 0.3 -W 1 10.0.0.$n >/dev/null || echo $n; done')
  assert.equal(await reached(), '202\n203')
  await net.partition('a', 'b')
  assert.equal(await reached(), '203')
})

test('each side of a partition reaches its own holder of an address', async (t) => {
  const machine = { lan: 'l', driver: 'netns' }
  const server = { ...machine, command: 'httpd -f -h /tmp', run: 'hostname >/tmp/hostname' }
  await up(t, {
    s1: { ...server, on: 'h1' },
    s2: { ...server, on: 'h2' },
    c1: { ...machine, on: 'h2' },
    c2: { ...machine, on: 'h1' }
  })
  const holderFor = (client: string) => sh(client, 'timeout 5 wget -qO- http://10.0.0.200/hostname')
  await net.partition(['s1', 'c1'], ['s2', 'c2'])
  await sh('s1', 'ip addr add 10.0.0.200/24 dev eth0')
  assert.equal(await holderFor('c1'), 's1')
  await sh('s2', 'ip addr add 10.0.0.200/24 dev eth0; arping -U -c 2 -I eth0 10.0.0.200')
  assert.deepEqual([await holderFor('c1'), await holderFor('c2')], ['s1', 's2'])
})
