/** Pulls of container images from a registry on this machine. */
import assert from 'node:assert/strict'
import { hash, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { gzipSync } from 'node:zlib'
import type { ImageHash } from '#core/spec/image.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { imagesForMachines } from '#images/container/archive.ts'
import { pullFromRegistry, type RegistryPull } from '#images/container/pull.ts'
import { ImageStore } from '#images/store.ts'
import { makeCertificate, startProxy } from '../../images/proxies.ts'
import { type Registry, startRegistry } from '../../images/registry.ts'
import { layerOf, type Saved } from '../../images/saved-image.ts'
import { storedFile } from '../../images/stored-files.ts'

const never = new AbortController().signal

interface World {
  readonly registry: Registry
  readonly store: ImageStore
  readonly folder: string
  readonly pull: (
    name?: string,
    options?: Partial<RegistryPull> & { readonly host?: string }
  ) => Promise<ImageHash>
}

async function world(context: TestContext, more: Partial<Saved> = {}, hasTls = false): Promise<World> {
  const folder = mkdtempSync(join(tmpdir(), 'violin-registry-'))
  const layers = [
    await layerOf([['etc/motd', 'hello']]),
    await layerOf([['data/large', randomBytes(300_000)]])
  ]
  const registry = await startRegistry(
    { layers, stored: gzipSync, ...more },
    hasTls ? makeCertificate(folder, 'registry.test') : undefined
  )
  context.after(async () => {
    await registry[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true, force: true })
  })
  const store = new ImageStore(join(folder, 'images'))
  const env = { HOME: folder, REGISTRY_AUTH_FILE: join(folder, 'auth.json') }
  const pull: World['pull'] = (name = 'lab/web:1.2', { host = registry.host, ...options } = {}) =>
    pullFromRegistry(`${host}/${name}`, store, {
      insecureRegistries: [],
      env,
      report: () => undefined,
      signal: never,
      ...options
    })
  return { registry, store, pull, folder }
}

test('pulls an image with a token, continues after lost connections, and names it', async (t) => {
  const { registry, store, pull } = await world(t)
  registry.cuts = 3
  const image = await pull()
  assert.equal(String(storedFile(store.folderOf(image), 'etc/motd')), 'hello')
  assert.equal(await store.find(imageNameOf(`${registry.host}/lab/web:1.2`)), image)
  const ranges = registry.blobs.flatMap(([, range]) => range ?? [])
  assert.equal(ranges.length, 3)
  assert.ok(
    ranges.every((range) => /^bytes=[1-9]\d+-$/.test(range)),
    ranges.join()
  )
  assert.deepEqual(readdirSync(store.folder).toSorted(), [image, 'names'])
  // The digest is known, so nothing is downloaded again.
  registry.blobs.length = 0
  assert.deepEqual([await pull(), registry.blobs], [image, []])
})

test('downloads only the layers that the store lacks', async (t) => {
  const base = await layerOf([['base', randomBytes(10_000)]])
  const top = await layerOf([['top', 'new']])
  const { store, pull } = await world(t, { layers: [base] })
  await pull()
  await using newer = await startRegistry({ layers: [base, top], stored: gzipSync })
  const image = await pull(undefined, { host: newer.host })
  const isFetched = (layer: Uint8Array): boolean =>
    newer.blobs.some(([digest]) => digest === `sha256:${hash('sha256', gzipSync(layer))}`)
  assert.deepEqual([base, top].map(isFetched), [false, true])
  assert.deepEqual(
    ['base', 'top'].map((path) => storedFile(store.folderOf(image), path).length),
    [10_000, 3]
  )
})

test('gives up on a registry that ignores ranges and always cuts a layer', async (t) => {
  const { registry, pull } = await world(t)
  Object.assign(registry, { cuts: 20, ignoresRanges: true })
  await assert.rejects(pull(), /the connection to \S+ failed/)
  assert.ok(registry.cuts > 0)
})

test('continues an interrupted download in the next pull', async (t) => {
  // With a second layer, the refusal of that one could end the pull before any byte of the large one is stored.
  const { registry, pull } = await world(t, { layers: [await layerOf([['large', randomBytes(300_000)]])] })
  registry.cuts = 1
  registry.statusAfterCut = 403
  await assert.rejects(pull(), /has no public image/)
  registry.status = 0
  registry.blobs.length = 0
  await pull()
  assert.match(registry.blobs.find(([, range]) => range !== undefined)?.[1] ?? '', /^bytes=\d{5,}-$/)
})

test('pulls a private image with the login that docker stored', async (t) => {
  const { registry, pull, folder } = await world(t)
  registry.login = Buffer.from('me:secret').toString('base64')
  const file = join(folder, 'auth.json')
  const store = (login: object): void =>
    writeFileSync(file, JSON.stringify({ auths: { [registry.host]: login } }))
  await assert.rejects(pull(), /has no public image lab\/web:1.2$/)
  store({ username: 'me', password: 'wrong' })
  await assert.rejects(pull(), /rejects your login/)
  store({ auth: registry.login })
  await pull()
  store({ identitytoken: registry.login })
  await pull()
  // A damaged file matters only for a private image.
  writeFileSync(file, '{')
  await assert.rejects(pull(), /has no public image lab\/web:1.2, and .*auth.json is not JSON$/)
  registry.login = ''
  await pull()
})

test('simultaneous pulls of two tags share one download', async (t) => {
  const { registry, store, pull } = await world(t)
  const [first, second] = await Promise.all([pull(), pull('lab/web:latest')])
  assert.equal(first, second)
  assert.equal(registry.blobs.length, 3)
  assert.equal(await store.find(imageNameOf(`${registry.host}/lab/web:latest`)), first)
  assert.deepEqual(readdirSync(store.folder).toSorted(), [first, 'names'])
})

test('waits as long as a busy registry asks, unless that is too long', async (t) => {
  const { registry, pull } = await world(t)
  registry.busy.push('3600')
  await assert.rejects(pull(), { remedy: /^try again in 60 minutes/ })
  registry.busy.push('30')
  const stop = new AbortController()
  const report = (text: string): void => (text.includes('waiting') ? stop.abort(new Error(text)) : undefined)
  await assert.rejects(pull(undefined, { report, signal: stop.signal }), /waiting 30 s$/)
  registry.busy.push('0', '')
  await pull()
})

test('reports a missing image, a login, and damaged content in one line', async (t) => {
  const { registry, pull } = await world(t, { stored: (layer) => Buffer.from(layer).fill('x', 512, 513) })
  await assert.rejects(pull('lab/web:9'), /has no image lab\/web:9$/)
  await assert.rejects(pull('other/web:1'), /has no public image|has no image/)
  await assert.rejects(pull(), /its layer 1 is damaged/)
  registry.status = 403
  await assert.rejects(pull(), /^ViolinError: 127.0.0.1:\d+ has no public image lab\/web:1.2$/)
})

test('a registry on another machine needs a trusted certificate, or the setting', async (t) => {
  using proxy = await startProxy()
  for (const hasTls of [false, true]) {
    const { registry, pull, folder } = await world(t, {}, hasTls)
    const host = registry.host.replace('127.0.0.1', 'registry.test')
    const options = { host, env: { HOME: folder, all_proxy: proxy.host } }
    const message = hasTls ? /failed: self-signed certificate$/ : /does not answer by HTTPS$/
    await assert.rejects(pull(undefined, options), { message, remedy: /insecureRegistries/ })
    await pull(undefined, { ...options, insecureRegistries: [host] })
    await pull()
    if (!hasTls) continue
    const certificates = join(folder, '.config/containers/certs.d', host)
    mkdirSync(certificates, { recursive: true })
    writeFileSync(join(certificates, 'ca.crt'), readFileSync(join(folder, 'registry.test.crt')))
    await pull(undefined, options)
  }
})

test('takes the image of an index for the architecture of the host', () => {
  const images = ['unknown/unknown', 'linux/arm/v7', 'linux/amd64/v3', 'linux/arm64/v8', 'linux/amd64'].map(
    (digest) => {
      const [os = '', architecture = '', variant] = digest.split('/')
      return { digest, platform: { os, architecture, variant } }
    }
  )
  assert.equal(imagesForMachines(images, 'arm64')[0].digest, 'linux/arm64/v8')
  assert.equal(imagesForMachines(images, 'amd64')[0].digest, 'linux/amd64')
  assert.throws(
    () => imagesForMachines(images, 's390x'),
    /is for linux\/arm, linux\/amd64, linux\/arm64, and this host is linux\/s390x$/
  )
})
