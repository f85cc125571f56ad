/** Fuzzes the receiver of copy-tree: `scripts/run test/fuzz/copy-tree/main.ts [--minutes N] [--seed N] [--first INPUT]`. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { compile, mutatedInputs, receiveAll } from './fuzzer.ts'
import { recordSamples } from './streams.ts'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '1' },
    seed: { type: 'string', default: '1' },
    first: { type: 'string', default: '0' }
  }
})
const seed = Number(values.seed)
const first = Number(values.first)

function* untilTheEnd<T>(inputs: Iterable<T>): Generator<T> {
  const end = performance.now() + Number(values.minutes) * 60_000
  for (const input of inputs) {
    yield input
    if (performance.now() > end) return
  }
}

const folder = mkdtempSync(join(tmpdir(), 'violin-fuzz-'))
try {
  const all = mutatedInputs(await recordSamples(folder), seed, first, Infinity)
  const { inputs, accepted, finding } = await receiveAll(compile(folder), untilTheEnd(all))
  console.log(`${inputs} inputs without a finding, ${accepted} accepted, seed ${seed}`)
  if (finding !== null) {
    console.error(`${finding}\nrepeat it with --seed ${seed} --first ${first + inputs}`)
    process.exitCode = 1
  }
} finally {
  rmSync(folder, { recursive: true })
}
