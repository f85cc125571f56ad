/**
 * Authorises requests to the dashboard, because other users of this machine can reach its port, and pages of other
 * sites can send requests to it. A code from the terminal opens one window. The page in that window gets a key for its
 * requests.
 */
import { timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { randomToken } from '#client/base/random-token.ts'

/** Maximum number of open windows. A further window invalidates the oldest key. */
const maxKeys = 64

export class Access {
  #code: string = randomToken()
  readonly #keys: string[] = []

  /** The code for the next window. */
  get code(): string {
    return this.#code
  }

  /** Returns a key for a code, which works only once; null: the code is not valid. */
  exchange(code: string): string | null {
    if (!isEqual(code, this.#code)) return null
    this.#code = randomToken()
    const key = randomToken()
    this.#keys.push(key)
    if (this.#keys.length > maxKeys) this.#keys.shift()
    return key
  }

  isKey(key: string): boolean {
    return this.#keys.some((valid) => isEqual(valid, key))
  }
}

/**
 * Returns whether a request names a loopback host. This prevents DNS rebinding: another site can point its own name to
 * this machine.
 */
export function isLocalHost({ host = '' }: IncomingHttpHeaders): boolean {
  return /^(127\.0\.0\.1|localhost)(:\d{1,5})?$/.test(host)
}

/** Returns whether a page of this server sent the request. */
export function isOwnOrigin({ host = '', origin }: IncomingHttpHeaders, scheme: 'http' | 'https'): boolean {
  return origin === `${scheme}://${host}`
}

/** Returns the key that a page sent with a request; empty: it sent none. */
export function keyOf({ authorization = '' }: IncomingHttpHeaders): string {
  return /^Bearer (.+)$/.exec(authorization)?.[1] ?? ''
}

function isEqual(one: string, other: string): boolean {
  const a = Buffer.from(one)
  const b = Buffer.from(other)
  return a.length === b.length && timingSafeEqual(a, b)
}
