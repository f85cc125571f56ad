/** Maintains the network coordinate of this host: measures round trips to random members, and asks for theirs. */
import * as z from 'zod'
import type { HostId } from '#core/base/ids.ts'
import {
  type Coordinate,
  dimensions,
  maxError,
  moveTowards,
  origin,
  placedAfter
} from '#core/layout/placement/coordinate.ts'
import type { Mesh } from '#mesh/contract.ts'
import { QuietRounds } from '#core/records/quiet.ts'
import { jsonProtocol } from '../local/wire.ts'

/** Intervals between measurements: short ones until the position is known. */
const firstEveryMs = 1_000
const everyMs = 15_000
const quietEveryMs = 30 * 60_000
const firstAttempts = 30
/** Number of round trips to a host of which the shortest counts, because a busy host answers late. */
const recentRoundTrips = 8
const answerTimeoutMs = 1_500
/** Longest accepted distance from the network's core in one dimension. */
const maxPositionMs = 10_000

const question = z.strictObject({})
const coordinate: z.ZodType<Coordinate> = z.strictObject({
  position: z.array(z.number().min(-maxPositionMs).max(maxPositionMs)).length(dimensions),
  heightMs: z.number().min(0).max(maxPositionMs),
  error: z.number().min(0).max(maxError),
  measurements: z.int().min(0).max(placedAfter)
})

const protocol = jsonProtocol('coordinate', question, coordinate)

export class Coordinates {
  readonly #mesh: Mesh
  /** The last round trips to each member in ms, the newest last. */
  readonly #roundTrips = new Map<HostId, readonly number[]>()
  readonly #isQuiet: () => boolean
  readonly #rounds = new QuietRounds(quietEveryMs)
  #own = origin
  #attempts = 0
  #timer: NodeJS.Timeout

  constructor(mesh: Mesh, isQuiet: () => boolean) {
    this.#isQuiet = isQuiet
    this.#mesh = mesh
    protocol.serve(mesh, () => Promise.resolve(this.#own))
    this.#timer = this.#schedule()
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  /** Returns the coordinate of a host; null: it does not answer. */
  async of(host: HostId): Promise<Coordinate | null> {
    if (host === this.#mesh.self) return this.#own
    return this.#request(host, AbortSignal.timeout(answerTimeoutMs)).catch(() => null)
  }

  #schedule(): NodeJS.Timeout {
    const delayMs = ++this.#attempts <= firstAttempts ? firstEveryMs : everyMs
    return setTimeout(() => void this.#measureNext(), delayMs).unref()
  }

  async #measureNext(): Promise<void> {
    const members = this.#mesh.members()
    for (const peer of this.#roundTrips.keys()) if (!members.includes(peer)) this.#roundTrips.delete(peer)
    const peer = members[Math.floor(Math.random() * members.length)]
    const isPlaced = this.#attempts > firstAttempts
    if (peer !== undefined && this.#rounds.take(isPlaced && this.#isQuiet(), performance.now()))
      // A host that was lost does not answer.
      await this.#measure(peer).catch(() => undefined)
    this.#timer = this.#schedule()
  }

  async #measure(peer: HostId): Promise<void> {
    const signal = AbortSignal.timeout(answerTimeoutMs)
    const other = await this.#request(peer, signal)
    const roundTripMs = await this.#mesh.ping(peer, signal)
    const recent = [...(this.#roundTrips.get(peer) ?? []), roundTripMs].slice(-recentRoundTrips)
    this.#roundTrips.set(peer, recent)
    this.#own = moveTowards(this.#own, other, Math.min(...recent), Math.random)
  }

  #request(peer: HostId, signal: AbortSignal): Promise<Coordinate> {
    return protocol.ask(this.#mesh, peer, {}, signal)
  }
}
