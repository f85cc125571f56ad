/** Tests where machines get programs, what these find, and how their failures are reported. */
import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { testedDrivers, vmDriver } from '../../support/drivers.ts'
import { exec, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1')
const work = mkdtempSync(join(tmpdir(), 'violin-programs-'))
after(async () => {
  rmSync(work, { recursive: true })
  await lab[Symbol.asyncDispose]()
})
const home = lab.host('h1')
await giveRouterImage(home.folder)
const layer = await layerOf([
  ['bin/busybox', readFileSync(busyboxPath), { mode: 0o755 }],
  ['etc/passwd', 'root:x:0:0::/:/bin/sh\nweb:x:33:33::/:/bin/sh\n']
])
const config = { User: 'web', Cmd: ['/bin/busybox', 'sh', '-c', 'echo "user $(id -u)"; sleep 1000'] }
writeFileSync(join(work, 'web.tar'), await dockerArchive({ layers: [layer], config, reference: 'web:1' }))
await home.violin('image', 'import', join(work, 'web.tar'))
const checked = {
  WorkingDir: '/srv',
  Cmd: ['/bin/busybox', 'sh', '-c', 'sleep 1; [ -n "$ILL" ] || : >up; sleep 1000'],
  Healthcheck: { Test: ['CMD-SHELL', 'ls up'], Interval: 1e9, Retries: 6 }
}
await home.runViolin(['image', 'import', '-'], {
  input: await dockerArchive({ layers: [layer], config: checked, reference: 'checked:1' })
})

const removeAfter = (t: TestContext): void => t.after(() => remove(home, 'net'))
const sh = (script: string) => inside(home, 'net/a', 'sh', '-ec', script)
const machine = async () => (await show(home, 'net')).entities[0]

function apply(words: string, section = 'hosts') {
  const input = `name: net\nlans: { l: { subnet: 10.0.0.0/24 } }\n${section}: { a: { lan: l, restart: never, ${words} } }`
  return home.runViolin(['apply', '-', '--yes'], { input, cwd: work })
}

for (const image of ['router', 'web:1'])
  test(`the names dummy0 and bond0 are free in a virtual machine: ${image}`, async (t) => {
    removeAfter(t)
    succeeded(await apply(`driver: ${vmDriver}, image: "${image}"`))
    await sh('ip link add dummy0 type dummy; ip link add bond0 type bond; ip link add br0 type bridge')
  })

test('a virtual machine runs once the program of its image has started its processes, even if it then stays busy', async (t) => {
  removeAfter(t)
  const script =
    'end=$(($(date +%s) + 6)); while [ $(date +%s) -lt $end ]; do :; done; : >/tmp/started; while :; do :; done'
  succeeded(await apply(`driver: ${vmDriver}, image: "web:1", command: [/bin/busybox, sh, -c, "${script}"]`))
  await sh('test -e /tmp/started')
  assert.deepEqual((await machine())?.warnings ?? [], [])
})

for (const driver of testedDrivers) {
  test(`a container has its users, and logs through the first process: ${driver}`, async (t) => {
    removeAfter(t)
    succeeded(await apply(`driver: ${driver}, image: "web:1"`))
    await sh('echo one >/proc/1/fd/1; echo two >/proc/1/fd/2')
    const read = () => home.violin('logs', 'net/a')
    assert.equal(
      (await until('both lines', read, (text) => text.includes('two'))).trim(),
      'user 33\none\ntwo'
    )
  })

  test(`the health check of an image runs in its folder before \`run:\`, and its failure is a warning: ${driver}`, async (t) => {
    removeAfter(t)
    const words = `driver: ${driver}, image: "checked:1"`
    succeeded(await apply(`${words}, run: test -e up`))
    assert.deepEqual((await machine())?.warnings ?? [], [])
    succeeded(await apply(`${words}, env: { ILL: "1" }`))
    assert.deepEqual((await machine())?.warnings, [
      'the health check of its image fails: ls: up: No such file or directory'
    ])
  })

  test(`\`afterReady:\` follows the check, whose failure is a warning after \`readyLimit:\`: ${driver}`, async (t) => {
    removeAfter(t)
    const after = 'afterReady: ["cat /up", "exit 3", "sleep 999 & echo $! >/id"]'
    const words = `driver: ${driver}, image: tiny, ready: ls /up, ${after}`
    succeeded(await apply(`${words}, run: "(sleep 1; echo hello >/up) &"`))
    assert.deepEqual((await machine())?.warnings, ['a command ended with status 3: exit 3'])
    await sh('test -e /proc/$(cat /id)/exe')
    await until(
      'the output',
      () => home.violin('logs', 'net/a'),
      (text) => text.includes('hello')
    )
    succeeded(await apply(`${words}, readyLimit: 2s, command: "false", respawn: never`))
    assert.deepEqual(
      (await machine())?.warnings?.filter((text) => /check|a command/.test(text)),
      [
        'its `ready:` check fails: ls: /up: No such file or directory',
        'a command ended with status 1: cat /up',
        'a command ended with status 3: exit 3'
      ]
    )
    await until(
      'the output',
      () => home.violin('logs', 'net/a'),
      (text) => text.includes("cat: can't open")
    )
  })

  test(`a click program that keeps failing fails the start, and later only restarts: ${driver}`, async (t) => {
    removeAfter(t)
    const words = `driver: ${driver}, image: tiny, files: { /click: click }, click: { program: /click, config: click }`
    writeFileSync(join(work, 'click'), '#!/bin/sh\nsleep 0.5; echo no such element; exit 1', { mode: 0o755 })
    refused(await apply(words, 'routers'), /`click:` keeps failing.*no such element/)
    writeFileSync(join(work, 'click'), '#!/bin/sh\nuntil [ -e /crash ]; do sleep 0.2; done; exit 1')
    succeeded(await apply(words, 'routers'))
    await sh(': >/crash')
    const read = () => home.violin('logs', 'net/a')
    await until('five ends', read, (text) => /(it ended with status 1.*\n){5}$/.test(text))
    await sh('test -e /crash; logread | grep -q "click: it ended"')
  })

  test(`a click program restarts without its children, and apart from the command: ${driver}`, async (t) => {
    removeAfter(t)
    const script = '#!/bin/sh\nsleep 999 & echo $$ $! >/run/ids; echo started; wait'
    writeFileSync(join(work, 'click'), script, { mode: 0o755 })
    const click = 'files: { /click: click }, click: { program: /click, config: click }'
    succeeded(await apply(`driver: ${driver}, image: tiny, command: sleep 998, ${click}`, 'routers'))
    await home.violin('fault', 'kill', 'net/a')
    const [parent, child] = (await sh('cat /run/ids')).split(' ')
    await sh(`kill ${parent}`)
    const read = () => home.violin('logs', 'net/a')
    await until('a second start', read, (text) => /started\n[^]*started\n/.test(text))
    await sh(`test ! -e /proc/${child}/exe`)
    const { state, restarts } = (await machine())?.program ?? {}
    assert.deepEqual([state, restarts], ['killed', 0])
  })

  test(`a command that keeps failing fails \`apply\`, and one that needs its run script does not: ${driver}`, async (t) => {
    removeAfter(t)
    const run = (script: string) =>
      apply(
        `driver: ${driver}, image: "web:1", run: sleep 5; touch /conf, command: [/bin/busybox, sh, -c, "${script}"]`
      )
    refused(
      await run('sleep 0.5; echo no such option; exit 1'),
      /its program keeps failing, last with status 1: .*no such option/
    )
    succeeded(await run('[ -e /conf ] && sleep 600'))
  })

  test(`"not found" comes with its cause and a remedy: ${driver}`, async (t) => {
    removeAfter(t)
    const words = `driver: ${driver}, files: { /opt/true: /bin/true }`
    refused(await apply(`${words}, run: /opt/true now`), /no C library; use `image: router`/)
    succeeded(await apply(words))
    const errorsOf = async (...argv: string[]): Promise<string> => {
      const { status, stderr } = await home.runViolin(['exec', 'net/a', '--', ...argv])
      assert.equal(status, 127)
      return stderr
    }
    assert.match(await errorsOf('tcpdump'), /a has no program tcpdump; `image: router`/)
    assert.match(await errorsOf('/opt/true'), /a lacks the C library of \/opt\/true; use `image: router`/)
    assert.equal(await errorsOf('sh', '-c', 'exit 127'), '')
  })
}

test('a container that runs with root alone does not restart to get users', async (t) => {
  removeAfter(t)
  succeeded(await apply('driver: netns, image: "web:1", users: false'))
  await sh(': >/tmp/mark')
  succeeded(await apply('driver: netns, image: "web:1"'))
  await sh('test -e /tmp/mark')
  assert.equal(await home.violin('logs', 'net/a'), 'user 0\n')
})

test("a machine has its host's programs only while the operator shares them, and changes none", async (t) => {
  removeAfter(t)
  const words = 'driver: netns, usr: host, keep: true, files: { /opt/true: /bin/true }, run: /opt/true now'
  refused(await apply(words), /does not share its \/usr.*violin settings set shareUsr true/)
  await home.violin('settings', 'set', 'shareUsr', 'true')
  succeeded(await apply(words))
  assert.equal(await sh(`/bin/bash -c "perl -e 'print 6 * 7' | awk '{ print }'"`), '42')
  assert.doesNotMatch(await sh('ls / /etc'), /home|shadow/)
  await exec(home, 'net/a', '/.tools/mount', '-o', 'remount,bind,rw', '/usr')
  assert.match(await sh('grep " /usr " /proc/mounts'), / ro,/)
  const views = async () => globSync(join(home.folder, '**/daemon/usr')).length
  assert.equal(await views(), 1)
  await home.violin('settings', 'set', 'shareUsr', 'false', '--yes')
  await until('it is refused', machine, (one) => one?.state === 'refused')
  await until('no slice has the view', views, (count) => count === 0)
})

test('FRR of a node of containerlab finds the kernel as `exec` has prepared it', async (t) => {
  removeAfter(t)
  writeFileSync(
    join(work, 'frr.conf'),
    'interface eth1\n ip address 10.0.0.1/24\nexit\nmpls lsp 100 10.0.0.2 implicit-null\n'
  )
  writeFileSync(
    join(work, 'net.clab.yml'),
    `name: net
topology:
  nodes:
    a: { kind: linux, binds: [frr.conf:/etc/frr/frr.conf], exec: [sysctl -w net.mpls.platform_labels=1000, vtysh -c 'show mpls table'] }
  links: [{ type: dummy, endpoint: { node: a, interface: eth1 } }]`
  )
  const { stderr } = succeeded(
    await home.runViolin(['apply', join(work, 'net.clab.yml'), '--driver', vmDriver])
  )
  assert.doesNotMatch(stderr, /ended with status/)
  await until(
    'the label is installed',
    () => sh('ip -M route'),
    (text) => text.startsWith('100 ')
  )
})
