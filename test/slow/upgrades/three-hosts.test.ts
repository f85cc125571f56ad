/** A running mesh of the previous release is upgraded host by host, as docs/guides/upgrade.md describes. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { inside, jails, nearMs, refused, show, until } from '../../support/world.ts'
import { foundHome } from '../networks/resting-lab.ts'
import { unpackRelease, upgrade } from './release.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const release = stack.use(unpackRelease())
const lab = stack.use(await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs }))))
const [h1, , h3] = lab.hosts as [LabHost, LabHost, LabHost]
const work = join(lab.plan.folder, 'work')
const project = writeFiles(join(work, 'net'), {
  'net.violin.yaml': `name: net
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  plain: { lan: lan, on: h1, ip: 10.0.0.1, shared: { /data: data } }
  vm: { lan: lan, on: h2, ip: 10.0.0.2, driver: uml }
  copied: { lan: lan, snapshot: 1h }
  once: { lan: lan, on: h2, restart: never }
  kept: { lan: lan, on: h3, ip: 10.0.0.3, keep: true, command: "sh -c 'echo started; exec sleep 3600'" }
`,
  'data/given': 'given\n'
})
const machines = ['plain', 'vm', 'copied', 'once', 'kept']

/** Sends a line over one TCP connection of the private network, and returns its echo. */
let echo: (line: string) => Promise<string>

async function connectEcho(address: string): Promise<typeof echo> {
  const start = (host: LabHost, script: string) =>
    stack.adopt(host.spawn([process.execPath, '-e', script]), (child) => void child.kill())
  const server = start(h1, "net.createServer((one) => one.pipe(one)).listen(7000, () => console.log('up'))")
  await once(server.stdout ?? assert.fail(), 'data')
  const { stdin, stdout } = start(
    h3,
    `process.stdin.pipe(net.connect(7000, '${address}')).pipe(process.stdout)`
  )
  const lines = createInterface({ input: stdout ?? assert.fail() })[Symbol.asyncIterator]()
  return async (line) => {
    stdin?.write(`${line}\n`)
    return String((await lines.next()).value)
  }
}

async function assertFilesAndFrames(): Promise<void> {
  for (const name of machines) assert.equal(await inside(h1, `net/${name}`, 'cat', '/root/note'), name)
  assert.equal(await inside(h1, 'net/plain', 'cat', '/data/given', '/data/written'), 'given\nwritten')
  for (const to of ['10.0.0.2', '10.0.0.3']) await inside(h1, 'net/plain', 'ping', '-c', '1', '-w', '20', to)
}

test('the previous release runs machines and a private network, and stores a checkpoint and trash', async () => {
  for (const host of lab.hosts) host.program = release.program
  echo = await connectEcho((await foundHome(lab))(h1))
  assert.equal(await echo('before'), 'before')

  const deleted =
    '{ name: old, driver: netns, lans: { l: {} }, hosts: { a: { lan: l, on: h3, keep: true } } }'
  await h1.violin('up', writeFiles(join(work, 'old'), { 'old.violin.yaml': deleted }))
  await inside(h1, 'old/a', 'sh', '-c', 'echo trashed >/root/note')
  await h1.violin('down', 'old', '--yes')

  await h1.violin('up', project)
  await inside(h1, 'net/kept', 'sh', '-c', 'echo early >/root/note')
  await h1.violin('checkpoint', 'net', 'early')
  for (const name of machines) await inside(h1, `net/${name}`, 'sh', '-c', `echo ${name} >/root/note`)
  await inside(h1, 'net/plain', 'sh', '-c', 'echo written >/data/written')
})

for (const host of lab.hosts)
  test(`machines, files and the TCP session survive the upgrade of ${host.name}`, async () => {
    const running = lab.hosts.map((one) => jails(one))
    await upgrade(host)
    for (const one of lab.hosts)
      await until(
        'all hosts',
        () => one.json('hosts') as Promise<HostRow[]>,
        (rows) => rows.every(({ state }) => state === 'alive')
      )
    await h1.violin('wait', 'net')
    assert.match((await h1.runViolin(['apply', project])).stderr, /nothing to change/)
    assert.equal(await echo(host.name), host.name)
    await assertFilesAndFrames()
    assert.deepEqual(
      lab.hosts.map((one) => jails(one)),
      running
    )
    const remedy = host === h3 ? /0\.6\.0 on h3.*violin up --update/ : /h3 runs release 0\.6\.0.*upgrade h3/
    refused(await h1.runViolin(['logs', 'net/kept']), remedy)
  })

test('`status` names the VIOLIN, and `up --update` gives it the new code with all files', async () => {
  const problems = async () => JSON.stringify(JSON.parse((await h1.runViolin(['status', '--json'])).stdout))
  assert.match(await problems(), /violin-previous-release/)
  assert.match(await h1.violin('plan', project, '--update'), /on h2 restart with their files/)
  await h1.violin('up', project, '--update')
  await assertFilesAndFrames()
  assert.match(await h1.violin('logs', 'net/kept'), /started/)
  assert.deepEqual(
    (await show(h1, 'net')).entities.flatMap(({ warnings = [] }) => warnings),
    []
  )
  assert.doesNotMatch(await problems(), /violin-previous-release/)
  for (const { folder } of lab.hosts) assert.deepEqual(readdirSync(join(folder, 'renewed')), [])
  assert.equal(await echo('renewed'), 'renewed')
})

test('the checkpoint and the trash of the previous release open', async () => {
  await h1.violin('rollback', 'net', 'early', '--yes')
  assert.equal(await inside(h1, 'net/kept', 'cat', '/root/note'), 'early')
  const { items } = (await h1.json('trash', 'old')) as TrashList
  await h1.violin('up', join(work, 'old'))
  await h1.violin('trash', 'restore', items[0]?.id ?? '')
  assert.equal(await inside(h1, 'old/a', 'cat', '/root/note'), 'trashed')
})
