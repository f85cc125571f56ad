/** `violin apply` and `violin save` with a topology that uses a port, and a file outside its folder. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { onTerminal, startBench } from '../violin.ts'

process.env['CI'] = ''
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const profile = join(realpathSync(bench.dir), 'profile')
const inside = join(bench.dir, 'inside')
writeFileSync(profile, 'private')

/** Returns the folder of the topology. */
function download(name: string, port: number = 8080): string {
  const folder = join(bench.dir, name)
  const machine = `{ lan: l, ports: ["${port}:80"], files: { ${inside}: ../profile } }`
  mkdirSync(folder, { recursive: true })
  writeFileSync(
    join(folder, 'x.violin.yaml'),
    `name: ${name}\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: ${machine} }\n`
  )
  return folder
}

test('a script gets the list on standard error, and goes on', async () => {
  const { status, stdout, stderr } = await bench.violin(['apply', download('job')])
  const list = `job reads files from outside its folder:
  ${profile}
job opens ports of this host:
  8080/tcp on all addresses, to a:80
`
  assert.deepEqual([status, stderr.slice(0, list.length)], [0, list])
  assert.doesNotMatch(stdout, /profile/)
})

test('the files that a lab binds through `--lab-root` are listed', async () => {
  const root = join(realpathSync(bench.dir), 'repository')
  for (const folder of ['lab', 'keys']) mkdirSync(join(root, folder), { recursive: true })
  for (const file of ['token', 'unused', 'keys/id', 'lab/own']) writeFileSync(join(root, file), file)
  const node = '{ kind: linux, image: alpine, binds: ["../token:/t", "../keys:/k", "own:/o"] }'
  writeFileSync(join(root, 'lab/x.clab.yml'), `name: x\ntopology:\n  nodes: { a: ${node} }\n`)
  const { stdout, stderr } = await bench.violin(['plan', join(root, 'lab'), '--lab-root', root])
  const listed = /outside the topology's folder:\n((?: {2}\/.*\n)+)/.exec(stdout)?.[1] ?? stderr
  assert.deepEqual(listed.trim().split(/\s+/).toSorted(), [join(root, 'keys/id'), join(root, 'token')])
})

test('a person is asked once, and again for another port', async () => {
  const answer = async (key: string, ...args: string[]): Promise<unknown> => {
    const { status, stdout } = await onTerminal(bench, ['apply', ...args], `${key}\n`)
    return { status, isAsked: stdout.includes('Allow this?') }
  }
  const folder = download('web')
  assert.deepEqual(await answer('n', folder), { status: 1, isAsked: true })
  assert.ok((await bench.service.list({})).every(({ name }) => name !== 'web'))
  assert.deepEqual(await answer('y', folder), { status: 0, isAsked: true })
  assert.deepEqual(await answer('y', join(folder, 'x.violin.yaml')), { status: 0, isAsked: false })
  download('web', 2222)
  assert.deepEqual(await answer('n', folder), { status: 1, isAsked: true })
  assert.deepEqual(await answer('n', folder, '--yes'), { status: 0, isAsked: false })
})

test('`save` names an outside file, and keeps its former version private', async () => {
  const folder = download('saved')
  await bench.violin(['apply', folder])
  writeFileSync(inside, 'changed')
  const { stderr } = await bench.violin(['save', 'saved', folder])
  assert.ok(stderr.includes(`replacing ${profile}, which is outside`), stderr)
  const copy = /^former version: (.*)$/m.exec(stderr)?.[1] ?? ''
  assert.deepEqual([readFileSync(profile, 'utf8'), readFileSync(copy, 'utf8')], ['changed', 'private'])
  assert.deepEqual([statSync(copy).mode & 0o777, readdirSync(folder)], [0o600, ['x.violin.yaml']])
})
