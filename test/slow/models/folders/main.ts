/**
 * The model test of bound folders and `class update`, on two hosts. Needs root and the bundle (`npm run build`).
 *
 *     npm run test:tool -- folders SEED [--minutes N] [--driver NAME] [--only OPERATION,...] [--previous-release]
 *
 * A round has each operation once, in random order. The first round is always complete. Even seeds use `uml`.
 */
import assert from 'node:assert/strict'
import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Lab } from '#test-mesh/lab.ts'
import { Random } from '../../../../sim/random.ts'
import { nearMs } from '../../../support/world.ts'
import { unpackRelease } from '../../upgrades/release.ts'
import { BoundLab } from './bound-lab.ts'
import { Course } from './course.ts'
import { operationNames, playStep, type Scene } from './steps.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '0' },
    driver: { type: 'string' },
    only: { type: 'string', default: operationNames.join() },
    'previous-release': { type: 'boolean', default: false }
  }
})
const seed = Number(positionals[0] ?? 1)
const minutes = Number(values.minutes)
const chosen = values.only.split(',')
assert.ok(Number.isInteger(seed) && minutes >= 0, 'SEED and --minutes take a number')
assert.ok(
  chosen.every((name) => operationNames.includes(name)),
  `--only takes some of ${operationNames.join()}`
)
const driver = values.driver ?? (seed % 2 === 0 ? 'uml' : 'netns')

function log(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 23)} ${line}`)
}

async function play(scene: Scene): Promise<void> {
  const { bound, course } = scene
  await bound.up()
  await course.start()
  const end = performance.now() + minutes * 60_000
  const round = new Set<string>()
  for (let step = 1; step <= chosen.length || performance.now() < end; step++) {
    if (round.size === 0) for (const name of chosen) round.add(name)
    const random = new Random(seed, `step ${step}`)
    const name = random.pick([...round])
    round.delete(name)
    log(`step ${step}: ${name}, after edit ${bound.user.editCount}`)
    await playStep(scene, name, random)
  }
  const { editCount, edits } = bound.user
  const rows = bound.writers.rowCount + course.writers.rowCount
  log(
    `✔ seed ${seed}, ${driver}: ${rows} rows; ${edits.size} edits arrived, ${editCount - edits.size} were rejected`
  )
}

async function main(): Promise<void> {
  using release = values['previous-release'] ? unpackRelease() : null
  await using mesh = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  if (release !== null) for (const one of mesh.hosts) one.program = release.program
  await mesh.foundMesh()
  const host = mesh.host('h1')
  const desk = { host, driver, folder: join(mesh.plan.folder, 'work') }
  try {
    await play({
      mesh,
      host,
      bound: new BoundLab(desk, seed % 4 < 2 ? 'app' : 'data'),
      course: new Course(desk)
    })
  } catch (error: unknown) {
    process.exitCode = 1
    const evidence = join('.scratch', 'model', `folders-${seed}`)
    log(
      `✖ seed ${seed}, ${driver}: ${error instanceof Error ? error.message : String(error)}\nsee ${evidence}`
    )
    rmSync(evidence, { recursive: true, force: true })
    cpSync(desk.folder, evidence, { recursive: true, preserveTimestamps: true, filter: existsSync })
    for (const one of mesh.hosts) cpSync(one.log, join(evidence, `${one.name}.log`))
  }
}

await main()
