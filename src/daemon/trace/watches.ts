/** Collects the sightings of one probe from several hosts (slice/forwarder-client/probe-watches.ts). */
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { encodeSessionFrame, readSession, sessionFrameType } from '#core/base/session.ts'
import { maxSightings, type Sighting } from '#core/trace/sighting.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { decodeSighting } from './sightings.ts'

/** Time for a host to start its watch, and to send its last sightings. */
const watchAnswerMs = 10_000

export class Watches implements Disposable {
  readonly sightings: Sighting[] = []
  /** Why the sightings of a host are missing or incomplete, as the rest of a sentence that begins with the host. */
  readonly unwatched: Map<HostId, string> = new Map()
  readonly #running = new Map<HostId, { readonly stream: Duplex; readonly ended: Promise<void> }>()
  readonly #onSighting: (sighting: Sighting) => void
  #isDisposed = false

  constructor(onSighting: (sighting: Sighting) => void) {
    this.#onSighting = onSighting
  }

  /** Resolves when the host watches, or counts as unwatched. */
  async start(host: HostId, open: () => Promise<Duplex>): Promise<void> {
    const started = Promise.withResolvers<undefined>()
    const opening = open().then((stream) => {
      if (this.#isDisposed || this.unwatched.has(host)) return void stream.destroy()
      const ended = this.#read(host, stream, () => started.resolve(undefined))
      this.#running.set(host, { stream, ended })
      return Promise.race([started.promise, ended])
    })
    await this.#inTime(host, opening)
  }

  /** Ends the watches, and resolves when all their sightings have arrived. */
  async finish(): Promise<void> {
    const all = Array.from(this.#running, ([host, { stream, ended }]) => {
      if (stream.writable) stream.write(encodeSessionFrame(sessionFrameType.stdinEnd, new Uint8Array(0)))
      return this.#inTime(host, ended)
    })
    await Promise.all(all)
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true
    for (const { stream } of this.#running.values()) stream.destroy()
  }

  async #inTime(host: HostId, work: Promise<void>): Promise<void> {
    const late = once(answerTimeout(watchAnswerMs), 'abort').then(() => true)
    try {
      if ((await Promise.race([work, late])) === true) this.#giveUp(host, 'does not answer')
    } catch (error: unknown) {
      this.#giveUp(host, `failed: ${errorData(error).message}`)
    }
  }

  #giveUp(host: HostId, reason: string): void {
    if (!this.unwatched.has(host)) this.unwatched.set(host, reason)
    this.#running.get(host)?.stream.destroy()
  }

  async #read(host: HostId, stream: Duplex, onStarted: () => void): Promise<void> {
    try {
      const status = await readSession(stream, ({ payload }) => {
        if (payload.length === 0) return onStarted()
        const reported = decodeSighting(payload)
        if (reported === null) throw new ViolinError('refused', 'it sent an invalid report', 'upgrade it')
        if (this.sightings.length >= maxSightings)
          throw new ViolinError('too-large', `the trace has over ${maxSightings} frames`, 'check for a loop')
        const sighting = { ...reported, host }
        this.sightings.push(sighting)
        this.#onSighting(sighting)
      })
      if (status === null) this.#giveUp(host, 'ended its watch early')
    } catch (error: unknown) {
      this.#giveUp(host, `failed: ${errorData(error).message}`)
    }
  }
}
