/** A Compose project on a host, with an image of busybox that has files, users and a `VOLUME`. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost, Outcome } from '#test-mesh/host.ts'
import { writeFiles } from '../../daemon/up.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { inside, succeeded } from '../../support/world.ts'

export const idle = 'image: "app:1", command: [sleep, "9999"], stop_grace_period: 1s'

export async function importApp(host: LabHost, version: string, stopSignal = 'SIGKILL'): Promise<void> {
  const web = { uid: 1000, gid: 1001 }
  const layer = await layerOf([
    [
      'etc/passwd',
      'root:x:0:0::/root:/bin/sh\nweb:x:1000:1001::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n',
      { mode: 0o644 }
    ],
    ['etc/group', 'root:x:0:\nweb:x:1001:\n', { mode: 0o644 }],
    ['code/version', version, { mode: 0o644 }],
    ['data/', '', { ...web, mode: 0o750 }],
    ['data/seed', `seed ${version}\n`, { ...web, mode: 0o640 }],
    ['declared/seed', 'declared\n', { mode: 0o644 }]
  ])
  const path = join(host.folder, '../app.tar')
  const config = { Volumes: { '/declared': {} }, StopSignal: stopSignal }
  writeFileSync(path, await dockerArchive({ layers: [layer], reference: 'app:1', config }))
  await host.violin('image', 'import', path)
}

export class Project {
  readonly folder: string
  readonly #host: LabHost
  readonly #name: string
  readonly #driver: string

  constructor(host: LabHost, name: string, driver: string) {
    this.folder = join(host.folder, '..', name)
    this.#host = host
    this.#name = name
    this.#driver = driver
    mkdirSync(this.folder, { recursive: true })
  }

  /** `text` follows the line with the name. */
  tryUp(text: string, ...flags: string[]): Promise<Outcome> {
    writeFiles(this.folder, { 'compose.yaml': `name: ${this.#name}\n${text}\n` })
    return this.#host.runViolin(['up', this.folder, '--driver', this.#driver, '--yes', ...flags])
  }

  async up(text: string, ...flags: string[]): Promise<string> {
    const { stdout, stderr } = succeeded(await this.tryUp(text, ...flags))
    return stdout + stderr
  }

  down(...flags: string[]): Promise<string> {
    return this.#host.violin('down', this.#name, '--yes', ...flags)
  }

  sh(service: string, script: string): Promise<string> {
    return inside(this.#host, `${this.#name}/${service}`, 'sh', '-ec', script)
  }
}
