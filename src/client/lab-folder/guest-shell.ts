/** Runs scripts in a folder of a machine, also while the mirror has frozen that machine. */
import { PassThrough, Readable } from 'node:stream'
import type { Service } from '#api/contract.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { readStream } from '#process/read-stream.ts'
import { runSession } from '../streams/session.ts'
import type { Freezes, Place } from './freezes.ts'

/** Time for one transfer, and for a machine that sends or accepts nothing. */
export const maxFetchMs = 600_000
const maxSilenceMs = 60_000
/** Limit of a list of entries, bytes. */
const maxListBytes: number = 128 * 2 ** 20

const enter = `${busyboxFirst}; cd "$1" || exit; shift`

export interface ShellPlace extends Place {
  readonly violin: string
  readonly path: string
}

/** Its methods throw Error. */
export class GuestShell {
  readonly #service: Pick<Service, 'session'>
  readonly #freezes: Freezes
  readonly #place: ShellPlace

  constructor(service: Pick<Service, 'session'>, place: ShellPlace, freezes: Freezes) {
    this.#service = service
    this.#place = place
    this.#freezes = freezes
  }

  /** Returns the output of a script, and its status. */
  text(
    script: string,
    args: readonly string[] = [],
    input: Uint8Array | null = null
  ): Promise<[string, number]> {
    return this.run(script, args, readText, input)
  }

  /** Returns what `read` makes of the output of a script, and its status. */
  async run<T>(
    script: string,
    args: readonly string[],
    read: (output: AsyncIterable<Uint8Array>) => Promise<T>,
    data: Uint8Array | null
  ): Promise<[T, number]> {
    const { violin, entity, host, path } = this.#place
    const input = data && Readable.from(piecesOf(data))
    const output = new PassThrough()
    const ended = new AbortController()
    const timers = [maxSilenceMs, maxFetchMs].map((ms) => setTimeout(() => ended.abort(), ms))
    const argv = ['sh', '-c', `${enter}; ${script}`, 'sh', path, ...args]
    const freezeId = this.#freezes.idOf(entity)
    const request = { violin, entity, host, argv, ...(freezeId !== undefined && { freezeId }) }
    const streams = { input, output, signal: ended.signal, onTransfer: () => void timers[0]?.refresh() }
    const session = runSession(this.#service, request, streams)
    try {
      return await Promise.all([read(output), session.finally(() => output.end())])
    } finally {
      for (const timer of timers) clearTimeout(timer)
      ended.abort()
    }
  }
}

/** Each piece counts as progress, so a slow link causes no time-out. */
function* piecesOf(data: Uint8Array): Generator<Uint8Array> {
  const pieceBytes = 2 ** 18
  for (let at = 0; at < data.length; at += pieceBytes) yield data.subarray(at, at + pieceBytes)
}

async function readText(output: AsyncIterable<Uint8Array>): Promise<string> {
  const bytes = await readStream(output, maxListBytes, () => new Error('its list of files is too long'))
  return bytes.toString()
}
