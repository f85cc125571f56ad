/** Keeps machines frozen, so that a pass sees one instant of their files. */
import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { reasonOf } from '#core/base/errors.ts'
import { freezeLeaseMs, type FreezeRequest } from '#core/base/session.ts'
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
  /** Resolves with the reason, and never rejects. */
  readonly ended: Promise<string>
}

export class Freezes {
  readonly #service: Pick<Service, 'session'>
  readonly #frozen = new Map<string, Freeze>()

  constructor(service: Pick<Service, 'session'>) {
    this.#service = service
  }

  /** Returns the reason for each machine that could not be frozen. Never rejects. */
  async freeze(
    violin: string,
    places: readonly Place[],
    freeze: FreezeRequest['freeze'] = 'programs'
  ): Promise<Map<string, string>> {
    const running = new Map(
      places.flatMap(({ entity, host }) => (this.#frozen.has(entity) ? [] : [[entity, host]]))
    )
    const failures = new Map<string, string>()
    await inParallel([...running], parallelFreezes, async ([entity, host]) => {
      const reason = await this.#freezeOne({ violin, entity, host, freeze })
      if (reason !== null) failures.set(entity, reason)
    })
    return failures
  }

  /** Returns the id with which a program runs in a frozen machine; undefined: it is not frozen. */
  idOf(entity: string): string | undefined {
    return this.#frozen.get(entity)?.id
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

  /** Returns why it has failed; null: the machine is frozen. */
  async #freezeOne(request: FreezeRequest): Promise<string | null> {
    const input = new PassThrough()
    const output = new PassThrough()
    const end = new AbortController()
    const thaw = (): void => end.abort()
    const renewal = setInterval(() => input.write('\n'), renewEveryMs)
    const ended = runSession(this.#service, request, { input, output, signal: end.signal })
      .then(() => 'the freeze has ended', reasonOf)
      .finally(() => clearInterval(renewal))
    const printed = new Promise<Buffer>((resolve) => output.once('data', resolve))
    using _timer = setTimeout(thaw, freezeLeaseMs)
    const idOrReason = await Promise.race([printed, ended])
    if (typeof idOrReason === 'string') return idOrReason
    this.#frozen.set(request.entity, { id: idOrReason.toString(), thaw, ended })
    return null
  }
}
