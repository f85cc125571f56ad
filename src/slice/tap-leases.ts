/**
 * Watches the leases of doors that stay open without a daemon. A lease arrives as the read end of a pipe, which closes
 * with the door's firewall rules. So the slice closes the TAP even if the processes that guard the door were all killed.
 */
import { Socket } from 'node:net'

export class TapLeases {
  readonly #pipes = new Map<string, Socket>()
  readonly #onEnd: (entity: string) => void

  constructor(onEnd: (entity: string) => void) {
    this.#onEnd = onEnd
  }

  /** Watches the lease of an entity, and owns its descriptor. */
  add(entity: string, fd: number): void {
    this.delete(entity)
    const pipe = new Socket({ fd, readable: true, writable: false })
    this.#pipes.set(entity, pipe)
    pipe.on('error', () => undefined)
    pipe.once('close', () => {
      if (this.#pipes.get(entity) !== pipe) return
      this.#pipes.delete(entity)
      this.#onEnd(entity)
    })
    pipe.resume()
  }

  has(entity: string): boolean {
    return this.#pipes.has(entity)
  }

  /** Stops watching the lease of an entity, and returns whether it had one. */
  delete(entity: string): boolean {
    this.#pipes.get(entity)?.destroy()
    return this.#pipes.delete(entity)
  }
}
