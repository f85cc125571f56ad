/** `command:`, `workdir:`, `ready:` and `respawn:` with images that are no container images. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import type { ShowEntity } from '#api/results.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { clientOf, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
await giveRouterImage(home.folder)

const sh = (name: string, script: string) => inside(home, `net/${name}`, 'sh', '-ec', script)
const logs = async (name: string) => (await home.violin('logs', `net/${name}`)).trim()
const kill = (name: string) => sh(name, 'kill -9 $(cat /run/violin/program.pid)')

async function machine(name: string): Promise<ShowEntity> {
  return (await show(home, 'net')).entities.find((one) => one.name === name) as ShowEntity
}

async function problems(): Promise<string> {
  const all = (await clientOf(home).problems()).filter(({ name }) => name === 'net')
  return all.map(({ code, detail, remedy }) => `${code}: ${detail}; ${remedy}`).join('\n')
}

function untilProblem(pattern: RegExp): Promise<string> {
  return until(String(pattern), problems, (text) => pattern.test(text))
}

for (const driver of testedDrivers) {
  const change = (machines: Record<string, object>, ...flags: string[]) => {
    const hosts = Object.entries(machines).map(([name, words]) => [name, { lan: 'l', ...words }])
    const topology = {
      name: 'net',
      driver,
      lans: { l: { subnet: '10.0.0.0/24' } },
      hosts: Object.fromEntries(hosts)
    }
    return home.runViolin(['up', '-', ...flags], { input: JSON.stringify(topology) })
  }
  const up = (t: TestContext, machines: Record<string, object>, ...flags: string[]) => {
    t.after(() => remove(home, 'net'))
    return change(machines, ...flags)
  }

  test(`${driver}: a command runs in \`workdir:\` with its variables and user, and is the image's own program`, async (t) => {
    succeeded(
      await up(t, {
        a: { command: 'env', workdir: '/srv/my app', env: { 'node.name': 'a b' }, run: 'pwd >/tmp/folder' },
        b: { image: 'router', command: 'ip -V' },
        c: { image: 'router', command: 'id -u', user: '1234' }
      })
    )
    assert.match(await logs('a'), /^node\.name=a b$/m)
    assert.match(await logs('a'), /^PWD=\/srv\/my app$/m)
    assert.equal(await sh('a', 'cat /tmp/folder; pwd'), '/srv/my app\n/srv/my app')
    assert.match(await logs('b'), /iproute2/)
    assert.equal(await logs('c'), '1234')
    assert.equal(await problems(), '')
  })

  test(`${driver}: \`after:\` waits for \`ready:\`, and more machines than boot at once can wait for each other`, async (t) => {
    const peers = ['p1', 'p2', 'p3', 'p4', 'p5']
    succeeded(
      await up(t, {
        p: {
          count: peers.length,
          command: ['sh', '-c', 'sleep 3; exec httpd -f -h /etc'],
          ready: peers.map((name) => `wget -q -T 2 -O /dev/null ${name}/hosts`).join(' && ')
        },
        client: { after: ['p1'], command: 'wget -q -O /dev/null p1/hosts', respawn: 'never' }
      })
    )
    succeeded(await home.runViolin(['wait', 'net/client', '--for', 'exit']))
  })

  test(`${driver}: \`respawn:\` restarts a program without its children and with its files, and never fails the machine`, async (t) => {
    const server = 'echo start >>/tmp/starts; [ ! -e /tmp/crash ] || exit 3; httpd -f; exit 9'
    succeeded(
      await up(t, { a: { command: ['sh', '-c', server], respawn: 'on-failure', ready: 'pidof httpd' } })
    )
    assert.deepEqual((await machine('a')).program, { state: 'running', exitStatus: null, restarts: 0 })
    const first = await sh('a', 'pidof httpd')
    await kill('a')
    await untilProblem(
      /^program-restarted: the program of a ended with status 137, and was restarted; violin logs net\/a$/
    )
    await until(
      'another server',
      () => sh('a', 'pidof httpd || :'),
      (id) => /^\d+$/.test(id) && id !== first
    )
    assert.equal(await sh('a', 'cat /tmp/starts'), 'start\nstart')
    await sh('a', ': >/tmp/crash')
    await kill('a')
    await untilProblem(/^program-looping: the program of a keeps ending, last with status 3/)
    assert.equal((await machine('a')).state, 'running')
    assert.match(await home.violin('show', 'net'), /^a +(restarting|running) +3 +\d$/m)
  })

  test(`${driver}: \`wait --for exit\` returns the status of the program, which is a problem`, async (t) => {
    const script = 'until [ -e /tmp/go ]; do sleep 0.2; done; exit 3'
    succeeded(await up(t, { a: { command: ['sh', '-c', script], respawn: 'never' }, b: {} }))
    const wait = (name: string, ...flags: string[]) =>
      home.runViolin(['wait', `net/${name}`, '--for', 'exit', ...flags])
    refused(await wait('a', '--timeout', '1s'), /has not ended after 1 s/)
    refused(await wait('b'), /net\/b reports no program/)
    const waiting = wait('a')
    await sh('a', ': >/tmp/go')
    assert.equal((await waiting).status, 3)
    const again = await wait('a', '--json')
    assert.deepEqual([again.status, JSON.parse(again.stdout)], [3, { exitStatus: 3 }])
    assert.equal(await problems(), 'program-failed: the program of a ended with status 3; violin logs net/a')
  })

  test(`${driver}: \`ready:\` fails \`up\` as soon as the program has failed, and the machine stays until the next \`up\``, async (t) => {
    const words = {
      command: ['sh', '-c', 'echo bad option; exit 2'],
      respawn: 'never',
      restart: 'on-failure'
    }
    refused(
      await up(t, { a: { ...words, ready: 'test -e /none' } }),
      /its program ended with status 2.*bad option/
    )
    await sh('a', ': >/root/work; sleep 7; test -e /root/work')
    assert.equal(await logs('a'), 'bad option')
    refused(await change({ a: { ...words, ready: 'test -e /none' } }), /its program ended with status 2/)
    assert.equal(await logs('a'), 'bad option\nbad option')
  })

  test(`${driver}: \`wait --for exit\` ignores failures that the start forgives, and has the status of a program that cannot start`, async (t) => {
    const late = { command: ['sh', '-c', 'test -e /tmp/prepared'], run: 'sleep 3; : >/tmp/prepared' }
    const failing = { command: ['sh', '-c', 'echo boom; exit 3'], restart: 'never' }
    succeeded(await up(t, { late, failing }, '--no-wait'))
    succeeded(await home.runViolin(['wait', 'net/late', '--for', 'exit']))
    const { reason } = await until(
      'the failure',
      () => machine('failing'),
      ({ program }) => program?.cannotStart === true
    )
    assert.match(reason, /^its program keeps failing, last with status 3: boom/)
    assert.equal((await home.runViolin(['wait', 'net/failing', '--for', 'exit'])).status, 3)
    assert.match(await logs('failing'), /boom/)
  })

  test(`${driver}: a program that keeps failing keeps its machine, its files and its log, and floods no events`, async (t) => {
    const script = 'if [ -e /etc/bad ]; then printf "bad config" >&2; exit 1; fi; exec sleep 600'
    succeeded(await up(t, { a: { command: ['sh', '-c', script] } }))
    await sh('a', 'echo work >/root/data; : >/etc/bad')
    await kill('a')
    const { state, program } = await until(
      'four restarts',
      () => machine('a'),
      (one) => one.program?.restarts === 4
    )
    assert.deepEqual([state, program?.exitStatus], ['running', 1])
    assert.equal(await sh('a', 'cat /root/data'), 'work')
    assert.match(await logs('a'), /^(bad config\n){2,}bad config$/)
    const events = await clientOf(home).violin('net').events()
    const latest = events.slice(events.findLastIndex(({ kind }) => kind === 'entity-booting'))
    const kinds = latest.flatMap(({ kind }) => /(?<=^program-).*/.exec(kind) ?? [])
    assert.equal(kinds.join(), 'started,ended,started,ended,started,ended,looping')
  })

  test(`${driver}: a program that cannot start fails \`up\`, and its machine continues its start when it is mended`, async (t) => {
    const script = 'grep -q good /root/conf && grep -qw db /etc/hosts && exec httpd -f'
    const machines = { a: { command: ['sh', '-c', script], ready: 'pidof httpd' }, client: { after: ['a'] } }
    refused(
      await up(t, machines),
      /a did not start: its program keeps failing, last with status 2: .*conf.*violin logs net\/a/
    )
    assert.match(await problems(), /^program-looping: /m)
    await sh('a', 'echo good >/root/conf')
    succeeded(await change({ ...machines, db: {} }, '--no-wait'))
    await until(
      'the client runs',
      () => machine('client'),
      ({ state }) => state === 'running'
    )
    assert.equal(await sh('a', 'cat /root/conf'), 'good')
  })

  test(`${driver}: \`wait --for exit\` never returns the status of the former version`, async (t) => {
    const words = (status: number) => ({
      snapshot: '10m',
      command: ['sh', '-c', `sleep 1; exit ${status}`],
      respawn: 'never'
    })
    succeeded(await up(t, { a: words(0) }))
    succeeded(await home.runViolin(['wait', 'net/a', '--for', 'exit']))
    succeeded(await change({ a: words(9) }, '--no-wait'))
    assert.equal((await home.runViolin(['wait', 'net/a', '--for', 'exit'])).status, 9)
  })

  test(`${driver}: a script that does not end has a log, and the advice names \`command:\``, async (t) => {
    succeeded(await up(t, { a: { run: 'echo listening; sleep 600' } }, '--no-wait'))
    await until(
      'the reason',
      () => machine('a'),
      ({ reason }) => reason.includes('`run:`')
    )
    assert.equal(await logs('a'), 'listening')
    refused(await home.runViolin(['start', 'net/a', '--timeout', '2s']), /with `command:`/)
  })

  test(`${driver}: a program has ten seconds for a clean stop`, async (t) => {
    const script = 'trap "sleep 5; echo clean >>/root/stops; exit" TERM; while :; do sleep 0.2; done'
    succeeded(await up(t, { a: { command: ['sh', '-c', script], keep: true, respawn: 'always' } }))
    assert.equal((await machine('a')).program?.state, 'running')
    await home.violin('restart', 'net/a')
    assert.equal(await sh('a', 'cat /root/stops'), 'clean')
  })

  test(`${driver}: a full disk is a problem until files are deleted, and so is a program that found no room`, async (t) => {
    succeeded(
      await up(t, {
        a: { command: 'sleep 600', respawn: 'never' },
        b: { run: 'fallocate -l 1G /tmp/wal &' },
        c: { run: 'dd if=/dev/zero of=/tmp/half bs=1M count=8' }
      })
    )
    await sh('a', 'cat /dev/zero >/tmp/all 2>/dev/null || :')
    await untilProblem(
      /^machine-disk-full: a, b ran out of space for files; add `keep: true`, or raise `memory:`.*$/
    )
    await sh('a', 'rm /tmp/all')
    await untilProblem(/^machine-disk-full: b ran/)
  })
}
