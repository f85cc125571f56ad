/**
 * The one function for downloads by HTTP and HTTPS. It uses the user's proxy and the system's CA certificates with every
 * supported Node, which `fetch` does not.
 */
import type { Readable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { connect, forwards, httpClient, proxyHeaders, type ServerTls } from './connect.ts'
import { authorityOf, type Proxy } from './proxy.ts'

/** A server that sends nothing for this time has failed. */
export const defaultSilenceMs = 30_000
/** Redirects of one download, as in Docker. */
const maxRedirects = 10
const redirectStatuses: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])

class SilenceError extends Error {}

export interface DownloadOptions {
  readonly signal: AbortSignal
  /** Names are in lower case. `authorization` does not follow a redirect to another server. */
  readonly headers?: Readonly<Record<string, string>>
  /** Fields to send by POST. Such a request follows no redirect. */
  readonly form?: URLSearchParams
  /** Returns the TLS settings for a server; default: the system's CAs apply. */
  readonly tls?: (url: URL) => ServerTls
  /** Returns the proxy for a server; null: none. */
  readonly proxy: (url: URL) => Proxy | null
  readonly silenceMs?: number
}

/** The answer of a server, with any status. The caller reads its body or discards it. */
export interface Download {
  /** The address that answered, after redirects. */
  readonly url: URL
  readonly status: number
  readonly headers: Readonly<Record<string, string | undefined>>
  /** Throws as {@link download} does. */
  readonly body: AsyncIterable<Uint8Array>
  discard(): void
}

/**
 * Requests a URL, and follows redirects. Throws the reason of the signal, or ViolinError: `usage` for an invalid proxy,
 * and `nobody-reachable` with the system's error as its cause.
 */
export async function download(address: string | URL, options: DownloadOptions): Promise<Download> {
  const first = new URL(address)
  const { authorization: _, ...publicHeaders } = options.headers ?? {}
  let url = first
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const answer = await send(
      url,
      url.origin === first.origin ? options : { ...options, headers: publicHeaders }
    )
    const { location } = answer.headers
    const next = location === undefined ? null : URL.parse(location, url.href)
    const follows = redirectStatuses.has(answer.status) && options.form === undefined
    if (!follows || next === null || !/^https?:$/.test(next.protocol)) return answer
    answer.discard()
    url = next
  }
  throw new ViolinError(
    'nobody-reachable',
    `${first.host} redirects over ${maxRedirects} times`,
    'try again later'
  )
}

/** Returns whether a download failed because the certificate of the server is not trusted. */
export function isCertificateError(error: unknown): boolean {
  const { code = '' } = ((error as Error).cause ?? {}) as NodeJS.ErrnoException
  return /CERT|UNABLE_TO_VERIFY/.test(code) && !code.startsWith('ERR_SSL')
}

/** Returns whether a download failed because the server sent nothing. */
export function isSilence(error: unknown): boolean {
  return (error as Error).cause instanceof SilenceError
}

async function send(
  url: URL,
  { signal, headers, form, tls, proxy: proxyOf, silenceMs = defaultSilenceMs }: DownloadOptions
): Promise<Download> {
  const proxy = proxyOf(url)
  const closing = new AbortController()
  const timer = setTimeout(
    () => closing.abort(new SilenceError(`no answer for ${silenceMs / 1_000} s`)),
    silenceMs
  )
  const either = AbortSignal.any([signal, closing.signal])
  const discard = (): void => {
    clearTimeout(timer)
    closing.abort()
  }
  const failure = (error: unknown): ViolinError => {
    const cause = (closing.signal.aborted ? closing.signal.reason : error) as Error
    discard()
    signal.throwIfAborted()
    return connectionError(url, proxy, cause)
  }
  async function* body(response: Readable): AsyncGenerator<Uint8Array, void, void> {
    try {
      for await (const chunk of response) {
        timer.refresh()
        yield chunk as Buffer
      }
    } catch (error: unknown) {
      const lost = failure(error)
      // The loop omits the buffered bytes of a lost connection, which a slow reader would download again.
      for (let rest: unknown = response.read(); rest !== null; rest = response.read()) yield rest as Buffer
      throw lost
    } finally {
      discard()
    }
  }
  try {
    const client = await httpClient(url.origin, () => connect(url, proxy, tls?.(url) ?? {}, either))
    const isForwarded = proxy !== null && forwards(proxy, url)
    const response = await client.request({
      method: form === undefined ? 'GET' : 'POST',
      path: `${isForwarded ? url.origin : ''}${url.pathname}${url.search}`,
      headers: {
        'user-agent': 'violin',
        ...headers,
        ...(form === undefined ? {} : { 'content-type': 'application/x-www-form-urlencoded' }),
        ...(isForwarded ? proxyHeaders(proxy) : {})
      },
      body: form?.toString() ?? null,
      signal: either
    })
    // A discarded body has no reader for its errors.
    response.body.on('error', () => undefined)
    const status = response.statusCode
    if (isForwarded && status === 407) throw new Error('it answers with status 407')
    return { url, status, headers: singleValues(response.headers), body: body(response.body), discard }
  } catch (error: unknown) {
    throw failure(error)
  }
}

/** Of the headers that downloads read, only the challenges for a login are a list. */
function singleValues(headers: Readonly<Record<string, string | string[] | undefined>>): Download['headers'] {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => {
      const values = [value].flat()
      return [name, name === 'www-authenticate' ? values.join(', ') : values[0]]
    })
  )
}

function connectionError(url: URL, proxy: Proxy | null, cause: Error): ViolinError {
  // A name with several addresses fails with one error for each. Messages of OpenSSL have the cause in `reason`.
  const first = cause instanceof AggregateError ? (cause.errors[0] as Error) : cause
  const said = 'library' in first && 'reason' in first ? String(first.reason) : first.message
  // Node adds the advice to use the system's CAs, which apply here already.
  const reason = said.replace(/; if the root CA is installed.*/, '')
  const path = proxy === null ? '' : ` through the proxy ${authorityOf(proxy)}`
  return new ViolinError(
    'nobody-reachable',
    `the connection to ${url.host}${path} failed: ${reason}`,
    connectionRemedy(url, proxy, cause),
    { cause }
  )
}

function connectionRemedy(url: URL, proxy: Proxy | null, cause: NodeJS.ErrnoException): string {
  if (cause.code === 'CERT_NOT_YET_VALID') return 'set the clock of this computer, and try again'
  if (isCertificateError({ cause }))
    return 'add the certificate of its CA to those of the system, or name its file in SSL_CERT_FILE'
  if (proxy === null) return 'check the connection of this host, and try again'
  return `check ${proxy.setting}, or add ${url.hostname} to no_proxy`
}
