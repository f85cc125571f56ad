/**
 * Runs an example on hosts of this machine, and removes everything afterwards:
 *
 *     npm run example -- NAME
 *
 * NAME is a folder here. Its `net.violin.yaml` is applied, and its `play.sh` runs on the first host.
 * There are two hosts, and others that the file names (`on:`). Needs root, the images' packages (`scripts/setup-tests`) and the
 * bundle (`npm run build`).
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Lab } from '#test-mesh/lab.ts'
import { runProgram } from '#process/program.ts'
import { giveRouterImage } from '../test/images/router-image.ts'
import { give, hostImage } from './recursion/image.ts'

const folder = fileURLToPath(new URL('.', import.meta.url))
const delayMs = 0.25

async function play(name: string): Promise<number> {
  const text = readFileSync(join(folder, name, 'net.violin.yaml'), 'utf8')
  const names = new Set(['p1', 'p2', ...[...text.matchAll(/\bon: (\w+)/g)].map(([, host]) => host as string)])
  // The example's programs need Node, which only this image has.
  const image = /\bimage: host\b/.test(text) ? hostImage() : null
  await using lab = await Lab.create([...names].toSorted().map((host) => ({ name: host, delayMs })))
  for (const host of lab.hosts) {
    await giveRouterImage(host.folder)
    if (image !== null) give(image, host.folder)
  }
  await lab.foundMesh()
  const home = lab.host('p1')
  const path = [join(folder, '../bin'), process.env['PATH'] ?? ''].join(delimiter)
  const script = 'say() { echo "\\$ $*"; "$@"; echo; }; . ./play.sh'
  const child = home.spawn(['/bin/sh', '-euc', script], { cwd: join(folder, name), env: { PATH: path } })
  child.stdin?.end()
  child.stdout?.pipe(process.stdout)
  child.stderr?.pipe(process.stderr)
  const { promise, resolve, reject } = Promise.withResolvers<number>()
  child.once('error', reject)
  child.once('close', (status) => resolve(status ?? 1))
  // Awaited here, so that the lab exists until then.
  return await promise
}

const [name = ''] = process.argv.slice(2)
const known = readdirSync(folder).filter((one) => existsSync(join(folder, one, 'play.sh')))
runProgram(async () => {
  if (known.includes(name)) return play(name)
  process.stderr.write(`npm run example -- NAME, one of: ${known.join(', ')}\n`)
  return 2
})
