/** Measures the import of a large container image beside Docker's, and the start of its machines. */
import { randomBytes } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { busyboxPath } from '#process/guest-system.ts'
import { dockerArchive, type Entry, layerOf } from '../images/saved-image.ts'
import { docker, dockerVersion } from '../support/docker.ts'
import { apply, inside, meshOf, remove, succeeded } from '../support/world.ts'
import { printReport, row } from './report.ts'
import { json, numberOption, readOptions } from './usage.ts'

const options = readOptions({
  command: 'npm run bench -- layers',
  measures:
    'The import of an image, and of one more layer, beside any Docker that answers. The start of three machines. Needs root.',
  options: { json, files: numberOption('files of 20 kB', 15_000), rounds: numberOption('runs of each', 3) }
})
const fileBytes = 20_000

const version = dockerVersion()
await using lab = await meshOf('h1')
const host = lab.host('h1')
const results = new Map<string, number[]>()
const valuesOf = (name: string): number[] => results.getOrInsert(name, [])

async function time<T>(name: string, work: () => Promise<T>): Promise<T> {
  const startedAt = performance.now()
  const result = await work()
  valuesOf(name).push((performance.now() - startedAt) / 1_000)
  return result
}

const referenceOf = (name: string): string => `violin.test/${name}:${process.pid}`

async function save(name: string, layers: readonly Uint8Array[]): Promise<string> {
  const path = join(host.folder, '..', `${name}.tar`)
  writeFileSync(
    path,
    await dockerArchive({ layers, reference: referenceOf(name), config: { Cmd: ['/bin/sleep', '9999'] } })
  )
  return path
}

async function measureImport(step: string, archive: string): Promise<void> {
  // It prints the peak memory of the largest process in KiB.
  const command = [busyboxPath, 'time', '-f', '%M', ...host.violinArgv('image', 'import', archive)]
  const { stderr } = succeeded(await time(step, () => host.run(command)))
  valuesOf(`${step}, peak memory`).push(Number(stderr.trimEnd().split('\n').at(-1)) / 1_024)
  if (version !== null) await time(`${step}, Docker`, () => docker('load', '--input', archive))
  rmSync(archive)
}

async function measureStart(step: string, image: string): Promise<void> {
  const machine = { image }
  const topology = { name: 'three', driver: 'netns', lans: {}, hosts: { a: machine, b: machine, c: machine } }
  await time(step, () => apply(host, JSON.stringify(topology)))
  await inside(host, 'three/c', 'true')
  await remove(host, 'three')
}

const busybox = await layerOf([
  ['bin/busybox', readFileSync(busyboxPath)],
  ['bin/sleep', '', { type: 'symlink', linkname: 'busybox' }]
])
await host.violin('image', 'import', await save('small', [busybox]))
await measureStart('warm-up', 'small')
for (let round = 0; round < options.rounds; round++) {
  // Each round has new data, so that neither store has its layers.
  const large = await layerOf(
    Array.from({ length: options.files }, (_, index): Entry => [
      `opt/${Math.floor(index / 10)}/${index}.js`,
      randomBytes(fileBytes)
    ])
  )
  const top = await layerOf([['opt/main.js', randomBytes(1_000)]])
  await measureImport('import', await save('large', [busybox, large]))
  await measureImport('one more layer', await save('larger', [busybox, large, top]))
  await measureStart('first start, large', 'larger')
  await measureStart('start, busybox', 'small')
  await measureStart('start, large', 'larger')
  for (const name of ['large', 'larger']) await host.violin('image', 'remove', name)
  if (version !== null) await docker('rmi', referenceOf('larger'), referenceOf('large'))
}

const seconds = (name: string) => row(name, 's', valuesOf(name))
const ratios = (name: string, other: string): number[] =>
  valuesOf(name).map((value, round) => value / (valuesOf(other)[round] as number))
printReport(
  [
    ...['import', 'one more layer'].flatMap((step) => [
      seconds(step),
      row(`${step}, peak memory`, 'MiB', valuesOf(`${step}, peak memory`)),
      ...(version === null
        ? []
        : [
            seconds(`${step}, Docker`),
            row(`${step} / Docker`, '×', ratios(step, `${step}, Docker`), { atMost: 1.5 })
          ])
    ]),
    ...['start, busybox', 'first start, large', 'start, large'].map(seconds),
    row('start, large / busybox', '×', ratios('start, large', 'start, busybox'), { atMost: 1.1 })
  ],
  options.json,
  version === null ? undefined : { Docker: version }
)
