/** A registry on this machine with one image, token authentication, and connections that can be cut. */
import { createHash } from 'node:crypto'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Certificate } from './proxies.ts'
import { ociFiles, type Saved } from './saved-image.ts'

const token = 'secret'
const digestOf = (bytes: Uint8Array | string): string =>
  `sha256:${createHash('sha256').update(bytes).digest('hex')}`

export interface Registry extends AsyncDisposable {
  /** Such as `127.0.0.1:4711`. */
  readonly host: string
  /** Requests of blobs, each with its range. */
  readonly blobs: (readonly [digest: string, range: string | undefined])[]
  /** Number of connections to cut in the middle of a blob. */
  cuts: number
  ignoresRanges: boolean
  /** Login that the registry requires, in Base64; empty: none. */
  login: string
  /** Status of all answers; 0: as they should be. */
  status: number
  /** Status of all answers after a cut connection. */
  statusAfterCut: number
  /** The next answers have status 429, with these values of Retry-After. */
  readonly busy: string[]
}

/** Starts a registry that has an image as `lab/web:1.2` and `lab/web:latest`, beside one for another platform. */
export async function startRegistry(saved: Saved, tls?: Certificate): Promise<Registry> {
  const files = new Map(ociFiles(saved).map(([name, content = '']) => [name, Buffer.from(content as string)]))
  const { manifests } = JSON.parse(String(files.get('index.json'))) as { manifests: object[] }
  const other = { digest: digestOf('other'), size: 5, platform: { os: 'linux', architecture: 'arm64' } }
  const image = { ...manifests[0], platform: { os: 'linux', architecture: 'amd64' } }
  const variant = { ...other, platform: { os: 'linux', architecture: 'amd64', variant: 'v3' } }
  const index = JSON.stringify({ schemaVersion: 2, manifests: [other, variant, image] })
  const server = tls === undefined ? createServer(answer) : createTlsServer(tls, answer)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const registry: Registry = {
    host,
    blobs: [],
    cuts: 0,
    ignoresRanges: false,
    login: '',
    status: 0,
    statusAfterCut: 0,
    busy: [],
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    }
  }

  function answer(request: IncomingMessage, response: ServerResponse): void {
    const { url = '', headers } = request
    if (registry.status !== 0) return void response.writeHead(registry.status).end()
    const pause = registry.busy.shift()
    if (pause !== undefined) return void response.writeHead(429, { 'retry-after': pause }).end()
    if (headers.authorization !== `Bearer ${token}`) return void authorize(request, response, registry.login)
    if (/^\/v2\/lab\/web\/manifests\/(1.2|latest)$/.test(url))
      return void response.setHeader('content-type', 'application/vnd.oci.image.index.v1+json').end(index)
    const [, kind, digest = ''] = /^\/v2\/lab\/web\/(manifests|blobs)\/(.*)$/.exec(url) ?? []
    const content = files.get(`blobs/sha256/${digest.slice('sha256:'.length)}`)
    if (kind === undefined || content === undefined) return void response.writeHead(404).end()
    if (kind === 'manifests')
      return void response
        .setHeader('content-type', 'application/vnd.oci.image.manifest.v1+json')
        .end(content)
    registry.blobs.push([digest, headers.range])
    const from = registry.ignoresRanges ? 0 : Number(/^bytes=(\d+)-$/.exec(headers.range ?? '')?.[1] ?? 0)
    const rest = content.subarray(from)
    response.writeHead(from === 0 ? 200 : 206, { 'content-length': rest.length })
    if (registry.cuts === 0 || rest.length < 1_000) return void response.end(rest)
    registry.cuts--
    registry.status = registry.statusAfterCut
    response.write(rest.subarray(0, Math.ceil(rest.length / 2)), () => response.destroy())
  }
  return registry
}

/** Answers a request without a token. The login also counts as a refresh token. */
async function authorize(request: IncomingMessage, response: ServerResponse, login: string): Promise<void> {
  const { url = '', headers, socket } = request
  const fields = new URLSearchParams(url.split('?')[1] ?? (await text(request)))
  if (fields.get('scope') === 'repository:lab/web:pull' && fields.get('service') === 'test') {
    const isKnown =
      login === '' || headers.authorization === `Basic ${login}` || fields.get('refresh_token') === login
    return void response.writeHead(isKnown ? 200 : 401).end(JSON.stringify({ token }))
  }
  const realm = `${'encrypted' in socket ? 'https' : 'http'}://${headers.host}/token`
  const challenge = `Bearer realm="${realm}",service="test",scope="repository:lab/web:pull"`
  response.writeHead(401, { 'www-authenticate': challenge }).end()
}
