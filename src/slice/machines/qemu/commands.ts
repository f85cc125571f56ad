/**
 * A client of QEMU's monitor (QMP) or of its guest agent. Both exchange one JSON object per line. The other side is
 * untrusted: lines are bounded, and callers check the form of results.
 */
import { randomInt } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { printable } from '#core/base/printable.ts'

/** Maximum length of a line. The longest regular one lists the character devices. */
const maxLineLength: number = 2 ** 20
/** Time for an answer. QEMU needs milliseconds, but an emulated guest on a busy host many seconds. */
const answerTimeoutMs = 90_000
const maxErrorLength = 200

export type Fields = Readonly<Record<string, unknown>>

/** Returns the fields of a value; none if it is no object. */
export function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

export class Commands {
  readonly #channel: Duplex
  /** The other side, for messages. */
  readonly #name: string
  readonly #waiting = new Map<unknown, (answer: Fields) => void>()
  readonly #listeners = new Set<(event: string, data: Fields) => void>()
  #partialLine = ''
  /** A guest that was saved may still answer a command of an earlier client. */
  #count = randomInt(2 ** 40)

  constructor(channel: Duplex, name: string) {
    this.#channel = channel
    this.#name = name
    channel.on('data', (chunk: Buffer) => this.#receive(chunk))
    channel.on('error', () => channel.destroy())
    channel.once('close', () => this.cancel('it has ended'))
  }

  /** Returns the result of a command. Throws ViolinError `refused`. */
  async run(command: string, parameters: object = {}): Promise<unknown> {
    const id = ++this.#count
    const { promise, resolve } = Promise.withResolvers<Fields>()
    const timer = setTimeout(() => resolve(failure(`no answer in ${answerTimeoutMs} ms`)), answerTimeoutMs)
    this.#waiting.set(id, resolve)
    if (this.#channel.destroyed) resolve(failure('it has ended'))
    else this.#channel.write(`${JSON.stringify({ execute: command, arguments: parameters, id })}\n`)
    const answer = await promise
    clearTimeout(timer)
    this.#waiting.delete(id)
    if ('return' in answer) return answer['return']
    const { desc } = fieldsOf(answer['error'])
    const reason = printable(typeof desc === 'string' ? desc : 'no reason', maxErrorLength)
    throw new ViolinError('refused', `${this.#name} failed to run ${command}: ${reason}`, 'try again')
  }

  /** Calls back for each event. Returns the function that ends this. */
  onEvent(listener: (event: string, data: Fields) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Rejects the commands that wait for an answer. */
  cancel(reason: string): void {
    for (const resolve of this.#waiting.values()) resolve(failure(reason))
  }

  #receive(chunk: Buffer): void {
    const lines = (this.#partialLine + chunk.toString('latin1')).split('\n')
    this.#partialLine = (lines.pop() ?? '').slice(0, maxLineLength)
    for (const message of lines.map(readMessage)) {
      const { event, data, id } = message
      if (typeof event !== 'string') this.#waiting.get(id)?.(message)
      else for (const listener of this.#listeners) listener(event, fieldsOf(data))
    }
  }
}

function failure(desc: string): Fields {
  return { error: { desc } }
}

/** A guest that reboots can leave a part of a line. */
function readMessage(line: string): Fields {
  return fieldsOf(parseJson(line) ?? {})
}
