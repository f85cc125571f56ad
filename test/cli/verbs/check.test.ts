/** `violin check` against a daemon in memory, in which only the machine `broken` fails. */
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { CheckReport } from '#core/spec/check.ts'
import { json, refused, startBench, topology } from '../violin.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())

test('prints a table with hints, writes JUnit XML, and exits with 1 after a failure', async () => {
  const file = join(bench.dir, 'secret.yaml')
  const xml = join(bench.dir, 'out/checks.xml')
  await writeFile(
    file,
    `vars: { who: a }
checks:
  there: { from: a, reachable: b, points: 2 }
  back: { from: "\${who}", reachable: b, hint: "Add a route\\e[2J" }`
  )
  const ended = await bench.violin(['check', 'net', file, '--set', 'who=broken', '--junit', xml])
  assert.deepEqual(ended, {
    status: 1,
    stderr: '',
    stdout: `CHECK  RESULT  POINTS  DETAIL
there  passed  2/2     b answered
back   failed  0/1     it entered r1 and did not leave
  ! Add a route\\x1b[2J
1 of 2 checks passed; 2 of 3 points
`
  })
  assert.match(await readFile(xml, 'utf8'), /<testsuites tests="2" failures="1"/)
})

test('a topology file names the VIOLIN and its checks', async () => {
  refused(await bench.violin(['check', bench.file]), 1, /has no checks/)
  await writeFile(bench.file, `${topology}checks: { ping: { from: a, reachable: b } }`)
  const report = json(await bench.violin(['check', bench.file, '--json'])) as CheckReport
  assert.deepEqual([report.violin, report.results[0]?.name], ['net', 'ping'])
})
