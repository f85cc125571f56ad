/** Every command that sends files asks for those outside the folder of their topology. */
import assert from 'node:assert/strict'
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connect } from '#library/index.ts'
import { writeFiles } from '../../daemon/up.ts'
import { type Ended, onTerminal, startBench } from '../violin.ts'

process.env['CI'] = ''
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const profile = join(realpathSync(bench.dir), 'profile')
const inside = join(bench.dir, 'inside')
writeFileSync(profile, 'private')

/** Returns the folder of the topology. */
function download(name: string, words: string = `files: { ${inside}: ../profile }`): string {
  const folder = join(bench.dir, name)
  const machine = `{ lan: l, ${words} }`
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    join(folder, 'x.violin.yaml'),
    `name: ${name}\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: ${machine} }\n`
  )
  return folder
}

function assertAsked({ status, stderr }: Ended, path: string = profile): void {
  assert.equal(status, 1, stderr)
  assert.ok(stderr.includes(`reads files from outside its folder:\n  ${path}\n`), stderr)
  assert.match(stderr, /needs your permission for these files; give it with --yes\n$/)
}

const exists = async (name: string): Promise<boolean> =>
  (await bench.service.list({})).some((one) => one.name === name)

test('a script needs --yes for a file, and only gets a list of the ports', async () => {
  const folder = download('job', `ports: ["8080:80"], files: { ${inside}: ../profile }`)
  assertAsked(await bench.violin(['apply', folder]))
  assertAsked(await bench.violin(['up', folder, '--json']))
  assert.equal(await exists('job'), false)
  assert.equal((await bench.violin(['apply', folder, '--yes'])).status, 0)
  const { status, stderr } = await bench.violin(['apply', download('port', 'ports: ["8080:80"]')])
  assert.equal(status, 0)
  assert.match(stderr, /^port opens ports of this host:\n {2}8080\/tcp on all addresses, to a:80\n/)
})

test('each keyword that reads a file asks, also behind a link', async () => {
  const other = writeFiles(join(realpathSync(bench.dir), 'other'), { 'sub/trace': '1\n2\n', key: 'true\n' })
  const folder = writeFiles(join(bench.dir, 'words'), { key: 'harmless\n' })
  symlinkSync('../other/sub', join(folder, 'sub'))
  // Only the kernel's order of steps leads to the key outside.
  symlinkSync('sub/../key', join(folder, 'link'))
  for (const [words, path] of [
    [`files: { /x: ${other}/key }`, 'key'],
    ['files: { /x: link }', 'key'],
    ['files: { /x: sub }', 'sub/trace'],
    ['shared: { /x: { from: sub } }', 'sub/trace'],
    ['run: ../other/key', 'key'],
    ['link: { trace: sub/trace }', 'sub/trace']
  ] as const)
    assertAsked(await bench.violin(['apply', download('words', words)]), join(other, path))
})

test('an experiment asks for the files of its topology, and for a topology outside its folder', async () => {
  const steps = "steps: [{ exec: a, run: 'true' }]"
  const folder = writeFiles(download('trial'), {
    'trial.yaml': `{ name: trial, topology: x.violin.yaml, ${steps} }`,
    'sub/trial.yaml': `{ name: trial, topology: ../x.violin.yaml, ${steps} }`
  })
  const run = (...args: string[]): Promise<Ended> => bench.violin(['run', ...args], { cwd: folder })
  assertAsked(await run('trial.yaml'))
  assertAsked(await run('sub/trial.yaml'), join(realpathSync(folder), 'x.violin.yaml'))
  assert.equal((await run('trial.yaml', '--yes')).status, 0)
})

test('a class asks for the files of its exercise, and for a task behind a link', async () => {
  const roster = join(writeFiles(bench.dir, { 'roster.csv': 'name\nAda\n' }), 'roster.csv')
  assertAsked(await bench.violin(['class', 'start', download('course'), roster]))
  const folder = download('task', '')
  symlinkSync(profile, join(folder, 'task.md'))
  assertAsked(await bench.violin(['class', 'start', folder, roster]))
})

test('the dashboard asks before it starts', async () => {
  assertAsked(await bench.violin(['ui', join(download('drawn'), 'x.violin.yaml'), '--port', '0']))
})

test('the library needs `allowOutside` for the paths of a file, but not for those of its program', async () => {
  await using host = await connect({ dir: bench.dir })
  const folder = writeFiles(download('called'), {
    'trial.yaml': "{ name: trial, topology: x.violin.yaml, steps: [{ exec: a, run: 'true' }] }",
    'lans.yaml': 'lans: { l: { subnet: 10.0.0.0/24 } }'
  })
  const refusal = { code: 'refused', remedy: /allowOutside/ }
  const output = join(folder, 'results')
  await assert.rejects(host.apply(folder), refusal)
  await assert.rejects(host.apply({ name: 'called', include: 'x.violin.yaml' }, { folder }), refusal)
  await assert.rejects(host.run(join(folder, 'trial.yaml'), { output }), refusal)
  assert.equal((await host.run(join(folder, 'trial.yaml'), { output, allowOutside: true })).good, 1)
  await host.apply(folder, { allowOutside: true })
  const hosts = { a: { lan: 'l', files: { [inside]: '../profile' } } }
  await host.apply({ name: 'own', lans: { l: { subnet: '10.0.0.0/24' } }, hosts }, { folder })
  await host.apply({ name: 'own', include: 'lans.yaml', hosts }, { folder })
})

test('the files that a lab binds through `--lab-root` are listed, and need a yes', async () => {
  const root = join(realpathSync(bench.dir), 'repository')
  for (const folder of ['lab', 'keys']) mkdirSync(join(root, folder), { recursive: true })
  for (const file of ['token', 'unused', 'keys/id', 'lab/own']) writeFileSync(join(root, file), file)
  const node = '{ kind: linux, image: alpine, binds: ["../token:/t", "../keys:/k", "own:/o"] }'
  writeFileSync(join(root, 'lab/x.clab.yml'), `name: x\ntopology:\n  nodes: { a: ${node} }\n`)
  const { stdout, stderr } = await bench.violin(['plan', join(root, 'lab'), '--lab-root', root])
  const listed = /outside the topology's folder:\n((?: {2}\/.*\n)+)/.exec(stdout)?.[1] ?? stderr
  assert.deepEqual(listed.trim().split(/\s+/).toSorted(), [join(root, 'keys/id'), join(root, 'token')])
  for (const verb of ['apply', 'import'])
    assert.match(
      (await bench.violin([verb, 'lab', '--lab-root', '.'], { cwd: root })).stderr,
      /needs your permission/
    )
})

test('a person is asked once, and again for a new port', async () => {
  const answer = async (key: string, ...args: string[]): Promise<unknown> => {
    const { status, stdout } = await onTerminal(bench, ['apply', ...args], `${key}\n`)
    return { status, isAsked: stdout.includes('Allow this?') }
  }
  const folder = download('web')
  assert.deepEqual(await answer('n', folder), { status: 1, isAsked: true })
  assert.ok((await bench.service.list({})).every(({ name }) => name !== 'web'))
  assert.deepEqual(await answer('y', folder), { status: 0, isAsked: true })
  assert.deepEqual(await answer('y', join(folder, 'x.violin.yaml')), { status: 0, isAsked: false })
  download('web', `ports: ["2222:80"], files: { ${inside}: ../profile }`)
  assert.deepEqual(await answer('n', folder), { status: 1, isAsked: true })
  assert.deepEqual(await answer('n', folder, '--yes'), { status: 0, isAsked: false })
})

test('`save` names an outside file, and keeps its former version private', async () => {
  const folder = download('saved')
  await bench.violin(['apply', folder, '--yes'])
  writeFileSync(inside, 'changed')
  const { stderr } = await bench.violin(['save', 'saved', folder])
  assert.ok(stderr.includes(`replacing ${profile}, which is outside`), stderr)
  const copy = /^former version: (.*)$/m.exec(stderr)?.[1] ?? ''
  assert.deepEqual([readFileSync(profile, 'utf8'), readFileSync(copy, 'utf8')], ['changed', 'private'])
  assert.deepEqual([statSync(copy).mode & 0o777, readdirSync(folder)], [0o600, ['x.violin.yaml']])
})
