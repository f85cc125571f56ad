/** Messages, results and imports reveal no value of a variable, and no private file. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, globSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { writeFiles } from '../../daemon/up.ts'
import { json, startBench } from '../violin.ts'

process.umask(0o022)
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())

const topology = (name: string, words: string): string =>
  `name: ${name}\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts:\n  a: { lan: l, ${words} }\n`
const modeOf = (...path: string[]): number => statSync(join(...path)).mode & 0o777

test('results omit env files and earlier results, list them, and keep private files private', async () => {
  const cwd = writeFiles(join(bench.dir, 'project'), {
    '.env': 'PASSWORD=hunter2',
    'api/.env.local': 'PASSWORD=hunter2',
    settings: 'PASSWORD=hunter2',
    key: 'key',
    'closed/note': 'note',
    'start.sh': 'true',
    'app.violin.yaml': topology('app', `shared: { /app: . }, files: { ${bench.dir}/in/.env: settings }`)
  })
  const steps = `[{ name: get, gather: a, files: [${cwd}/key] }]`
  writeFiles(cwd, { 'trial.yaml': `{ name: trial, topology: app.violin.yaml, steps: ${steps} }` })
  for (const [path, mode] of Object.entries({ key: 0o640, closed: 0o700, 'start.sh': 0o755 }))
    chmodSync(join(cwd, path), mode)
  symlinkSync('.env', join(cwd, 'linked'))
  const run = (...flags: string[]) => bench.violin(['run', 'trial.yaml', '--force', ...flags], { cwd })
  assert.match((await run('-o', 'first')).stderr, /the results omit \.env, api\/\.env\.local, linked/)
  await run()
  const omitted = ['.env', 'api/.env.local', 'first', 'linked', 'settings', 'trial.results']
  assert.deepEqual(Reflect.get(json(await run('--json')) as object, 'omitted'), omitted)
  const results = join(cwd, 'trial.results')
  assert.deepEqual(JSON.parse(readFileSync(join(results, 'environment.json'), 'utf8')).omitted, omitted)
  const copies = globSync('{.*,**}', { cwd: join(results, 'experiment') }).filter((path) => path !== '.')
  assert.deepEqual(Object.fromEntries(copies.map((path) => [path, modeOf(results, 'experiment', path)])), {
    'app.violin.yaml': 0o644,
    closed: 0o755,
    'closed/note': 0o600,
    key: 0o600,
    'start.sh': 0o755,
    'trial.yaml': 0o644
  })
  assert.equal(modeOf(results, 'files/get/a', cwd, 'key'), 0o600)
})

test('results repeat the values of --set, except one that reaches the `env:` of a machine', async () => {
  const words = 'env: { URL: "db://app:${PASSWORD}@db", DB_PIN: "${p}" }, memory: "${MEMORY}"'
  const cwd = writeFiles(join(bench.dir, 'settings'), {
    'app.violin.yaml': `vars: { PASSWORD: none, p: none, MEMORY: 64M }\n${topology('set', words)}`,
    'trial.yaml': '{ name: trial, topology: app.violin.yaml, steps: [{ exec: a, run: "true" }] }'
  })
  const flags = ['PASSWORD=hunter2', 'p=zq7x', 'MEMORY=128M'].flatMap((setting) => ['--set', setting])
  await bench.violin(['run', 'trial.yaml', ...flags], { cwd })
  const { again } = JSON.parse(readFileSync(join(cwd, 'trial.results/environment.json'), 'utf8'))
  assert.equal(
    again,
    `violin run experiment/trial.yaml --set "PASSWORD=$PASSWORD" --set "p=$p" --set 'MEMORY=128M'`
  )
})

test('an error about `env:` quotes no part of a value', async () => {
  for (const words of [
    'env: PASSWORD=hunter2',
    'env:PASSWORD=hunter2',
    'env: { PASSWORD=hunter2 }',
    'env: { PASSWORD:hunter2 }',
    'env: { PASSWORD=hunter2: x }',
    'env: { PASSWORD: a,hunter2 }',
    'env: { PASSWORD: *hunter2 }',
    'PASSWORD=hunter2'
  ]) {
    const { stderr } = await bench.violin(['plan', '-'], { input: topology('wrong', words) })
    assert.match(stderr, /^violin: standard input:4:\d+: /)
    assert.doesNotMatch(stderr, /hunter2/, words)
  }
})

test('a message about a Compose file quotes no part of its `.env`', async () => {
  for (const [variables, words, place] of [
    ['PASSWORD=a$hunter2', '', /in \.env:1 is not set/],
    ['\nPASSWORD=a${!hunter2}', '', /\.env:2: /],
    ['PASSWORD=hunter2', 'restart: $PASSWORD', /compose\.yaml:1:/]
  ] as const) {
    const cwd = writeFiles(join(bench.dir, 'shop'), {
      '.env': variables,
      'compose.yaml': `services: { a: { image: alpine, ${words} } }`
    })
    const { stderr } = await bench.violin(['import', '.', '--force'], { cwd })
    assert.match(stderr, place)
    assert.doesNotMatch(stderr, /hunter2/)
  }
})

test('an import is private if one of its sources is, even if it replaces a readable file', async () => {
  const node = '{ kind: linux, image: alpine, env-files: [.env], binds: ["own:/own"] }'
  const cwd = writeFiles(join(bench.dir, 'imported'), {
    '.env': 'PASSWORD=hunter2',
    own: 'own',
    'compose.yaml': 'services: { a: { image: alpine, env_file: .env } }',
    'x.clab.yml': `name: x\ntopology:\n  nodes: { a: ${node} }\n`
  })
  for (const mode of [0o644, 0o600]) {
    chmodSync(join(cwd, '.env'), mode)
    for (const source of ['compose.yaml', 'x.clab.yml']) {
      const flags = ['-o', `${source}.out`, '--force', '--pull', 'never']
      const { status, stderr } = await bench.violin(['import', source, ...flags], { cwd })
      assert.deepEqual([status, modeOf(cwd, `${source}.out`)], [0, mode], stderr)
    }
  }
})

test('a bug report has no value of a variable that a log quotes', async () => {
  await bench.violin(['apply', '-'], { input: topology('logged', 'env: { PASSWORD: hunter2 }') })
  writeFiles(bench.dir, { 'slices/ab/slice.log': 'login hunter2 failed\n' })
  const file = join(bench.dir, 'report.tar.gz')
  await bench.violin(['bugreport', file])
  assert.equal(execFileSync('tar', ['-xzOf', file, './slices/ab.log']).toString(), 'login [secret] failed\n')
})
