/** Hosts of a lab fail, and no program starts on outdated files. */
import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { LabHost } from '#test-mesh/host.ts'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { exec, inside, meshOf, show, succeeded, until } from '../../support/world.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-lab-failover-'))
const mesh = await meshOf('home', 'other')
after(async () => {
  await mesh[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
const home = mesh.host('home')
const other = mesh.host('other')

/** A lab named `net`, whose files the host `home` has. */
async function startLab(t: TestContext, driver: string, files: Readonly<Record<string, string>>) {
  const folder = join(mkdtempSync(join(work, 'lab-')), 'net')
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    if (path.endsWith('/')) mkdirSync(join(folder, path))
    else writeFileSync(join(folder, path), text)
  }
  for (const [path, text] of Object.entries(files)) write(path, text)
  const up = () => home.violin('up', folder, '--driver', driver, '--pull', 'never')
  t.after(() => home.runViolin(['down', 'net', '--yes']))
  await up()
  return { folder, up, write, read: (path: string) => readFileSync(join(folder, path), 'utf8') }
}

/** The node stores in /tmp/start what its programs find at their start. */
function containerlab(binds: readonly string[], look: string): Record<string, string> {
  const n = { kind: 'linux', binds, exec: [`sh -c '(${look}) >/tmp/start 2>&1 || :'`] }
  return { 'net.clab.yml': JSON.stringify({ name: 'net', topology: { nodes: { n } } }) }
}

const kathara = {
  'lab.conf': 'n[0]=A\n',
  'n.startup': 'ls -A /shared >/tmp/start; cat /shared/log >>/tmp/start; echo started >>/shared/log\n',
  'shared/log': ''
}

const sh = (script: string, host = home) => inside(host, 'net/n', 'sh', '-ec', script)
const atStart = async (host = home) => (await sh('cat /tmp/start', host)).split('\n')
const node = async (host = home) => (await show(host, 'net')).entities[0] ?? assert.fail('no node')
const status = async (host = home) => (await host.runViolin(['status'])).stdout.replaceAll(/\s+/g, ' ')

async function moveTo({ name }: LabHost): Promise<void> {
  if ((await node()).host !== name) await home.violin('migrate', 'net/n', '--to', name)
}

async function untilRunningOn(host: LabHost, asked = home): Promise<void> {
  const isThere = (one: Awaited<ReturnType<typeof node>>) => one.state === 'running' && one.host === host.name
  await until(`the node on ${host.name}`, () => node(asked), isThere, 120_000)
}

async function switchOn(host: LabHost): Promise<void> {
  await host.startDaemon()
  await mesh.waitUntilConverged()
}

for (const driver of testedDrivers)
  test(`a bind has only the user's files, and edits arrive before the programs start: ${driver}`, async (t) => {
    const binds = ['own:/var/lib/app', 'out:/out', 'ro:/ro:ro', 'empty:/var/lib/empty']
    const look =
      'find /var/lib/app /out /ro /var/lib/empty -mindepth 1 | sort; cat /var/lib/app/a* /out/a* /ro/a*'
    const files = { 'own/a\\b': '1', 'own/sub/': '', 'out/a': '1', 'out/sub/': '', 'ro/a': '1', 'empty/': '' }
    const lab = await startLab(t, driver, { ...containerlab(binds, look), ...files })
    const paths = ['/out/a', '/out/sub', '/ro/a', '/var/lib/app/a\\b', '/var/lib/app/sub']
    assert.deepEqual(await atStart(), [...paths, '111'])
    await sh('ln -s a /out/link')
    await home.violin('stop', 'net/n')
    for (const path of ['own/a\\b', 'out/a', 'ro/a']) lab.write(path, '2')
    await home.violin('start', 'net/n')
    const withLink = paths.toSpliced(1, 0, '/out/link')
    assert.deepEqual(await atStart(), [...withLink, '222'])
    await moveTo((await node()).host === 'home' ? other : home)
    await home.violin('save', 'net')
    assert.deepEqual((await sh(look)).split('\n'), [...withLink, '222'])
    await home.violin('down', 'net')
    assert.ok(!existsSync(join(lab.folder, '.violin-mirror')))
  })

test('a node waits for the host with its folders, until the user starts it from the mirror', async (t) => {
  const files = {
    ...containerlab(['own:/var/lib/app', 'out:/out'], 'cat /var/lib/app/* /out/*'),
    'own/a': '1',
    'out/a': '1'
  }
  const lab = await startLab(t, 'netns', files)
  await moveTo(other)
  await sh('echo own >/var/lib/app/a; echo out >/out/a')
  await home.violin('save', 'net')
  await other.killAll()
  await sleep(2 * hostLossTimeoutMs)
  // The stop of this restart does not reach the host.
  await home.runViolin(['restart', 'net/n', '--timeout', '1s'])
  await lab.up()
  assert.deepEqual([(await node()).state, (await node()).host], ['unreachable', 'other'])
  assert.match(
    await status(),
    /n waits for the host that has its bound folders.* violin migrate net\/n --to home/
  )

  const { stderr } = succeeded(await home.runViolin(['migrate', 'net/n', '--to', 'home']))
  assert.match(stderr, /n starts from the lab's folder/)
  assert.deepEqual(await atStart(), ['own', 'out'])
  await sh('echo newer >/var/lib/app/a; echo newer >/out/a')
  await switchOn(other)
  await until(
    'the removal of the former folders',
    () => globSync(join(other.folder, 'kept/*/files/*')),
    ({ length }) => length === 0
  )
  await moveTo(other)
  await home.violin('restart', 'net/n')
  assert.deepEqual([...(await atStart()), lab.read('own/a')], ['newer', 'newer', 'newer\n'])
})

test('a node with a read-only folder fails over, and starts with its edits', async (t) => {
  const lab = await startLab(t, 'netns', {
    ...containerlab(['ro:/ro:ro'], 'ls -A /ro; cat /ro/a'),
    'ro/a': '1'
  })
  await moveTo(other)
  lab.write('ro/a', '2')
  await other.killAll()
  await untilRunningOn(home)
  assert.deepEqual(await atStart(), ['a', '2'])
  await switchOn(other)
})

test('a device of Kathará fails over, and has the files of the mirror before its script runs', async (t) => {
  await startLab(t, 'netns', kathara)
  await moveTo(other)
  await sh('echo result >/shared/log; touch /shared/capture')
  await home.violin('save', 'net')
  await other.killAll()
  await untilRunningOn(home)
  assert.deepEqual(await atStart(), ['capture', 'log', 'result'])
  await switchOn(other)
})

test('a device that moves away from the others has their common files before its script runs', async (t) => {
  await startLab(t, 'uml', { ...kathara, 'lab.conf': 'n[0]=A\no[0]=A\n' })
  await inside(home, 'net/o', 'sh', '-c', 'echo result >/shared/log')
  await moveTo((await node()).host === 'home' ? other : home)
  assert.deepEqual(await atStart(), ['log', 'result'])
})

test("without a mirror, a device fails over with the topology's files, and the mirror loses nothing", async (t) => {
  const lab = await startLab(t, 'netns', kathara)
  await moveTo(home)
  await sh('echo result >/shared/log; echo packets >/shared/capture')
  await home.violin('save', 'net')
  await home.killAll()
  await untilRunningOn(other, other)
  assert.match(await status(other), /n: it started with the topology's files in \/shared/)

  lab.write('shared/edit', 'user')
  await switchOn(home)
  await home.violin('save', 'net')
  assert.deepEqual([lab.read('shared/log'), lab.read('shared/capture')], ['result\n', 'packets\n'])
  assert.equal(await sh('ls -A /shared; cat /shared/log'), 'edit\nlog\nstarted')
  assert.doesNotMatch(await status(), /rejected/)

  await home.violin('restart', 'net/n')
  assert.deepEqual(await atStart(), ['capture', 'edit', 'log', 'result'])
  assert.doesNotMatch(await status(), /the topology's files/)
})

test('devices that fail over without a mirror do not use the common folder that they once left there', async (t) => {
  const lab = await startLab(t, 'netns', { ...kathara, 'lab.conf': 'n[0]=A\no[0]=A\n' })
  for (const host of ['other', 'home'])
    for (const name of ['n', 'o']) await home.violin('migrate', `net/${name}`, '--to', host)
  await sh('echo result >/shared/log; echo packets >/shared/capture')
  await home.violin('save', 'net')
  await home.killAll()
  await untilRunningOn(other, other)
  assert.match(await status(other), /n: it started with the topology's files in \/shared/)

  await switchOn(home)
  await home.violin('save', 'net')
  assert.deepEqual([lab.read('shared/log'), lab.read('shared/capture')], ['result\n', 'packets\n'])
  assert.doesNotMatch(await status(), /rejected/)
})

test('the edits for a stopped node arrive although its folder gets a second node', async (t) => {
  const files = containerlab(['out:/out'], 'grep -r . /out')
  const lab = await startLab(t, 'netns', { ...files, 'out/a': '1' })
  await sh('echo 2 >/out/a; echo 2 >/out/made')
  await home.violin('stop', 'net/n')
  lab.write('out/a', 'user')
  rmSync(join(lab.folder, 'out/made'))
  const file = JSON.parse(lab.read('net.clab.yml'))
  file.topology.nodes.o = file.topology.nodes.n
  lab.write('net.clab.yml', JSON.stringify(file))
  await lab.up()
  assert.deepEqual(await atStart(), ['/out/a:user'])
  assert.doesNotMatch(await status(), /rejected/)
})

for (const driver of testedDrivers)
  test(`a stopped node that moves has its folders, although the mirror lacks files: ${driver}`, async (t) => {
    const look = 'cat /var/lib/app/link /out/link /var/lib/app/edit /out/edit'
    const files = { 'own/edit': '1\n', 'out/edit': '1\n' }
    const lab = await startLab(t, driver, {
      ...containerlab(['own:/var/lib/app', 'out:/out'], look),
      ...files
    })
    await moveTo(home)
    for (const [round, host] of [other, home].entries()) {
      await sh(`for d in /var/lib/app /out; do echo ${round} >$d/a; ln -sf a $d/link; done`)
      await home.violin('stop', 'net/n')
      const { stderr } = succeeded(await home.runViolin(['migrate', 'net/n', '--to', host.name]))
      assert.doesNotMatch(stderr, /starts from the lab's folder/)
      for (const path of Object.keys(files)) lab.write(path, `user ${round}\n`)
      await home.violin('start', 'net/n')
      assert.deepEqual(await atStart(), [`${round}`, `${round}`, `user ${round}`, `user ${round}`])
      assert.doesNotMatch(await status(), /rejected|lab's folder lacks/)
    }
  })

test('a node with a hidden bind waits for its host, also after `up`', async (t) => {
  const lab = await startLab(t, 'netns', { ...containerlab(['.data:/data'], 'cat /data/a'), '.data/a': '1' })
  await moveTo(other)
  await other.killAll()
  await sleep(2 * hostLossTimeoutMs)
  await lab.up()
  assert.deepEqual([(await node()).state, (await node()).host], ['unreachable', 'other'])
  assert.match(
    await status(),
    /n waits for the host that has its bound folders.* violin migrate net\/n --to home/
  )
  await home.violin('migrate', 'net/n', '--to', 'home')
  await switchOn(other)
})

test('`status` names a folder with a file that is too large for the mirror, and its node still restarts', async (t) => {
  await startLab(t, 'netns', { ...containerlab(['out:/out'], 'ls /out | wc -l'), 'out/': '' })
  await exec(home, 'net/n', 'sh', '-c', 'cd /out; seq 10001 | xargs touch; truncate -s 1100M large')
  await until('the problem', status, (text) => /out: its largest files are left out/.test(text))
  await home.violin('restart', 'net/n')
  assert.deepEqual(await atStart(), ['10002'])
  await sh('rm /out/large')
  await until('the end of the problem', status, (text) => !text.includes('largest files'))
})
