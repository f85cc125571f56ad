/** The Compose projects of the benchmark of the daily loop, and their images. */
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { busyboxCommands } from '#images/busybox.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { dockerArchive, type Entry, layerOf } from '../../images/saved-image.ts'

export const smallImage = `violin.test/loop-small:${process.pid}`
export const largeImage = `violin.test/loop-large:${process.pid}`
const largeFiles = { count: 15_000, bytes: 20_000 }

/** The first process of a container ignores a signal without a handler, so Docker would wait 10 s for it. */
const server = ['sh', '-c', 'trap exit TERM; echo listening; httpd -f -h /www & wait']

export async function imageArchive(reference: string): Promise<Uint8Array> {
  const commands = (await busyboxCommands(busyboxPath)).filter((name) => name !== 'busybox')
  const base = await layerOf([
    ['bin/busybox', readFileSync(busyboxPath)],
    ...commands.map((name): Entry => [`bin/${name}`, '', { type: 'symlink', linkname: 'busybox' }]),
    ['www/index.html', 'welcome\n']
  ])
  const files = (): Entry[] =>
    Array.from({ length: largeFiles.count }, (_, index) => [
      `opt/${Math.floor(index / 10)}/${index}.js`,
      randomBytes(largeFiles.bytes)
    ])
  const layers = reference === largeImage ? [base, await layerOf(files())] : [base]
  return dockerArchive({ layers, reference, config: { Cmd: server } })
}

function servers(count: number, image: string): Record<string, string> {
  const services = Object.fromEntries(
    Array.from({ length: count }, (_, index) => [`s${index + 1}`, { image }])
  )
  return { 'compose.yaml': JSON.stringify({ services }) }
}

/** A project as people write it: an order of starts, a job, a volume, a bind and two networks. */
const shop = `services:
  db:
    image: ${smallImage}
    networks: [back]
    volumes: [rows:/rows]
  migrate:
    image: ${smallImage}
    command: [sh, -c, 'until wget -q -O /dev/null http://db; do usleep 10000; done']
    networks: [back]
    depends_on: [db]
  s1:
    image: ${smallImage}
    env_file: settings.env
    networks: [back, front]
    volumes: [./public:/www:ro]
    depends_on:
      migrate: { condition: service_completed_successfully }
  proxy:
    image: ${smallImage}
    networks: [front]
    depends_on: [s1]
networks: { back: {}, front: {} }
volumes: { rows: {} }
`

/** The files of each project. Each has a service `s1`. */
export const projects = {
  three: servers(3, smallImage),
  large: servers(3, largeImage),
  twenty: servers(20, smallImage),
  shop: { 'compose.yaml': shop, 'settings.env': 'MODE=test\n', 'public/index.html': 'shop\n' },
  built: {
    'compose.yaml': 'services: { s1: { build: . } }\n',
    Dockerfile: `FROM ${smallImage}\nCOPY index.html /www/\n`,
    'index.html': 'first\n'
  }
} as const
