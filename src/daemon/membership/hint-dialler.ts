/**
 * Dials the addresses of an invite or of `--via`, until a member answers there. It also does that while other members
 * are connected, because they may have lost the rest of the mesh, too.
 */
import { isDeepStrictEqual } from 'node:util'
import { errorData } from '#core/base/errors.ts'
import { peerOfAddress } from '#mesh/addresses.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { type DialHints, loadDialHints, saveDialHints } from '../local/dial-hints-file.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { localMembership } from '../peers/host.ts'

const dialTimeoutMs = 5_000
const retryAfterMs = 10_000
const retryForMs = 3600_000

type Parts = HostParts<'dir' | 'host' | 'records' | 'mesh' | 'log'>

export class HintDialler {
  readonly #parts: Parts
  #timer: NodeJS.Timeout | undefined
  #giveUpAt = 0
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Dials the stored hints. If no member answers, returns their addresses and retries in the background. */
  dial(): Promise<readonly string[]> {
    this.#giveUpAt = performance.now() + retryForMs
    return this.#attempt()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  async #attempt(): Promise<readonly string[]> {
    const { dir, host, records } = this.#parts
    const hints = await loadDialHints(dir)
    if (hints === null || localMembership(host, records) === 'revoked') return []
    const ofInvite = this.#unanswered(hints.ofInvite)
    const unanswered = await (hints.via.length > 0 ? this.#unanswered(hints.via) : ofInvite)
    // A command may have stored other hints meanwhile.
    if (!(await this.#isCurrent(hints)) || this.#isClosed) return unanswered
    clearTimeout(this.#timer)
    if (unanswered.length === 0 || performance.now() > this.#giveUpAt) await this.#forget()
    else this.#timer = setTimeout(() => void this.#attempt(), retryAfterMs)
    return unanswered
  }

  /** Dials all addresses of other hosts. Returns them, or none as soon as one answers. */
  #unanswered(addresses: readonly string[]): Promise<readonly string[]> {
    const { mesh } = this.#parts
    const others = addresses.filter((address) => peerOfAddress(address) !== mesh.self)
    return Promise.any(others.map((address) => mesh.dial([address], answerTimeout(dialTimeoutMs)))).then(
      () => [],
      () => others
    )
  }

  async #isCurrent(hints: DialHints): Promise<boolean> {
    return isDeepStrictEqual(hints, await loadDialHints(this.#parts.dir))
  }

  #forget(): Promise<void> {
    const { dir, log } = this.#parts
    return saveDialHints(dir, null).catch((error: unknown) =>
      log.debug('dial hints not removed', { reason: errorData(error).message })
    )
  }
}
