/** `violin run` with several runs, and `violin save`. Entities run their programs on this machine. */
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { noTiming } from '#core/status/timing.ts'
import { refused, startBench } from '../violin.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())

test('an experiment with a matrix prints and writes means and spreads', async () => {
  const file = join(bench.dir, 'sum.yaml')
  await writeFile(
    join(bench.dir, 'sum.violin.yaml'),
    'name: sum\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l } }\n'
  )
  await writeFile(
    file,
    `name: sum
topology: sum.violin.yaml
matrix: { size: [10, 20] }
repeat: 3
steps:
  - { name: adds, exec: a, run: 'echo $((\${size} + REPETITION))' }
`
  )
  const folder = join(bench.dir, 'sums')
  const { status, stdout, stderr } = await bench.violin(['run', file, '-o', folder])
  assert.equal(status, 0, stderr)
  assert.match(
    stdout,
    /^SIZE +STEP +QUANTITY +RUNS +MEAN +SPREAD\n10 +adds +printed number +3 +12 +1\n20 .* 22 +1\n/
  )
  assert.match(stdout, /sums: 6 runs, 6 of 6 steps succeeded/)
  const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8')
  assert.equal((await read('summary.csv')).split('\n')[2], '20,adds,printed number,3,22,1,,,,1')
  assert.equal((await read('runs.csv')).split('\n')[6], '6,20,3,adds,printed number,23,1')
  assert.match(await read('printed-number.svg'), /<svg/)
  assert.match(await read('runs/6/index.html'), /adds/)
  assert.deepEqual(
    (await bench.service.list({})).map(({ name }) => name),
    ['net']
  )
})

test('a run on a host that falls behind warns and marks its values, and fails with --strict', async (t) => {
  const file = join(bench.dir, 'late.yaml')
  const folder = join(bench.dir, 'late')
  const step = "{ name: ping, exec: a, run: 'echo seq=1 time=2 ms; echo seq=2 time=4 ms # ${aqm}' }"
  await writeFile(
    file,
    `name: late\ntopology: sum.violin.yaml\nmatrix: { aqm: [codel, pie] }\nsteps: [${step}]`
  )
  const run = (...flags: string[]) => bench.violin(['run', file, '-o', folder, '--force', ...flags])
  const read = (name: string): Promise<string> => readFile(join(folder, name), 'utf8')
  assert.equal((await run('--strict')).status, 0)
  assert.doesNotMatch(await read('index.html'), /fell behind/)

  const { hosts = [], ...older } = await bench.service.stats({ name: 'net' })
  let frames = 0
  const { mock } = t.mock.method(bench.service, 'stats', () => {
    const timing = { ...noTiming, frames: (frames += 100), lateMs: 5 * frames }
    return Promise.resolve({ ...older, hosts: hosts.map(({ host }) => ({ host, timing })) })
  })
  const { status, stdout, stderr } = await run()
  assert.equal(status, 0)
  assert.match(stderr, /princeton fell behind: frames left their links 5.0 ms late on average; stop other/)
  assert.match(stdout, /^pie +ping +round trip, ms +3! +2! +4! +4!$/m)
  for (const name of [
    'index.html',
    'round-trip.svg',
    'round-trip-cdf.svg',
    'runs/1/round-trips.svg',
    'runs/1/timing.json'
  ])
    assert.match(await read(name), /fell behind/, name)
  assert.equal((await run('--strict')).status, 1)

  mock.mockImplementation(() => Promise.resolve(older))
  const unknown = await run('--strict', '--json')
  assert.deepEqual(
    [unknown.status, (JSON.parse(unknown.stdout) as { faithful: unknown }).faithful],
    [1, null]
  )
  assert.match(unknown.stderr, /princeton has not reported whether it kept up/)
})

test('--force replaces only results, and only when the VIOLIN runs', async () => {
  const file = join(bench.dir, 'taken.yaml')
  const folder = join(bench.dir, 'former')
  await writeFile(file, 'name: t\ntopology: net.violin.yaml\nrepeat: 2\nsteps: [{ exec: a, run: echo 1 }]\n')
  await mkdir(folder)
  await writeFile(join(folder, 'summary.csv'), 'mine')
  const run = ['run', file, '-o', folder, '--force']
  refused(await bench.violin(run), 1, /does not contain results/)
  await mkdir(join(folder, 'runs'))
  await writeFile(join(folder, 'runs.csv'), '')
  assert.match((await bench.violin(run)).stderr, /net already exists/)
  assert.equal(await readFile(join(folder, 'summary.csv'), 'utf8'), 'mine')
})

test('changed files of entities are saved in the folder of the topology', async () => {
  const folder = join(bench.dir, 'saved')
  const inside = join(bench.dir, 'inside')
  const written = join(bench.dir, 'written')
  await mkdir(folder)
  await writeFile(join(folder, 'motd'), 'before\n')
  await writeFile(inside, 'before\n')
  await writeFile(written, 'one\n')
  const file = join(folder, 'kept.violin.yaml')
  const topologyWith = (content: string): string => `name: kept
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: l, files: { ${inside}: motd } } # mine
  b:
    lan: l
    files:
      ${written}: |
        ${content}
`
  await writeFile(file, topologyWith('one'))
  assert.equal((await bench.violin(['apply', file])).status, 0)
  assert.equal((await bench.violin(['save', 'kept', folder])).stdout, 'kept: nothing changed\n')
  await writeFile(inside, 'after\n')
  await writeFile(written, 'two\n')
  const saved = await bench.violin(['save', 'kept', folder, '--json'])
  assert.deepEqual(JSON.parse(saved.stdout), {
    files: [
      { file: join(folder, 'motd'), entities: ['a'] },
      { file, entities: ['b'] }
    ],
    skipped: []
  })
  assert.equal(await readFile(join(folder, 'motd'), 'utf8'), 'after\n')
  assert.equal(await readFile(file, 'utf8'), topologyWith('two'))
  const copies = saved.stderr.match(/(?<=^former version: ).*/gm) ?? []
  assert.deepEqual(await Promise.all(copies.map((copy) => readFile(copy, 'utf8'))), [
    'before\n',
    topologyWith('one')
  ])
  refused(await bench.violin(['save', 'net', folder]), 1, /describes kept, not net; choose its folder/)
  assert.equal((await bench.violin(['apply', file, '--name', 'copy'])).status, 0)
  assert.equal((await bench.violin(['save', 'copy', folder, '--force'])).stdout, 'copy: nothing changed\n')
  await writeFile(join(folder, 'other.violin.yaml'), '')
  refused(await bench.violin(['save', 'kept', folder]), 2, /specify the topology file: violin save kept FILE/)
})

test('save changes only the entry of the entity, and no file that an unchanged entity shares', async () => {
  const [allow, deny, mine, theirs] = ['allow', 'deny', 'mine', 'theirs'].map((name) => join(bench.dir, name))
  const file = join(bench.dir, 'same.violin.yaml')
  const topologyWith = (content: string): string => `name: same
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  one:
    lan: l
    files:
      ${mine}: shared
      ${allow}: |
        ${content}
  two:
    lan: l
    files:
      ${theirs}: shared
      ${deny}: |
        none
`
  await writeFile(file, topologyWith('none'))
  for (const name of ['deny', 'theirs', 'shared']) await writeFile(join(bench.dir, name), 'none\n')
  for (const name of ['allow', 'mine']) await writeFile(join(bench.dir, name), 'everybody\n')
  assert.equal((await bench.violin(['apply', file])).status, 0)
  const { stderr } = await bench.violin(['save', 'same', file])
  assert.equal(await readFile(file, 'utf8'), topologyWith('everybody'))
  assert.equal(await readFile(join(bench.dir, 'shared'), 'utf8'), 'none\n')
  assert.match(stderr, /not saved: \S+mine changed in one, but not in the same way in two; give each a file/)
})
