/** PostgreSQL in a named volume keeps every acknowledged row, also if a daemon is killed during a command. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { unpackTar } from 'modern-tar'
import type { LabHost } from '#test-mesh/host.ts'
import { writeFiles } from '../../daemon/up.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { composeImage } from '../../support/compose-images.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { inside, meshOf, refused, succeeded, until } from '../../support/world.ts'
import { interrupt, type Kill, noted, printed, staged } from './interrupt.ts'

await fileNeeds(...forBuilds)
const archive = readFileSync(await composeImage('postgres'))
const lab = await meshOf('owner', 'east', 'west')
after(() => lab[Symbol.asyncDispose]())
const owner = lab.host('owner')
for (const input of [archive, await withNewLayer(archive)])
  succeeded(await owner.runViolin(['image', 'import', '-'], { input }))

/** Returns the image `postgres:next`, which also has the file /next. */
async function withNewLayer(image: Uint8Array): Promise<Uint8Array> {
  const files = new Map((await unpackTar(image)).map(({ header, data }) => [header.name, data as Uint8Array]))
  const parse = (name: string): unknown => JSON.parse(new TextDecoder().decode(files.get(name)))
  const [{ Config, Layers }] = parse('manifest.json') as [{ Config: string; Layers: string[] }]
  const layers = [...Layers.map((name) => files.get(name) as Uint8Array), await layerOf([['next']])]
  return dockerArchive({
    layers,
    config: (parse(Config) as { config: object }).config,
    reference: 'postgres:next'
  })
}

async function interruptAndRestart(command: readonly string[], kill: Kill): Promise<void> {
  await interrupt(owner, command, kill)
  await kill.host.startDaemon()
  await lab.waitUntilConverged()
}

const client = `trap exit INT
while sleep 0.2; do
  timeout 3 psql -qAtc 'insert into rows values (gen_random_uuid()) returning id' >>/client/acknowledged
done
`

/** A database on `east` or `west`, and a client on the owner's host that notes each acknowledged row in the project's folder. */
class Shop {
  service = 'db'
  image = 'postgres:test'
  host = lab.host('east')
  readonly #name: string
  readonly #driver: string
  readonly #folder: string

  constructor(driver: string) {
    this.#name = `shop-${driver}`
    this.#driver = driver
    this.#folder = writeFiles(join(owner.folder, '..', this.#name), {
      'client/insert.sh': client,
      'client/acknowledged': ''
    })
  }

  async create(): Promise<void> {
    await this.#apply()
    await this.#query('create table rows (id uuid)')
    await this.#assertRows()
  }

  async up(kill?: Kill): Promise<void> {
    await this.#apply(kill)
    await this.#assertRows()
  }

  async down(kill?: Kill, ...flags: string[]): Promise<void> {
    const command = ['down', this.#name, '--yes', ...flags]
    if (kill !== undefined) await interruptAndRestart(command, kill)
    const outcome = await owner.runViolin(command)
    if (kill !== undefined && outcome.status !== 0) refused(outcome, /no VIOLIN/)
    else succeeded(outcome)
  }

  async #apply(kill?: Kill): Promise<void> {
    writeFiles(this.#folder, { 'compose.yaml': this.#composeFile() })
    const command = ['up', this.#folder, '--yes']
    if (kill !== undefined) await interruptAndRestart(command, kill)
    succeeded(await owner.runViolin(command))
  }

  #composeFile(): string {
    return `name: ${this.#name}
services:
  ${this.service}:
    image: ${this.image}
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ['rows:/var/lib/postgresql/data']
    networks: { default: { aliases: [database] } }
    healthcheck: { test: pg_isready -h localhost, interval: 1s, retries: 120 }
    x-violin: { on: ${this.host.name}, driver: ${this.#driver} }
  client:
    image: postgres:test
    command: [sh, /client/insert.sh]
    environment: { PGHOST: database, PGUSER: postgres, PGPASSWORD: secret }
    volumes: ['./client:/client']
    stop_grace_period: 1s
    x-violin: { driver: netns }
volumes: { rows: {} }
`
  }

  #query(sql: string): Promise<string> {
    return inside(
      owner,
      `${this.#name}/${this.service}`,
      'sh',
      '-c',
      `psql -h localhost -U postgres -Atc "${sql}"`
    )
  }

  #acknowledged(): string[] {
    return readFileSync(join(this.#folder, 'client/acknowledged'), 'utf8').split('\n').slice(0, -1)
  }

  /** Also waits until the client writes again, so that the next command meets a busy database. */
  async #assertRows(): Promise<void> {
    const acknowledged = this.#acknowledged()
    const stored = new Set((await this.#query('select id from rows')).split('\n'))
    assert.deepEqual(new Set(acknowledged).difference(stored), new Set())
    await until(
      'a new row',
      () => this.#acknowledged().length,
      (count) => count > acknowledged.length
    )
  }
}

const volume = '_volume-rows'
const otherThan = (host: LabHost): LabHost => lab.host(host.name === 'east' ? 'west' : 'east')

for (const driver of testedDrivers)
  describe(driver, () => {
    const shop = new Shop(driver)

    test('rows survive `down` and `up`', async () => {
      const { host } = shop
      await shop.create()
      await shop.down()
      await shop.up()
      await shop.down({ host: owner, at: printed('the deletion is stored') })
      await shop.up({ host, at: noted(host, volume) })
      await shop.down({ host, at: printed('the deletion is stored') })
      await shop.up({ host: owner, at: printed('is created') })
    })

    test('rows survive a new image', async () => {
      const { host } = shop
      shop.image = 'postgres:next'
      await shop.up()
      shop.image = 'postgres:test'
      await shop.up({ host: owner, at: printed('is changed') })
      shop.image = 'postgres:next'
      await shop.up({ host, at: noted(host, shop.service) })
    })

    test('rows survive a renamed service', async () => {
      const { host } = shop
      shop.service = 'store'
      await shop.up()
      shop.service = 'ledger'
      await shop.up({ host: owner, at: printed('is changed') })
      shop.service = 'db'
      await shop.up({ host, at: noted(host, shop.service) })
    })

    test('rows survive a move', async () => {
      const move = async (killOf?: (source: LabHost, target: LabHost) => Kill): Promise<void> => {
        const source = shop.host
        shop.host = otherThan(source)
        await shop.up(killOf?.(source, shop.host))
      }
      await move()
      await move((_, target) => ({ host: owner, at: staged(target, volume) }))
      await move((source, target) => ({ host: source, at: noted(target, volume) }))
      await move((_, target) => ({ host: target, at: noted(target, volume) }))
      await shop.down(undefined, '--volumes', '--no-trash')
    })
  })
