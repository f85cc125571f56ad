/** Files that a command or a merge takes from a machine can be brought back. */
import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { TrashRow } from '#api/trash.ts'
import { controlGroupsOf } from '#test-mesh/control-groups.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { vmDriver } from '../../support/drivers.ts'
import {
  apply,
  clientOf,
  exec,
  inside,
  meshOf,
  refused,
  show,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const other = lab.host('p2')
const work = join(home.folder, '../work')
mkdirSync(work)

function topology(hosts: string, conf: string = 'first'): string {
  return `
name: net
defaults: { keep: true, driver: netns, files: { /etc/conf: "${conf}\\n", /etc/unedited: "${conf}\\n" } }
lans: { lan1: { subnet: 10.0.0.0/24 }, lan2: { subnet: 10.0.1.0/24 } }
hosts: { ${hosts} }
`
}

const vm = `u: { lan: lan1, on: p1, driver: ${vmDriver} }`
const first = `n: { lan: lan1, on: p2, users: true }, ${vm}`
const shell = (name: string, script: string): Promise<string> =>
  inside(home, `net/${name}`, 'sh', '-ec', script)

/** Runs a command, and returns its messages in one line. */
async function run(line: string, host: LabHost = home, input: string = ''): Promise<string> {
  const { stdout, stderr } = succeeded(await host.runViolin(line.split(' '), { input }))
  return (stdout + stderr).replaceAll(/\s+/g, ' ')
}

async function idsOf(kind: TrashRow['kind'], name: string, host: LabHost = home): Promise<string[]> {
  const { items } = await clientOf(host).api.trash({})
  return items.filter((one) => one.kind === kind && one.name === name).map(({ id }) => id)
}

async function restoreLast(kind: TrashRow['kind'], name: string, target: string = ''): Promise<string> {
  return run(`trash restore ${(await idsOf(kind, name)).at(-1)} ${target}`.trim())
}

const stored = (): string[] => lab.hosts.flatMap(({ folder }) => globSync(join(folder, 'trash/*/files/*')))

test('each edit that the topology replaces is announced, and can be restored', async () => {
  await apply(home, topology(first))
  assert.match(await run('plan -', home, topology(first, 'second')), /edits of \/etc\/conf.* go to the trash/)
  for (const conf of ['second', 'third']) {
    for (const name of ['n', 'u']) await shell(name, `printf before-${conf} >/etc/conf`)
    await apply(home, topology(first, conf))
  }
  await apply(home, topology(first))
  for (const name of ['n', 'u']) {
    const ids = await until(
      'the edits',
      () => idsOf('edits', name),
      ({ length }) => length >= 2
    )
    for (const id of ids) await run(`trash restore ${id} ${join(work, id)}`)
    const texts = ids
      .flatMap((id) => globSync(join(work, id, '*/*')))
      .map((path) => readFileSync(path, 'utf8'))
    assert.deepEqual(texts, ['before-second', 'before-third'])
    assert.equal(await shell(name, 'cat /etc/conf'), 'first')
  }
})

test('a reset can be undone, and so can the restore', async () => {
  await shell('n', 'echo old >/root/file; chown 7:8 /root/file')
  assert.match(await run('reset net/n --yes'), /moved the kept files of net\/n to the trash/)
  await shell('n', '[ ! -e /root/file ]; echo new >/root/file')
  for (const text of ['old', 'new', 'old']) {
    await restoreLast('kept', 'n')
    assert.equal(await shell('n', 'cat /root/file'), text)
  }
  const [id = ''] = await idsOf('kept', 'n')
  refused(await home.runViolin(['trash', 'restore', id, 'net/u']), /need `driver: netns`/)
})

test('a renamed machine gets the former files on another host', async () => {
  await apply(home, topology(`m: { lan: lan1, on: p1, users: true }, ${vm}`))
  await until(
    'the files',
    () => idsOf('kept', 'n'),
    ({ length }) => length === 2
  )
  await restoreLast('kept', 'n', 'net/m')
  assert.equal(await shell('m', 'cat /root/file'), 'old')
  assert.deepEqual(await idsOf('edits', 'u', other), [], 'a member sees the items of another owner')
})

test('the files and checkpoints of a deleted VIOLIN return to a new one', async () => {
  const text = topology(`m: { lan: lan1, on: p2, users: true }, ${vm}`)
  await apply(home, text)
  await shell('u', 'echo saved >/root/file')
  await run('checkpoint net one')
  await shell('u', 'echo later >/root/file')
  assert.match(await run('delete net --yes'), /to the trash/)
  await home.stopDaemon()
  await home.startDaemon()
  await lab.waitUntilConverged()
  await apply(home, text)
  for (const name of ['m', 'u']) await restoreLast('kept', name)
  assert.equal(await shell('m', 'stat -c %u:%g /root/file; cat /root/file'), '7:8\nold')
  assert.equal(await shell('u', 'cat /root/file'), 'later')
  await restoreLast('checkpoint', 'one')
  assert.match(await run('checkpoint net one --delete --yes'), /moved the checkpoint one of net to the trash/)
  await restoreLast('checkpoint', 'one', 'net/two')
  await run('rollback net two --yes')
  assert.equal(await shell('u', 'cat /root/file'), 'saved')
})

test('revoke names the files of a host first', async () => {
  const { warnings = [] } = await clientOf(home).api.revoke({ host: 'p2', andBelow: false, dryRun: true })
  assert.match(warnings.join(), /loses the kept files of net\/m.*the checkpoint two of net/)
})

test('--no-trash adds nothing, and `empty` leaves nothing', async () => {
  await until(
    'the files before the rollback',
    () => idsOf('kept', 'u'),
    ({ length }) => length === 2
  )
  const before = stored()
  await run('reset net/m --yes --no-trash')
  await run('delete net --yes --no-trash')
  refused(await home.runViolin(['trash', 'empty']), /--yes/)
  assert.deepEqual(stored(), before)
  await run('trash empty net --yes')
  assert.deepEqual(stored(), [])
  assert.match(await run('trash'), /the trash is empty/)
})

test('a shared folder that could not be saved to its lab can be restored', async () => {
  const folder = join(work, 'course')
  mkdirSync(join(folder, 'shared'), { recursive: true })
  writeFileSync(join(folder, 'lab.conf'), 'a[0]=left\n')
  await run(`apply ${folder} --driver netns --pull never --yes`)
  renameSync(folder, `${folder}-moved`)
  await inside(home, 'course/a', 'sh', '-c', 'printf result >/shared/file')
  assert.match(await run('delete course --yes'), /shared folder \/shared of course.* to the trash/)
  await restoreLast('shared', '/shared', folder)
  assert.equal(readFileSync(join(folder, 'file'), 'utf8'), 'result')
})

test('a machine keeps its files when a merge drops its rollback', async () => {
  await apply(home, topology('n: { lan: lan1, on: p2 }'))
  await run('share net --with p2 --role owner')
  await run('share net --accept', other)
  await run('checkpoint net', other)
  await other.stopDaemon()
  await home.runViolin(['nic', 'add', 'net/n', '--lan', 'lan2', '--timeout', '1s'])
  await home.stopDaemon()
  await other.startDaemon()
  await run('rollback net --yes', other)
  await inside(other, 'net/n', 'sh', '-c', 'echo newest >/root/file')
  await home.startDaemon()
  await until(
    'the merge',
    () => exec(other, 'net/n', 'ip', 'link', 'show', 'eth1'),
    ({ status }) => status === 0,
    60_000
  )
  assert.equal(await inside(other, 'net/n', 'cat', '/root/file'), 'newest')
  assert.deepEqual((await show(other, 'net')).entities[0]?.warnings ?? [], [])
})

test('it also keeps them if the winning change moves it', async () => {
  await other.stopDaemon()
  await run('apply - --no-wait', home, topology('n: { lan: lan1, on: p1 }'))
  await home.stopDaemon()
  await other.startDaemon()
  await run('reset net/n --yes', other)
  await inside(other, 'net/n', 'sh', '-c', 'echo newest >/root/file; : >/root/after-reset')
  await home.startDaemon()
  await until(
    'the move',
    () => show(other, 'net'),
    ({ entities: [n] }) => n?.host === 'p1' && n.state === 'running',
    60_000
  )
  await shell('n', 'ls /root/after-reset')
  await apply(home, topology('n: { lan: lan1, on: p2 }'))
})

test('the files of a host that has left return in its next mesh', async () => {
  assert.match(await run('leave --yes', other), /keeps the kept files of net\/n/)
  await until(
    'the end of the daemon',
    async () => other.daemonProcesses(),
    ({ length }) => length === 0
  )
  await run('init --name p2', other)
  await other.startDaemon()
  await apply(other, topology('n: { lan: lan1 }'))
  await run(`trash restore ${(await idsOf('kept', 'n', other)).at(-1)}`, other)
  assert.equal(await inside(other, 'net/n', 'cat', '/root/file'), 'newest')
})

test('the files and checkpoints of a clone return after `rejoin`', async () => {
  await inside(other, 'net/n', 'sh', '-c', 'echo clone >/root/file')
  await run('checkpoint net cloned', other)
  const { token } = await clientOf(home).api.invite({ expiresMs: 600_000, uses: 1, role: 'member' })
  const formerGroups = controlGroupsOf(other)
  assert.match(
    await run(`rejoin ${token} --name p3 --yes`, other),
    /moved the kept files of \w+\/n to the trash/
  )
  assert.deepEqual(formerGroups.filter(existsSync), [])
  assert.equal((await idsOf('checkpoint', 'cloned', other)).length, 1)
  await apply(other, topology('n: { lan: lan1, on: p3 }').replace('name: net', 'name: next'))
  await run(`trash restore ${(await idsOf('kept', 'n', other)).at(-1)} next/n`, other)
  assert.equal(await inside(other, 'next/n', 'cat', '/root/file'), 'clone')
})

test('`leave --no-trash` leaves no files', async () => {
  await run('leave --yes --no-trash', other)
  assert.deepEqual(globSync(join(other.folder, 'trash/*/*')), [])
  assert.ok(!existsSync(join(other.folder, 'kept')))
})
