/**
 * `run-services.ts FOLDER DRIVER` imports the images of a folder on a temporary host, and starts its Compose file. It prints
 * the outputs of the scripts in `probes.json` as JSON.
 */
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { importImage } from '#images/container/import.ts'
import { ImageStore } from '#images/store.ts'
import { temporaryHost } from '#library/index.ts'
import { violinProgram } from '#test-mesh/host.ts'

export interface Probe {
  readonly service: string
  readonly script: string
}

const [folder = '', driver = ''] = process.argv.slice(2)
await using host = await temporaryHost()
const store = new ImageStore(join(host.dir, 'images'))
for (const archive of globSync(join(folder, '*.tar')))
  await importImage(archive, null, store, () => undefined)
const up = ['up', join(folder, 'compose.yaml'), '--driver', driver, '--pull', 'never']
execFileSync(process.execPath, [violinProgram(), '--dir', host.dir, ...up])
const outputs: string[] = []
for (const { service, script } of JSON.parse(readFileSync(join(folder, 'probes.json'), 'utf8')) as Probe[]) {
  const { stdout, stderr } = await host.violin('like').exec(service, ['sh', '-c', script], { check: false })
  outputs.push(stdout + stderr)
}
console.log(JSON.stringify(outputs))
