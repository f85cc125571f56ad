/** Downloads files from mirrors of Debian. */
import { createHash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { ViolinError } from '#core/base/errors.ts'
import { retry } from '../../container/retry.ts'
import { download } from '../../download/download.ts'
import { aptAccess, type MirrorAccess } from './apt-settings.ts'

/** Time for one download; the kernel for QEMU has 110 MB. */
const downloadTimeoutMs = 900_000
export const retryRemedy = 'try again, or name another mirror in VIOLIN_DEBIAN_MIRROR'

/** Its methods throw ViolinError: `usage` for an invalid proxy, and otherwise `refused`. */
export class Mirror {
  readonly address: string
  #access: MirrorAccess | undefined

  constructor(address: string) {
    this.address = address
  }

  get access(): MirrorAccess {
    this.#access ??= aptAccess(this.address)
    return this.#access
  }

  async downloadChecked(path: string, sha256: string): Promise<Buffer> {
    const url = `${this.address}/${path}`
    const bytes = await this.downloadIfPresent(path)
    if (bytes === null) throw new ViolinError('refused', `${url} does not exist`, retryRemedy)
    if (createHash('sha256').update(bytes).digest('hex') === sha256) return bytes
    throw new ViolinError('refused', `${url} has another hash than the archive lists`, retryRemedy)
  }

  /** Repeats a download after a failure of the network or the server, as often as apt would. */
  async downloadIfPresent(path: string, firstPauseMs?: number): Promise<Buffer | null> {
    const url = `${this.address}/${path}`
    const { env, maxAttempts } = this.access
    const options = {
      maxAttempts,
      firstPauseMs,
      signal: new AbortController().signal,
      report: () => undefined
    }
    try {
      return await retry(options, async () => {
        const { status, body } = await download(url, { signal: AbortSignal.timeout(downloadTimeoutMs), env })
        const bytes = await buffer(body)
        if (status === 404) return null
        if (status === 200) return bytes
        const isTransient = status >= 500 || status === 408 || status === 429
        throw new ViolinError(isTransient ? 'nobody-reachable' : 'refused', `status ${status}`, retryRemedy)
      })
    } catch (error: unknown) {
      if (error instanceof ViolinError && error.code === 'usage') throw error
      const { message } = error as Error
      throw new ViolinError('refused', `${url} cannot be downloaded: ${message}`, retryRemedy, {
        cause: error
      })
    }
  }
}

/** Returns the result of the first mirror for which `fetchFrom` neither fails nor returns null. Throws the first failure. */
export async function firstDelivery<T>(
  mirrors: readonly Mirror[],
  what: string,
  fetchFrom: (mirror: Mirror) => Promise<T | null>,
  onNextMirror?: (reason: string) => void
): Promise<T> {
  let failure: ViolinError | undefined
  for (const mirror of mirrors) {
    try {
      const result = await fetchFrom(mirror)
      if (result !== null) return result
    } catch (error: unknown) {
      if (!(error instanceof ViolinError) || error.code !== 'refused') throw error
      if (mirror !== mirrors.at(-1)) onNextMirror?.(error.message)
      failure ??= error
    }
  }
  const absent = `${what} is not at ${mirrors.map(({ address }) => address).join(' or ')}`
  throw failure ?? new ViolinError('refused', absent, retryRemedy)
}
