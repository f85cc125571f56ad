/** Measures the commands that a developer types all day, beside Docker Compose. The two take turns in each pass. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '#library/index.ts'
import { writeFiles } from '../daemon/up.ts'
import { findCompose } from '../slow/compose/beside-docker/engines.ts'
import { docker, dockerVersion } from '../support/docker.ts'
import { meshOf } from '../support/world.ts'
import { clone, installIn } from './installed.ts'
import { imageArchive, largeImage, projects, smallImage } from './loop/projects.ts'
import { printReport, type Row, row } from './report.ts'
import { json, numberOption, readOptions, words } from './usage.ts'

type Project = keyof typeof projects
type Part = Project | 'libraries' | 'temporary'

const options = readOptions({
  command: 'npm run bench -- loop',
  measures: 'The daily commands of a Compose project, beside any Docker that answers. Needs root.',
  options: {
    json,
    passes: numberOption('passes', 5),
    only: words<Part>('parts', ['three', 'large', 'twenty', 'shop', 'built', 'libraries', 'temporary'])
  },
  check: () => assert.ok(findCompose(), 'it needs an engine of Docker, and Compose')
})
/** As parts of Docker's time. */
const goals: Readonly<Record<string, number>> = {
  'three: up': 0.5,
  'large: up': 0.5,
  'twenty: up': 0.2,
  'three: down': 1,
  'twenty: down': 0.5,
  'three: unchanged': 3,
  'three: exec': 1,
  'temporary host': 1
}

await using lab = await meshOf('h1')
const host = lab.host('h1')
const work = join(host.folder, '..')
const installed = installIn(join(work, 'installed'))
const env = {
  ...process.env,
  VIOLIN_DIR: host.folder,
  XDG_CACHE_HOME: join(work, 'cache'),
  PATH: `${installed}/bin:${process.env['PATH']}`,
  PYTHONPATH: join(clone, 'python'),
  PYTHONDONTWRITEBYTECODE: '1'
}
const folderOf = (project: Project): string => join(work, `loop-${project}`)

async function run(cwd: string, [program = '', ...args]: readonly string[]): Promise<string> {
  const running = promisify(execFile)(program, args, { cwd, env })
  running.child.stdin?.end()
  return (await running).stdout
}

/** The seconds of each step, by tool. */
const times = { VIOLIN: new Map<string, number[]>(), Docker: new Map<string, number[]>() }
type Tool = keyof typeof times
/** Names the step of Docker with which a step of a library is compared. */
const peerOf = new Map<string, string>()

function record(tool: Tool, step: string, seconds: number): void {
  times[tool].getOrInsert(step, []).push(seconds)
}

async function time<T>(tool: Tool, step: string, action: () => Promise<T>): Promise<T> {
  const began = performance.now()
  const result = await action()
  record(tool, step, (performance.now() - began) / 1_000)
  return result
}

function commandsOf(tool: Tool, project: Project) {
  const compose = findCompose() ?? []
  const s1 = `loop-${project}/s1`
  if (tool === 'VIOLIN')
    return {
      up: ['violin', 'up'],
      exec: ['violin', 'exec', s1, '--', 'cat', '/www/index.html'],
      logs: ['violin', 'logs', s1],
      cp: ['violin', 'cp', 'compose.yaml', `${s1}:/copy`],
      restart: ['violin', 'restart', s1, '--yes'],
      down: ['violin', 'down', '--yes', '--volumes']
    }
  return {
    up: [...compose, 'up', '--detach', ...(project === 'built' ? ['--build'] : [])],
    exec: [...compose, 'exec', '-T', 's1', 'cat', '/www/index.html'],
    logs: [...compose, 'logs', 's1'],
    cp: [...compose, 'cp', 'compose.yaml', 's1:/copy'],
    restart: [...compose, 'restart', 's1'],
    down: [...compose, 'down', '--volumes']
  }
}

async function measureCommands(tool: Tool, project: Project): Promise<void> {
  const commands = commandsOf(tool, project)
  const type = (argv: readonly string[]): Promise<string> => run(folderOf(project), argv)
  const step = (name: string, argv: readonly string[]) => time(tool, `${project}: ${name}`, () => type(argv))
  if (project === 'built') {
    await type(commands.up)
    const page = `edited at ${performance.now()}\n`
    writeFileSync(join(folderOf(project), 'index.html'), page)
    const untilAnswer = (): Promise<string> => type(commands.up).then(() => type(commands.exec))
    assert.equal(await time(tool, 'built: edit', untilAnswer), page)
    await type(commands.down)
    return
  }
  await step('up', commands.up)
  await step('unchanged', commands.up)
  if (project === 'three')
    for (const name of ['exec', 'logs', 'cp', 'restart'] as const) await step(name, commands[name])
  await step('down', commands.down)
}

async function measureLibraries(): Promise<void> {
  const project = folderOf('three')
  await using client = await connect({ dir: host.folder })
  const net = await time('VIOLIN', 'JavaScript: up', () => client.apply(project))
  await time('VIOLIN', 'JavaScript: unchanged', () => client.apply(project))
  await time('VIOLIN', 'JavaScript: exec', () => net.exec('s1', ['true']))
  await time('VIOLIN', 'JavaScript: down', () => net.delete())
  const program = join(import.meta.dirname, 'loop/with-python.py')
  const seconds = JSON.parse(await run(work, ['python3', program, host.folder, project]))
  for (const [step, value] of Object.entries<number>(seconds)) {
    record('VIOLIN', `Python: ${step}`, value)
    for (const language of ['JavaScript', 'Python']) peerOf.set(`${language}: ${step}`, `three: ${step}`)
  }
}

async function measureTemporaryHost(): Promise<void> {
  const program = `const began = performance.now()
const { temporaryHost } = await import('violin')
await using host = await temporaryHost()
const net = await host.apply(${JSON.stringify(folderOf('three'))})
await net.exec('s1', ['true'])
console.log((performance.now() - began) / 1000)`
  const output = await run(installed, [process.execPath, '--input-type=module', '-e', program])
  record('VIOLIN', 'temporary host', Number(output))
  peerOf.set('temporary host', 'three: up')
}

/** Gives an image to the host, to the cache of temporary hosts, and to Docker. */
async function provide(image: string): Promise<void> {
  const archive = join(work, 'image.tar')
  writeFileSync(archive, await imageArchive(image))
  await run(work, ['violin', 'image', 'import', archive])
  if (image === smallImage) await run(work, ['violin', '--dir', 'cache/violin', 'image', 'import', archive])
  await docker('load', '--input', archive)
  rmSync(archive)
}

async function measurePass(tools: readonly Tool[]): Promise<void> {
  for (const project of chosen) for (const tool of tools) await measureCommands(tool, project)
  if (options.only.includes('libraries')) await measureLibraries()
  if (options.only.includes('temporary')) await measureTemporaryHost()
}

function rowsOf(step: string, own: readonly number[]): Row[] {
  const theirs = times.Docker.get(peerOf.get(step) ?? step) ?? []
  const ratios = own.map((seconds, pass) => seconds / (theirs[pass] as number))
  return [
    row(step, 's', own),
    ...(peerOf.has(step) ? [] : [row(`${step}, Docker`, 's', theirs)]),
    row(`${step} / Docker`, '×', ratios, goals[step] === undefined ? null : { atMost: goals[step] })
  ]
}

const needsThree = options.only.includes('libraries') || options.only.includes('temporary')
const chosen = (Object.keys(projects) as Project[]).filter(
  (project) => options.only.includes(project) || (project === 'three' && needsThree)
)
const images = chosen.includes('large') ? [smallImage, largeImage] : [smallImage]
for (const project of chosen) writeFiles(folderOf(project), projects[project])
for (const image of images) await provide(image)
// The first pass unpacks the images, and fills the caches of compiled code.
await measurePass(['VIOLIN', 'Docker'])
for (const steps of Object.values(times)) steps.clear()
for (let pass = 0; pass < options.passes; pass++)
  await measurePass(pass % 2 === 0 ? ['Docker', 'VIOLIN'] : ['VIOLIN', 'Docker'])
await docker('image', 'rm', ...(chosen.includes('built') ? ['loop-built-s1'] : []), ...images)
printReport(
  [...times.VIOLIN].flatMap(([step, own]) => rowsOf(step, own)),
  options.json,
  { Docker: dockerVersion() ?? '' }
)
