/** Node takes an `--env-file` from anywhere on its command line, unless `--` precedes the script. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { programCommand } from '#client/base/program.ts'
import { program, refused, startBench } from './violin.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const file = join(bench.dir, 'variables')
writeFileSync(file, 'NODE_OPTIONS=--obeyed\n')
const flag = `--env-file=${file}`

test('Node reads no env file that the command line names', async () => {
  refused(await bench.violin(['list', '--env-file', file]), 2, /--env-file/)
  assert.equal((await bench.violin(['exec', 'net/a', 'echo', flag])).stdout, `${flag}\n`)
})

test('Node reads no env file among the arguments of the daemon or of a script', () => {
  const daemon = programCommand('daemon', ['no-such-task', flag])
  assert.doesNotMatch(spawnSync(daemon.program, daemon.args).stderr.toString(), /--obeyed/)
  const script = join(bench.dir, 'script.mjs')
  writeFileSync(script, 'console.log(process.argv[2])')
  assert.equal(spawnSync(join(program, '../../scripts/run'), [script, flag]).stdout.toString(), `${flag}\n`)
})
