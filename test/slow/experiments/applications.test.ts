/** The examples that find lost writes of real programs, as an ordinary user. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { nearMs } from '../../support/world.ts'
import { accountOn } from '../compose/account.ts'

await fileNeeds(...forBuilds)
const lab = await Lab.create([{ name: 'games', delayMs: nearMs }])
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-faults-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)
const { violin, attempt, importImages } = await accountOn(lab.host('games'), 'games', work)
const read = (path: string) => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8')
const tutorial = read('docs/tutorials/fault-search.md')
// The commands before the tutorial's first run must suffice on a computer without a host.
for (const [, command = ''] of tutorial
  .slice(0, tutorial.indexOf('$ violin run'))
  .matchAll(/^\$ violin (.*)/gm))
  await violin(command.split(' '))
await importImages('redis', 'postgres')

/** Returns a function that runs a scenario of an example, and returns its failed result. */
function example(name: string) {
  const cwd = join(work, name)
  cpSync(join(import.meta.dirname, '../../../examples', name), cwd, { recursive: true })
  execFileSync('chown', ['-R', 'games:', cwd])
  return async (...args: string[]) => {
    const ran = await attempt(['run', ...args, '--set', `IMAGE=${name}:test`, '--json'], {
      cwd,
      timeoutMs: 600_000
    })
    assert.equal(ran.status, 1, ran.stderr)
    assert.notEqual(ran.stdout, '', ran.stderr)
    return JSON.parse(ran.stdout)
  }
}

test('PostgreSQL loses commits in a crash only without `synchronous_commit`', async () => {
  const { failed, failures } = await example('postgres')('crash.yaml')
  assert.deepEqual([failed, failures], [[{ run: 2, step: 'verify', reason: 'status 1' }], []])
})

test('the search finds a lost write of Redis, and shrinks it to a kill of the primary', async () => {
  const run = example('redis')
  const { failed, shrunk } = await run('search.yaml', '--shrink')
  assert.deepEqual(
    [failed.map(({ step }: any) => step), shrunk.faults, shrunk.failedRuns],
    [['verify'], 1, 3]
  )
  assert.match(readFileSync(join(work, 'redis', shrunk.file), 'utf8'), /kill: \[ primary/)
  assert.equal((await run(shrunk.file, '--force')).failed[0].step, 'verify')
})

test('the tutorial of a database keeps its row, as it shows', async () => {
  const page = read('docs/tutorials/compose-database.md')
  const cwd = join(work, 'shop')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'compose.yaml'), /^```yaml compose.yaml\n(.*?)^```/ms.exec(page)![1]!)
  writeFileSync(join(cwd, '.env'), 'IMAGE=postgres:test\n')
  execFileSync('chown', ['-R', 'games:', cwd])
  for (const [, command = '', shown = ''] of page.matchAll(/^\$ violin (.*)\n((?:[^$`].*\n)*)/gm)) {
    const words = Array.from(command.matchAll(/'(.*)'|"(.*)"|\S+/g), ([word, a, b]) => a ?? b ?? word)
    const ran = await attempt(words, { cwd, timeoutMs: 180_000 })
    assert.equal(ran.status, 0, `${command}: ${ran.stderr}`)
    assert.ok(ran.stdout.includes(shown), `${command}: ${ran.stdout}`)
  }
})

test('the tutorial of the search shows the files of the example', () => {
  for (const file of ['compose.yaml', 'search.yaml']) {
    const content = read(`examples/redis/${file}`).replace(/^#.*\n/, '')
    assert.ok(tutorial.includes(`${file}\n${content}`), file)
  }
})
