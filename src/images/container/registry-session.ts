/** Requests to one repository of a registry, with its token authentication (distribution.github.io/distribution). */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { ImageReference } from '#core/spec/image-reference.ts'
import { readStream } from '#process/read-stream.ts'
import type { ServerTls } from '../download/connect.ts'
import { type Download, download, type DownloadOptions, isCertificateError } from '../download/download.ts'
import { hostOf, isLoopback, proxyFor } from '../download/proxy.ts'
import { isFileAnswer } from '../download/resume.ts'
import { BusyError, isBusyAnswer } from '../download/retry.ts'
import { certificatesOf } from './certificates.ts'
import { maxMetadataBytes, parseMetadata } from './format.ts'
import { findLogin, type FoundLogin, type Login } from './login.ts'
import { imageError } from './errors.ts'

/** Addresses of registries whose API has another host than their references. */
const apiHosts: Readonly<Record<string, string>> = {
  'docker.io': 'registry-1.docker.io',
  'index.docker.io': 'registry-1.docker.io'
}

/** How registries are reached. */
export interface RegistryAccess {
  /** Registries that need no valid certificate, and may use plain HTTP. Those on this machine always count. */
  readonly insecureRegistries: readonly string[]
  /** The environment, with the proxies and the places of logins. */
  readonly env: NodeJS.ProcessEnv
  /** The user's logins are not used. */
  readonly isAnonymous?: boolean
}

export class RegistrySession {
  readonly reference: ImageReference
  /** Whether the registry has answered a request, with any status. */
  hasAnswered = false
  readonly #access: RegistryAccess
  #origin: URL
  #certificates: Promise<ServerTls> | undefined
  /** Looked up when the registry first asks for it. */
  #login: Promise<FoundLogin> | undefined
  #authorization = ''

  constructor(reference: ImageReference, access: RegistryAccess) {
    const origin = URL.parse(`https://${apiHosts[reference.registry] ?? reference.registry}`)
    if (origin === null)
      throw new ViolinError(
        'usage',
        `${reference.registry} is not a valid registry`,
        'check its name and port'
      )
    this.reference = reference
    this.#access = access
    this.#origin = origin
  }

  /**
   * Requests a path of the repository, and returns an answer that {@link isFileAnswer} accepts. Throws ViolinError: `usage`,
   * `image-missing`, `refused`, or `nobody-reachable` for failures that may pass.
   */
  async get(path: string, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Download> {
    let answer = await this.#request(path, headers, signal)
    // Tokens are valid for some minutes only. A server to which the registry redirects must not get the login.
    const challenge = answer.headers['www-authenticate']
    if (answer.status === 401 && challenge !== undefined && answer.url.origin === this.#origin.origin) {
      answer.discard()
      this.#authorization = await this.#authorize(challenge, signal)
      answer = await this.#request(path, headers, signal)
    }
    if (isFileAnswer(answer, headers)) return answer
    throw await this.#errorOf(answer)
  }

  /** As in Docker, an insecure registry is asked by HTTPS first, and then by HTTP. */
  async #request(
    path: string,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal
  ): Promise<Download> {
    const { registry, repository } = this.reference
    const authorization = this.#authorization === '' ? {} : { authorization: this.#authorization }
    const send = async (origin: URL): Promise<Download> => {
      const url = new URL(`/v2/${repository}/${path}`, origin)
      const answer = await this.#download(url, { headers: { ...headers, ...authorization }, signal })
      this.#origin = origin
      this.hasAnswered = true
      return answer
    }
    try {
      return await send(this.#origin)
    } catch (error: unknown) {
      if (this.hasAnswered || errorData(error).code !== 'nobody-reachable') throw error
      if (this.#isInsecure(this.#origin)) return send(new URL(`http://${registry}`))
      throw withTlsRemedy(error as ViolinError, registry)
    }
  }

  async #download(url: URL, options: Omit<DownloadOptions, 'tls' | 'proxy'>): Promise<Download> {
    const { env } = this.#access
    const certificates = await (this.#certificates ??= certificatesOf(this.reference.registry, env))
    const tls = (server: URL): ServerTls => ({ ...certificates, isInsecure: this.#isInsecure(server) })
    return download(url, { ...options, tls, proxy: (server) => proxyFor(server, env) })
  }

  /** Returns whether a server needs no certificate. The token server of a registry can have another port. */
  #isInsecure(server: URL): boolean {
    const { insecureRegistries } = this.#access
    const isListed = (host: string): boolean => insecureRegistries.includes(host)
    if (!isListed(this.reference.registry) && !isLoopback(hostOf(this.#origin))) return false
    const isBeside = isLoopback(hostOf(server)) && isLoopback(hostOf(this.#origin))
    return server.hostname === this.#origin.hostname || isBeside || isListed(server.host)
  }

  /**
   * Follows a challenge such as `Bearer realm="https://auth.docker.io/token",service="registry.docker.io"`. Returns the
   * value of the header `authorization`.
   */
  async #authorize(challenge: string, signal: AbortSignal): Promise<string> {
    const { env, isAnonymous = false } = this.#access
    this.#login ??= isAnonymous
      ? Promise.resolve({ login: null, problem: null })
      : findLogin(this.reference, env)
    const { login } = await this.#login
    if (/^basic\b/i.test(challenge) && login?.kind === 'password') return basic(login)
    const fields = new Map(
      Array.from(
        challenge.matchAll(/(\w+)=(?:"([^"]*)"|([^\s,]*))/g),
        ([, name = '', quoted, plain = '']) => [name.toLowerCase(), quoted ?? plain]
      )
    )
    const realm = URL.parse(fields.get('realm') ?? '')
    if (!/^bearer /i.test(challenge) || realm === null) throw await this.#refusal()
    if (realm.protocol !== 'https:' && !(realm.protocol === 'http:' && this.#isInsecure(realm)))
      throw new ViolinError(
        'refused',
        `${this.reference.registry} issues its tokens without encryption, at ${realm.host}`,
        'if you trust the network, add both to insecureRegistries in settings.json'
      )
    const query = new URLSearchParams({
      scope: fields.get('scope') ?? `repository:${this.reference.repository}:pull`
    })
    const service = fields.get('service')
    if (service !== undefined) query.set('service', service)
    return `Bearer ${await this.#requestToken(realm, query, login, signal)}`
  }

  async #requestToken(
    realm: URL,
    query: URLSearchParams,
    login: Login | null,
    signal: AbortSignal
  ): Promise<string> {
    let options: Pick<DownloadOptions, 'form' | 'headers'> = {}
    if (login?.kind === 'token') {
      const grant = { grant_type: 'refresh_token', refresh_token: login.token, client_id: 'violin' }
      options = { form: new URLSearchParams([...query, ...Object.entries(grant)]) }
    } else {
      for (const [name, value] of query) realm.searchParams.set(name, value)
      if (login !== null) options = { headers: { authorization: basic(login) } }
    }
    const answer = await this.#download(realm, { ...options, signal })
    // OAuth 2 rejects an expired refresh token with status 400.
    if (answer.status !== 200)
      throw await this.#errorOf(answer.status === 400 ? { ...answer, status: 401 } : answer)
    const text = new TextDecoder().decode(await readMetadata(answer))
    const { token, access_token: accessToken = '' } = parseMetadata('access token', text)
    return token || accessToken
  }

  /** Discards an answer that reports a failure, and returns the error. */
  async #errorOf(answer: Download): Promise<ViolinError> {
    answer.discard()
    const { status, headers } = answer
    const { registry, repository, version } = this.reference
    if (status === 404)
      return new ViolinError(
        'image-missing',
        `${registry} has no image ${repository}:${version}`,
        'check its name and tag'
      )
    if (status === 401 || status === 403) return this.#refusal()
    if (isBusyAnswer(answer))
      return new BusyError(
        registry,
        headers['retry-after'],
        `log in for a higher limit: docker login ${registry}`
      )
    return new ViolinError(
      'nobody-reachable',
      `${registry} answered with status ${status}`,
      'try again later'
    )
  }

  async #refusal(): Promise<ViolinError> {
    const { registry, repository, version } = this.reference
    const { login = null, problem = null } = (await this.#login) ?? {}
    const image = `${repository}:${version}`
    const remedy = `check its name, or log in: docker login ${registry}`
    if (login !== null)
      return new ViolinError(
        'refused',
        `${registry} rejects your login, or has no image ${image} for it`,
        remedy
      )
    const message = `${registry} has no public image ${image}`
    return problem === null
      ? new ViolinError('refused', message, remedy)
      : new ViolinError('refused', `${message}, and ${problem.message}`, problem.remedy)
  }
}

/** Reads a whole JSON file. Throws ViolinError `refused` if it is too large. */
export function readMetadata({ body }: Pick<Download, 'body'>): Promise<Uint8Array> {
  return readStream(body, maxMetadataBytes, () =>
    imageError(`the registry sends a JSON file of over ${maxMetadataBytes / 2 ** 20} MiB`)
  )
}

function basic({ user, password }: Extract<Login, { kind: 'password' }>): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}

/** Adds the remedy for a registry without TLS, or with a CA of its own, to the error of a connection. */
function withTlsRemedy(error: ViolinError, registry: string): ViolinError {
  const { code = '' } = (error.cause ?? {}) as NodeJS.ErrnoException
  const permit = `add "${registry}" to insecureRegistries in settings.json`
  const replace = (message: string, remedy: string): ViolinError =>
    new ViolinError(error.code, message, remedy, { cause: error.cause })
  if (/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code))
    return replace(`${registry} does not answer by HTTPS`, `to permit plain HTTP, ${permit}`)
  if (!isCertificateError(error)) return error
  return replace(error.message, `save its CA as /etc/docker/certs.d/${registry}/ca.crt, or ${permit}`)
}
