/** Keeps machines frozen, so that a pass sees one instant of their files (core/files/freeze-session.ts). */
import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { freezeLeaseMs, freezeProgram, whileFrozenProgram } from '#core/files/freeze-session.ts'
import { runSession } from '../streams/session.ts'

const parallelFreezes = 16
const renewEveryMs = freezeLeaseMs / 10
/** Time for a slice to end a machine whose stop a command has reported. */
const stopWithinMs = 5_000

/** A machine, and the id of the host that must run it. */
export interface Place {
  readonly entity: string
  readonly host: string
}

interface Freeze {
  readonly id: string
  readonly thaw: () => void
  /** Never rejects. */
  readonly ended: Promise<null>
}

export class Freezes {
  readonly #service: Pick<Service, 'session'>
  readonly #frozen = new Map<string, Freeze>()

  constructor(service: Pick<Service, 'session'>) {
    this.#service = service
  }

  /** Returns the machines that could not be frozen. Never rejects. */
  async freeze(violin: string, places: readonly Place[], program: string = freezeProgram): Promise<string[]> {
    const running = new Map(
      places.flatMap((place) => (this.#frozen.has(place.entity) ? [] : [[place.entity, place]]))
    )
    await inParallel([...running.values()], parallelFreezes, (place) =>
      this.#freezeOne(violin, place, program)
    )
    return [...running.keys()].filter((entity) => !this.#frozen.has(entity))
  }

  /** Returns a command that also runs in a frozen machine. It fails if the freeze has ended early. */
  commandFor(entity: string, argv: readonly string[]): readonly string[] {
    const freeze = this.#frozen.get(entity)
    return freeze === undefined ? argv : [whileFrozenProgram, freeze.id, ...argv]
  }

  thaw(except: readonly string[] = []): void {
    for (const [entity, freeze] of this.#frozen) {
      if (except.includes(entity)) continue
      freeze.thaw()
      this.#frozen.delete(entity)
    }
  }

  /** Waits a short time for the frozen machines to end, so that none writes again. */
  async untilStopped(): Promise<void> {
    const ends = Array.from(this.#frozen.values(), ({ ended }) => ended)
    await Promise.race([Promise.all(ends), sleep(stopWithinMs, null, { ref: false })])
  }

  [Symbol.dispose](): void {
    this.thaw()
  }

  async #freezeOne(violin: string, { entity, host }: Place, program: string): Promise<void> {
    const input = new PassThrough()
    const output = new PassThrough()
    const end = new AbortController()
    const thaw = (): void => end.abort()
    const renewal = setInterval(() => input.write('\n'), renewEveryMs)
    const finish = (): null => {
      clearInterval(renewal)
      return null
    }
    const request = { violin, entity, host, argv: [program] }
    const ended = runSession(this.#service, request, { input, output, signal: end.signal }).then(
      finish,
      finish
    )
    const printed = new Promise<string>((resolve) =>
      output.once('data', (id: Buffer) => resolve(id.toString()))
    )
    using _timer = setTimeout(thaw, freezeLeaseMs)
    const id = await Promise.race([printed, ended])
    if (id !== null) this.#frozen.set(entity, { id, thaw, ended })
  }
}
