/** On nearly full disks, commands announce what the trash cannot keep, and all else can be restored. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, statfsSync, writeFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { Disks } from '../models/disks.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, clientOf, inside, nearMs, refused, succeeded, until } from '../../support/world.ts'

const disks = new Disks()
const lab = await Lab.create(['p1', 'p2'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  disks[Symbol.dispose]()
})
disks.attach(lab)
await lab.foundMesh()
const home = lab.host('p1')
const cwd = disks.path('p1')

/** Leaves the reserve of 256 MiB, but not the headroom of the trash. */
const nearlyFullMiB = 268

function leaveFree(freeMiB: number, hosts: Lab['hosts'] = lab.hosts): void {
  for (const { name } of hosts) {
    const { blocks, bavail, bsize } = statfsSync(disks.path(name))
    const size = (blocks - bavail) * bsize + freeMiB * 2 ** 20
    execFileSync('mount', ['-o', `remount,size=${size}`, disks.path(name)])
  }
}

/** Waits until a nearly full disk has regained the space of a large file. */
async function untilDeleted(host: string): Promise<void> {
  await until(
    `free space on ${host}`,
    () => statfs(disks.path(host)),
    ({ bavail, bsize }) => bavail * bsize > (nearlyFullMiB + 50) * 2 ** 20
  )
}

async function run(line: string, input: string = ''): Promise<string> {
  const { stdout, stderr } = succeeded(await home.runViolin(line.split(' '), { input, cwd }))
  return (stdout + stderr).replaceAll(/\s+/g, ' ')
}

function topology(...machines: readonly string[]): string {
  const hosts = machines.map(
    (name) => `${name}: { lan: l, on: p2, keep: true, driver: ${name === 'vm' ? vmDriver : 'netns'} }`
  )
  return `name: net\nlans: { l: {} }\nhosts: { ${hosts.join()} }\n`
}

const runPrintedCommand = (output: string): Promise<string> =>
  run(/trash restore \w+/.exec(output)?.[0] ?? assert.fail(output))

test('`down` announces a bound folder that the trash cannot keep', async () => {
  mkdirSync(join(cwd, 'lab/app'), { recursive: true })
  const nodes = '{ n: { kind: linux, binds: ["app:/var/lib/app"] } }'
  writeFileSync(join(cwd, 'lab/lab.clab.yml'), `name: lab\ntopology: { nodes: ${nodes} }\n`)
  await run('apply lab --driver netns --pull never')
  await inside(home, 'lab/n', 'sh', '-ec', 'cd /var/lib/app; mkdir .git; fallocate -l 70000000 .git/large')
  leaveFree(nearlyFullMiB)
  assert.match(await run('down lab --yes'), /n:\/var\/lib\/app of lab will be deleted for good/)
  leaveFree(1_000)
})

test('`migrate` and `drain` announce the former copy of a bound folder before the machine moves', async () => {
  await run('apply lab --driver netns --pull never')
  await run('migrate lab/n --to p2')
  await inside(home, 'lab/n', 'sh', '-ec', 'cd /var/lib/app; mkdir .git; yes | head -c 70000000 >.git/large')
  for (const [from, line, firstStep] of [
    ['p2', 'migrate lab/n --to p1', 'is stored'],
    ['p1', 'drain', 'accepts no new machines']
  ] as const) {
    leaveFree(1_000)
    leaveFree(nearlyFullMiB, [lab.host(from)])
    assert.doesNotMatch(await run('plan lab --driver netns'), /deleted/)
    const warning = `former copy of the shared folder n:/var/lib/app of lab will be deleted for good: the disk of ${from}`
    assert.match(await run(`${line} --json`), new RegExp(`${warning}.*${firstStep}`))
    await untilDeleted(from)
    await inside(home, 'lab/n', 'test', '-s', '/var/lib/app/.git/large')
  }
  await run('drain --off')
  await run('down lab --yes --no-trash')
  await run('trash empty --yes')
  leaveFree(1_000)
})

test('`migrate` and `drain` need a yes to delete the only copy of a shared folder', async () => {
  // Without a vLAN, the former host has no slice, for which it would keep the folder.
  const input =
    'name: one\ndriver: netns\nlans: { l: { vswitch: [p2] } }\nhosts: { a: { nics: [], shared: { /data: "" } } }\n'
  await run('apply -', input)
  await run('migrate one/a --to p1')
  await inside(home, 'one/a', 'fallocate', '-l', '70000000', '/data/large')
  leaveFree(nearlyFullMiB, [home])
  for (const line of ['migrate one/a --to p2', 'drain']) {
    refused(await home.runViolin(line.split(' ')), /\/data of one will be deleted for good.*--yes/s)
    await inside(home, 'one/a', 'test', '-s', '/data/large')
  }
  const typed = ['script', '-qec', home.violinArgv('migrate', 'one/a', '--to', 'p2').join(' '), '/dev/null']
  assert.match(succeeded(await home.run(typed, { input: 'y\n' })).stdout, /Continue\?.*a runs on p2/s)
  leaveFree(1_000)
  await run('migrate one/a --to p1')
  await inside(home, 'one/a', 'fallocate', '-l', '70000000', '/data/large')
  // The former folder can have reached the trash after the disk got room, and would now yield its space.
  await run('trash empty --yes')
  leaveFree(nearlyFullMiB, [home])
  assert.match(await run('drain --yes'), /\/data of one will be deleted for good.*moved one\/a/)
  await run('drain --off')
  await run('down one --yes --no-trash')
  leaveFree(1_000)
})

test('a plan that moves machines announces their shared folder, unless one of them stays', async () => {
  const placed = (a: string, b: string): string => {
    const machines = Object.entries({ a, b }).map(
      ([name, host]) => `${name}: { lan: l, on: ${host}, shared: { /data: "" } }`
    )
    return `name: pair\ndriver: netns\nlans: { l: {} }\nhosts: { ${machines.join()} }\n`
  }
  await run('apply -', placed('p2', 'p2'))
  await inside(home, 'pair/a', 'fallocate', '-l', '70000000', '/data/large')
  leaveFree(nearlyFullMiB, [lab.host('p2')])
  assert.doesNotMatch(await run('plan -', placed('p1', 'p2')), /deleted/)
  for (const line of ['plan -', 'apply -'])
    assert.match(
      await run(line, placed('p1', 'p1')),
      /\/data of pair will be deleted for good: the disk of p2/
    )
  await untilDeleted('p2')
  await run('down pair --yes --no-trash')
  leaveFree(1_000)
})

test('large files are announced as deleted by the plan and by commands, which scripts can still run', async () => {
  await apply(home, topology('a', 'b', 'c', 'vm'))
  for (const name of ['a', 'b', 'c'])
    await inside(home, `net/${name}`, 'fallocate', '-l', '70000000', '/root/large')
  assert.match(await run('plan -', topology('b', 'c', 'vm')), /its kept files go to the trash/)
  leaveFree(nearlyFullMiB)
  assert.match(await run('plan -', topology('b', 'c', 'vm')), /its kept files are deleted/)
  for (const [name, line] of Object.entries({ a: 'apply -', b: 'reset net/b', c: 'down net --yes' })) {
    leaveFree(nearlyFullMiB)
    const output = await run(line, topology('b', 'c', 'vm'))
    const files = `the kept files of net/${name}`
    assert.match(
      output,
      new RegExp(`${files} will be deleted for good: the disk of p2 .*deleted ${files} for good`)
    )
  }
  const { items } = await clientOf(home).api.trash({})
  assert.deepEqual(items.map(({ name }) => name).toSorted(), ['b', 'vm'])
})

test('small files stay, and undoing a rename prints the command that restores them', async () => {
  await apply(home, topology('db'))
  await inside(home, 'net/db', 'touch', '/root/work')
  leaveFree(nearlyFullMiB)
  assert.doesNotMatch(await run('apply -', topology('bd')), /deleted|restore/)
  writeFileSync(join(cwd, 'net.violin.yaml'), topology('db'))
  await runPrintedCommand(await run('up net.violin.yaml'))
  await inside(home, 'net/db', 'ls', '/root/work')
})

test('a machine without `keep:` restarts on a full disk, with a warning', async () => {
  leaveFree(1_000)
  await run('apply -', 'name: plain\ndriver: netns\nlans: { l: {} }\nhosts: { a: { lan: l, on: p2 } }\n')
  await inside(home, 'plain/a', 'touch', '/root/work')
  leaveFree(200, [lab.host('p2')])
  assert.match(
    await run('restart plain/a'),
    /deleted the changed files of plain\/a for good: the disk is too full/
  )
  assert.equal(await inside(home, 'plain/a', 'ls', '/root'), '')
  leaveFree(1_000)
  await run('down plain --yes')
})

test('`up` refuses to stop a machine whose new folder or root would not fit', async () => {
  const project = (words: string): string =>
    `name: app\ndriver: netns\nlans: { l: {} }\nhosts: { a: { lan: l, on: p2, ${words} } }\n`
  const edit = (text: string): void => writeFileSync(join(cwd, 'code/main'), text)
  mkdirSync(join(cwd, 'code'))
  const withFolder = project('keep: true, shared: { /app: code }')
  for (const [before, after] of [
    [withFolder, withFolder],
    [project('keep: until-change'), project('keep: until-change, env: { A: b }')]
  ] as const) {
    leaveFree(1_000)
    edit('one')
    await run('apply -', before)
    await inside(home, 'app/a', 'touch', '/run/same')
    await run('trash empty --yes')
    leaveFree(200, [lab.host('p2')])
    edit('two')
    for (const verb of ['plan', 'apply'])
      refused(
        await home.runViolin([verb, '-'], { input: after, cwd }),
        /a could not start again on p2.*25\d MiB/
      )
    await inside(home, 'app/a', 'test', '-e', '/run/same')
    leaveFree(1_000)
    await run('apply -', after)
    await run('down app --yes --no-trash')
  }
})

test('the points of an ended class return, and no other host sees them', async () => {
  const checks = 'checks: { c: { from: a, run: echo yes, contains: "yes" } }'
  writeFileSync(join(cwd, 'ex.violin.yaml'), topology('a') + checks)
  writeFileSync(join(cwd, 'roster.csv'), 'name\nAda\nBob\n')
  await run('class start ex.violin.yaml roster.csv --name ex')
  await run('class grade ex')
  const outputs = [await run('class end ex --student bob --yes'), await run('class end ex --yes')]
  assert.deepEqual(await home.json('class', 'list'), [])
  assert.deepEqual((await clientOf(lab.host('p2')).api.trash({ which: 'ex' })).items, [])
  for (const output of outputs.toReversed()) await runPrintedCommand(output)
  assert.match(await run('class grade ex --use best'), /Ada.*1\/1.*Bob.*1\/1/i)
})

test('the plan of `class update` announces the deletion of a folder that only the second student has filled', async () => {
  const writeExercise = (more: string): void =>
    writeFileSync(join(cwd, 'big.violin.yaml'), topology('a').replace('keep: true', `keep: true${more}`))
  leaveFree(1_000)
  writeExercise(', shared: { /data: "" }')
  writeFileSync(join(cwd, 'roster.csv'), 'name\nAda\nBob\n')
  await run('class start big.violin.yaml roster.csv --name big')
  await inside(home, 'big-bob/a', 'fallocate', '-l', '70000000', '/data/large')
  leaveFree(nearlyFullMiB)
  writeExercise('')
  const { stderr } = await home.runViolin(['class', 'update', 'big'], { cwd })
  assert.match(stderr, /\/data of big-bob will be deleted for good/)
  const [ofAda = '', ofBob = ''] = stderr.split('for bob:')
  assert.match(ofAda, /a loses \/data, which goes to the trash/)
  assert.match(ofBob, /a loses \/data\n/)
})
