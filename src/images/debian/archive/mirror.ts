/** Downloads files from one mirror of Debian. */
import { createReadStream, existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { readStream } from '#process/read-stream.ts'
import { type Download, download, isSilence } from '../../download/download.ts'
import { contentInMemory } from '../../download/partial-content.ts'
import { downloadFile, isFileAnswer, type RemoteFile } from '../../download/resume.ts'
import { BusyError, isBusyAnswer, retry, type RetryOptions } from '../../download/retry.ts'
import { aptLogin, splitLogin } from './apt-login.ts'
import { aptAccess, type MirrorAccess } from './apt-settings.ts'

export const retryRemedy = 'try again, or name another mirror in VIOLIN_DEBIAN_MIRROR'
const loginRemedy =
  "write USER:PASSWORD@ before the host in VIOLIN_DEBIAN_MIRROR, or use an account that can read apt's auth.conf"
/** The default of apt's `Acquire::MaxReleaseFileSize`. */
const maxReleaseBytes = 10_000_000
/** As in apt, so the default attempts outlast an outage of 7 s. */
const aptFirstPauseMs = 1_000
const neverAborted: AbortSignal = new AbortController().signal

/** A file with the size and hash that the archive lists. */
export interface ListedFile extends Pick<RemoteFile, 'size' | 'sha256'> {
  readonly path: string
}

/** The mirror lacks a file. */
export class MissingError extends ViolinError {}

/** Its methods throw ViolinError: `usage` for an invalid proxy, and otherwise `refused`. */
export class Mirror {
  /** Has no login, so messages can contain it. */
  readonly address: string
  /** Whether the mirror has answered a request, with any status. */
  hasAnswered = false
  readonly #url: URL
  /** Looked up at the first request, unless the address has it. */
  #login: string | null | undefined
  readonly #accessByOrigin = new Map<string, MirrorAccess>()

  constructor(text: string) {
    const { address, login } = splitLogin(text)
    const url = URL.parse(address)
    // The message omits the value, which can contain a password.
    if (
      url === null ||
      !/^(https?|file):$/.test(url.protocol) ||
      (url.protocol === 'file:' && url.host !== '')
    )
      throw new ViolinError(
        'refused',
        'VIOLIN_DEBIAN_MIRROR does not name a mirror',
        'write http[s]://[USER:PASSWORD@]HOST/PATH or file:/PATH, or unset it'
      )
    this.address = address
    this.#url = url
    this.#login = login ?? undefined
  }

  get access(): MirrorAccess {
    return this.#accessTo(this.#url)
  }

  /** Returns the same mirror by HTTPS, without the login of this address; null: this one does not use port 80. */
  overHttps(): Mirror | null {
    const { protocol, port } = this.#url
    return protocol === 'http:' && port === '' ? new Mirror(this.address.replace(/^http/i, 'https')) : null
  }

  async downloadChecked(file: ListedFile, onProgress: (bytes: number) => void): Promise<Buffer> {
    const { path, size, sha256 } = file
    const chunks: Uint8Array[] = []
    const request: RemoteFile['request'] = (headers) => this.#request(path, headers, neverAborted)
    const options = { ...this.#retryOptions(neverAborted), onProgress }
    const isIntact = await downloadFile({ size, sha256, request }, contentInMemory(chunks), options).catch(
      this.#refuse(path)
    )
    if (isIntact) return Buffer.concat(chunks)
    throw new ViolinError(
      'refused',
      `${this.address}/${path} has another hash than the archive lists, as during an update of the mirror`,
      retryRemedy
    )
  }

  /** Downloads a small file that has no hash; null: the mirror lacks it. It can change, so no attempt resumes another. */
  async downloadIfPresent(
    path: string,
    signal: AbortSignal,
    firstPauseMs: number = aptFirstPauseMs
  ): Promise<Buffer | null> {
    try {
      return await retry({ ...this.#retryOptions(signal), firstPauseMs }, async () => {
        const { body } = await this.#request(path, {}, signal)
        return readStream(
          body,
          maxReleaseBytes,
          () => new ViolinError('refused', 'it is too large', retryRemedy)
        )
      })
    } catch (error: unknown) {
      return error instanceof MissingError ? null : this.#refuse(path)(error)
    }
  }

  #retryOptions(signal: AbortSignal): RetryOptions {
    return {
      maxAttempts: this.access.maxAttempts,
      firstPauseMs: aptFirstPauseMs,
      // A firewall that drops the first request also drops the next ones.
      isHopeless: (error) => !this.hasAnswered && isSilence(error),
      signal,
      report: () => undefined
    }
  }

  async #request(
    path: string,
    headers: Readonly<Record<string, string>>,
    signal: AbortSignal
  ): Promise<Download> {
    // As apt does, because S3 reads a plus as a space.
    const url = new URL(`${this.address}/${path.replaceAll('+', '%2b')}`)
    const answer = url.protocol === 'file:' ? openLocal(url) : await this.#download(url, headers, signal)
    this.hasAnswered = true
    if (isFileAnswer(answer, headers)) return answer
    answer.discard()
    const { status } = answer
    if (status === 404 || status === 410) throw new MissingError('refused', 'it does not exist', retryRemedy)
    if (isBusyAnswer(answer)) throw new BusyError(url.host, answer.headers['retry-after'])
    if (status === 401) {
      const isRejected = this.#login !== null && answer.url.origin === url.origin
      const reason = `${answer.url.host} ${isRejected ? 'rejects the login' : 'needs a login'}`
      throw new ViolinError('refused', reason, loginRemedy)
    }
    const isTransient = status >= 500 || status === 408
    throw new ViolinError(isTransient ? 'nobody-reachable' : 'refused', `status ${status}`, retryRemedy)
  }

  #download(url: URL, given: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Download> {
    if (this.#login === undefined) this.#login = aptLogin(this.#url)
    const headers = { ...given }
    if (this.#login !== null)
      headers['authorization'] = `Basic ${Buffer.from(this.#login).toString('base64')}`
    // A caching proxy may have an older index under the same name.
    if (/\/dists\/(?!.*\/by-hash\/)/.test(url.pathname)) headers['cache-control'] = 'max-age=0'
    return download(url, {
      signal,
      headers,
      silenceMs: this.access.silenceMs,
      proxy: (server) => this.#accessTo(server).proxy(),
      tls: (server) => this.#accessTo(server).tls
    })
  }

  /** The target of a redirect can have another proxy and CA than the mirror. */
  #accessTo({ origin }: URL): MirrorAccess {
    return this.#accessByOrigin.getOrInsertComputed(origin, () => aptAccess(origin))
  }

  #refuse(path: string): (error: unknown) => never {
    return (error) => {
      if (error instanceof ViolinError && error.code === 'usage') throw error
      const remedy = error instanceof ViolinError && error.code === 'refused' ? error.remedy : retryRemedy
      const message = `${this.address}/${path} cannot be downloaded: ${reasonOf(error)}`
      throw new ViolinError('refused', message, remedy, { cause: error })
    }
  }
}

/** Answers for a mirror in a folder as a server without ranges would. */
function openLocal(url: URL): Download {
  const path = fileURLToPath(url)
  async function* body(): AsyncGenerator<Uint8Array, void, void> {
    yield* createReadStream(path)
  }
  return { url, status: existsSync(path) ? 200 : 404, headers: {}, body: body(), discard: () => undefined }
}
