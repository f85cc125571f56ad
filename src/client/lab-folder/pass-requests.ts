/** Lets a command wait for a pass of the process that keeps a lab in sync, so that the folder behaves as a mounted one. */
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

/** Longest wait of a command: a large capture that grows makes every pass long. */
const maxWaitMs = 3_000
const startWithinMs = 1_000
const pollMs = 100

/** `dir`: the folder of the host. */
function addressOf(dir: string, violin: string): string {
  const { dev, ino } = statSync(dir, { throwIfNoEntry: false }) ?? {}
  return `\0violin-pass ${dev} ${ino} ${violin.slice(0, 40)}`
}

/** Resolves after a pass that began after this call, or at once if no process follows the VIOLIN. */
export function waitForPass(dir: string, violin: string): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(addressOf(dir, violin))
    const timer = setTimeout(() => socket.destroy(), maxWaitMs)
    socket.on('error', () => undefined).resume()
    socket.once('close', () => {
      clearTimeout(timer)
      resolve()
    })
  })
}

/**
 * Returns why the process that follows the VIOLIN cannot keep folders in sync; null: there is no such process. The process of a
 * command that has just ended gets time to start.
 */
export async function readTroubles(dir: string, violin: string): Promise<string[] | null> {
  for (const endMs = performance.now() + startWithinMs; performance.now() < endMs; await sleep(pollMs)) {
    const socket = connect(addressOf(dir, violin))
    if ((await once(socket, 'connect').catch(() => null)) === null) continue
    const signal = AbortSignal.timeout(startWithinMs)
    const [answer = ''] = await once(socket, 'data', { signal }).catch(() => [])
    socket.destroy()
    return String(answer)
      .split('\n')
      .filter((line) => line !== '')
  }
  return null
}

/** Each connection is a request, and its end is the answer. It first gets the troubles. */
export class PassRequests {
  /** Any user of this computer can read these lines. */
  troubles: readonly string[] = []
  readonly #address: string
  readonly #server = createServer((client) => {
    this.#waiting.push(client.on('error', () => undefined))
    client.write(`${this.troubles.join('\n')}\n`)
    this.#wake()
  }).on('error', () => undefined)
  readonly #waiting: Socket[] = []
  #wake = (): void => undefined

  constructor(dir: string, violin: string) {
    this.#address = addressOf(dir, violin)
  }

  /** Begins a pass. Disposing the result answers the requests that came before it. */
  begin(): Disposable {
    // The process of a lab that this one has replaced keeps the address for a moment.
    if (!this.#server.listening) this.#server.listen(this.#address)
    const clients = this.#waiting.splice(0)
    return {
      [Symbol.dispose]() {
        for (const client of clients) client.destroy()
      }
    }
  }

  /** Resolves after a time, or when a command waits. */
  async pause(timeMs: number): Promise<void> {
    if (this.#waiting.length > 0) return
    const { promise, resolve } = Promise.withResolvers<void>()
    using _timer = setTimeout(resolve, timeMs)
    this.#wake = resolve
    await promise
  }
}
