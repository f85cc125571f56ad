import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import type { LabHost } from '#test-mesh/host.ts'

/** Later frames count as lost; long enough for a busy machine. */
const arrivalMs = 30_000

/** Receives all frames on a packet socket of an entity, in hexadecimal. */
export class Listening implements AsyncDisposable {
  readonly #child: ChildProcess
  #received = ''
  #more: (() => void) | null = null

  constructor(home: LabHost, target: string) {
    const socat = ['socat', '-u', '-d', '-d', '-x', '-b', '20000', 'INTERFACE:eth0', 'OPEN:/dev/null']
    this.#child = home.spawn(home.violinArgv('exec', target, '--', ...socat))
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#received += chunk.toString()
      this.#more?.()
    })
  }

  /** Resolves when the frame was received. */
  async hears(what: string, isHeard: (text: string) => boolean): Promise<void> {
    const end = AbortSignal.timeout(arrivalMs)
    while (!isHeard(this.#received)) {
      assert.ok(!end.aborted, `${what} did not arrive`)
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#more = resolve
      end.addEventListener('abort', () => resolve(), { once: true })
      await promise
    }
  }

  ready(): Promise<void> {
    return this.hears('its first word', (text) => text.includes('starting data transfer loop'))
  }

  /** Each line of hexadecimal starts with a space. */
  frame(what: string, bytes: Buffer): Promise<void> {
    return this.hears(what, (text) => text.replaceAll(/\s/g, '').includes(bytes.toString('hex')))
  }

  has(bytes: Buffer): boolean {
    return this.#received.replaceAll(/\s/g, '').includes(bytes.toString('hex'))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null) return
    this.#child.kill('SIGTERM')
    await new Promise((resolve) => this.#child.once('close', resolve))
  }
}
