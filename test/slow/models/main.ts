/**
 * Plays random operations and faults on real daemons, and compares the results with a model:
 *
 *     npm run test:model -- [SEED...] [--steps N] [--minutes N] [--skip STEP,OPERATION,FAULT]
 *
 * Without seeds it draws new ones until the minutes are over. Needs root and the bundle (`npm run build`).
 */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { runSeed } from './run.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    steps: { type: 'string', default: '20' },
    minutes: { type: 'string', default: '3' },
    skip: { type: 'string', default: '' }
  }
})
const [steps, minutes] = [values.steps, values.minutes].map(wholeNumber) as [number, number]
const counts = new Map<string, number>()
const failed: string[] = []
let played = 0

function wholeNumber(text: string): number {
  if (/^\d+$/.test(text)) return Number(text)
  console.error(`${text} is not a whole number; seeds, --steps and --minutes take one`)
  process.exit(2)
}

function* seeds(): Generator<number, void, void> {
  if (positionals.length > 0) yield* positionals.map(wholeNumber)
  else while (performance.now() < minutes * 60_000) yield randomInt(2 ** 31)
}

function log(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 23)} ${line}`)
}

for (const seed of seeds()) {
  played++
  log(`seed ${seed}`)
  const count = (name: string): void => void counts.set(name, (counts.get(name) ?? 0) + 1)
  try {
    await runSeed({ seed, steps, skip: values.skip.split(','), log, count })
    log(`✔ seed ${seed}`)
  } catch (error: unknown) {
    const again = `npm run test:model -- ${seed} --steps ${steps}${values.skip === '' ? '' : ` --skip ${values.skip}`}`
    log(`✖ seed ${seed}: ${error instanceof Error ? error.message : String(error)}\nagain: ${again}`)
    failed.push(again)
  }
}
console.log(
  [...counts]
    .map(([name, count]) => `${name} ${count}`)
    .toSorted()
    .join(', ')
)
console.log(`${played} seeds in ${(performance.now() / 60_000).toFixed(1)} minutes, ${failed.length} failed`)
for (const again of failed) console.log(again)
process.exitCode = failed.length > 0 ? 1 : 0
