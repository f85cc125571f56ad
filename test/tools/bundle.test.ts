import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { violinProgram } from '#test-mesh/host.ts'

test('the programs are ASCII, because one other character doubles the memory for their source', () => {
  for (const name of ['commands.js', 'daemon-main.js', 'slice.js']) {
    const source = readFileSync(join(dirname(violinProgram()), name), 'utf8')
    assert.equal(/[^\0-\x7f].{0,40}/.exec(source)?.[0], undefined, `write an escape in the source of ${name}`)
  }
})

test('the bundles that run from a code cache do not call `import`, which fails there', () => {
  for (const name of ['commands.js', 'daemon-main.js']) {
    const source = readFileSync(join(dirname(violinProgram()), name), 'utf8')
    assert.equal(/[^.\w$]import\(.{0,40}/.exec(source)?.[0], undefined, name)
  }
})

test('the programs contain their shell files, which are not beside the bundle', () => {
  const programs = globSync(join(dirname(violinProgram()), '*.js'))
  const reading = programs.filter((program) => readFileSync(program, 'utf8').includes('readShellFile'))
  assert.ok(programs.length > 0)
  assert.deepEqual(reading, [])
})

test('a command loads no module of Node that only other commands need', () => {
  const report = `
    const write = process.stderr.write.bind(process.stderr)
    process.stderr.write = () => write(process.moduleLoadList.join('\\n') + '\\n')`
  const { stderr } = spawnSync(
    process.execPath,
    ['--import', `data:text/javascript,${encodeURIComponent(report)}`, violinProgram(), 'list'],
    { encoding: 'utf8', env: { VIOLIN_DIR: '/nonexistent' } }
  )
  assert.match(stderr, /^NativeModule http$/m)
  assert.doesNotMatch(stderr, /^NativeModule (https|tls|zlib)$/m)
})
