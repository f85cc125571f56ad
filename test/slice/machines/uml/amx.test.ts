/** Every boot of a User-Mode Linux kernel works on a processor with AMX, which amx-host.c simulates. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { fileNeeds, forMachines, program } from '../../../support/abilities.ts'

await fileNeeds(...forMachines, program('gcc'))

const folder = mkdtempDisposableSync(join(tmpdir(), 'violin-amx-'))
after(() => folder.remove())
const amxHost = join(folder.path, 'amx-host')
execFileSync('gcc', ['-o', amxHost, join(import.meta.dirname, 'amx-host.c')])

const ways = {
  jail: 'a machine in a jail',
  'without-jail': 'a machine without a jail',
  check: 'the check of a new kernel',
  tests: 'a machine of the tests of devices'
}

for (const [way, title] of Object.entries(ways))
  test(`${title} boots on a processor with AMX`, () => {
    const argv = [process.execPath, fileURLToPath(new URL('./boot-once.ts', import.meta.url)), way]
    const output = execFileSync(amxHost, argv, { encoding: 'utf8', timeout: 60_000 })
    assert.match(output, /^booted\nrejected [01]\n$/)
  })

test('no other file builds the command line of such a kernel', () => {
  const files = globSync(['{src,sim,test,tools,examples}/**/*.{ts,sh}', 'scripts/*'])
  const pattern = /\b(uml_dir|con0)=|\bbootArguments\b.*kernel-command[.]ts/
  const builders = files.filter((file) => pattern.test(readFileSync(file, 'utf8')))
  assert.deepEqual(builders.toSorted(), [
    'src/images/kernel-command.ts',
    'src/slice/machines/uml/without-jail.ts'
  ])
})
