/** On nearly full disks, commands announce what the trash cannot keep, and all else can be restored. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#lab/lab.ts'
import { Disks } from '../model/disks.ts'
import { vmDriver } from './drivers.ts'
import { apply, clientOf, inside, nearMs, succeeded } from './world.ts'

const disks = new Disks()
const lab = await Lab.create(['p1', 'p2'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  disks[Symbol.dispose]()
})
disks.attach(lab)
await lab.foundMesh()
const [home, cwd] = [lab.host('p1'), disks.path('p1')]

/** Leaves the reserve of 256 MiB, but not the headroom of the trash. */
const nearlyFullMiB = 268

function leaveFree(freeMiB: number): void {
  for (const { name } of lab.hosts) {
    const { blocks, bavail, bsize } = statfsSync(disks.path(name))
    const size = (blocks - bavail) * bsize + freeMiB * 2 ** 20
    execFileSync('mount', ['-o', `remount,size=${size}`, disks.path(name)])
  }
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
})
