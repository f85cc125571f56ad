/**
 * Runs every Kathará and containerlab lab below a folder, and compares its machines with its files:
 *
 *     npm run test:tool -- labs FOLDER [--sample N] [--image FILE]... [--only PATTERN] [--jobs N] [--seconds N] [--out FILE]
 *
 * Ends with status 1 if a lab does not run, or differs without a note. Needs root and the bundle (`npm run build`).
 */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Outside } from '../support/outside.ts'
import { meshOf, succeeded } from '../support/world.ts'
import { giveRouterImage } from '../images/router-image.ts'
import { causesOf, missingPrograms } from './causes.ts'
import { type LabResult, runLab } from './run.ts'
import { sampleOf } from './sample.ts'
import { isWrong, summaryOf } from './summary.ts'

const importTimeoutMs = 600_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    sample: { type: 'string' },
    image: { type: 'string', multiple: true, default: [] },
    only: { type: 'string', default: '' },
    jobs: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '120' },
    out: { type: 'string', default: '.scratch/labs.json' }
  }
})
const jobs = Number(values.jobs)
const seconds = Number(values.seconds)
const size = Number(values.sample ?? 1)
const [folder] = positionals
if (folder === undefined || !([jobs, size].every((one) => Number.isInteger(one) && one > 0) && seconds > 0))
  refuse(
    'usage: npm run test:tool -- labs FOLDER [--sample N] [--image FILE]... [--only PATTERN] [--jobs N] [--seconds N] [--out FILE]'
  )
const all = globSync('**/{lab.conf,*.clab.yml,*.clab.yaml}', { cwd: folder }).toSorted()
const read = (path: string): string => readFileSync(resolve(folder, path), 'utf8')
const paths = (values.sample === undefined ? all : sampleOf(all, size, read)).filter((path) =>
  new RegExp(values.only).test(path)
)
if (paths.length === 0)
  refuse(`no lab.conf or *.clab.yml below ${folder} matches; choose another folder or pattern`)

function refuse(text: string): never {
  console.error(text)
  process.exit(2)
}

function report(path: string, result: LabResult): void {
  const causes = [...new Set(causesOf(result).values())].join(', ')
  console.log(`${isWrong(result) ? '✖' : '✔'} ${path} (${result.driver}, ${result.seconds} s): ${causes}`)
  if (result.failure !== null) console.log(`    ${result.failure}`)
  for (const { machine, text } of result.differences.filter(({ note }) => note === null).slice(0, 3))
    console.log(`    ${machine}: ${text}`)
}

function save(): void {
  const labs = results.map((result) => ({
    ...result,
    notes: Array.from(causesOf(result), ([text, cause]) => ({ cause, text }))
  }))
  mkdirSync(dirname(values.out), { recursive: true })
  writeFileSync(values.out, JSON.stringify({ summary: summaryOf(results), labs }, null, 1))
}

const results: LabResult[] = []
{
  await using outside = await Outside.create()
  await using lab = await meshOf('labs')
  const host = lab.host('labs')
  // Devices with `bridged` reach only this namespace, which leads nowhere.
  outside.connect(host)
  succeeded(await host.run(['sysctl', '-w', 'net.ipv4.ip_forward=1']))
  await host.violin('jetway', 'allow', 'labs', '--reach', 'host')
  await giveRouterImage(host.folder)
  for (const file of values.image)
    succeeded(await host.runViolin(['image', 'import', resolve(file)], { timeoutMs: importTimeoutMs }))
  const queue = paths.entries()
  // Labs that publish ports run one after the other, because many use the same port.
  let portsFree: Promise<unknown> = Promise.resolve()
  const work = async (): Promise<void> => {
    for (const [index, path] of queue) {
      const file = resolve(folder, path)
      const run = (): Promise<LabResult> =>
        runLab({ host, name: `lab${index}`, timeoutMs: seconds * 1_000 }, file)
      const hasPorts = /\[port\]|\bports:/.test(read(path))
      const running = hasPorts ? portsFree.then(run) : run()
      if (hasPorts) portsFree = running
      const result = await running
      results.push(result)
      report(path, result)
      save()
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
}
console.log()
for (const [what, count] of Object.entries(summaryOf(results)))
  console.log(
    `${what.padEnd(44)}${String(count).padStart(5)}${`${Math.round((100 * count) / results.length)} %`.padStart(7)}`
  )
const programs = new Set(results.flatMap(({ notes }) => missingPrograms(notes)))
console.log(`missing programs: ${[...programs].toSorted().join(' ') || 'none'}`)
const sum = (key: 'machines' | 'facts'): number => results.reduce((total, result) => total + result[key], 0)
console.log(
  `${sum('facts')} facts of ${sum('machines')} machines in ${(performance.now() / 60_000).toFixed(1)} minutes: ${values.out}`
)
process.exitCode = results.some(isWrong) ? 1 : 0
