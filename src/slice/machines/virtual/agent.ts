/**
 * The slice's end of a machine's control port, with the agent in the guest (src/guest/agent) at the other end. Each
 * message is a line of words. Input from a guest is untrusted: it is bounded and affects only this machine.
 *
 *     to the guest    exec ID IN OUT ERR │ terminal ID PORT │ signal ID HUP │ change BYTES │ readers 0|1 │ start │
 *                     halt (after `change` follow the bytes of a script; an empty line answers `halting`)
 *     from the guest  up │ waiting │ ready WARNINGS │ failed REASON │ started ID │ exit ID STATUS │
 *                     taken STATUS REASON │ down NICS │ readers 0|1 │ program REPORT │ full 0|1 │
 *                     failing │ halting │ output SOURCE BYTES (then follow these bytes)
 */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { type OutputSource, outputSources } from '#core/run/machine-output.ts'
import { readerCheckMs } from '#core/run/offload.ts'
import { parseProgramReport, type ProgramReport, type StartCheck } from '#core/status/program.ts'
import { warningsFrom } from '../contract.ts'

export interface AgentEvents {
  /** The network is set up and sessions are possible; the entity's scripts run next. */
  up(): void
  /** Follows `up` if the machine has `beforePrograms`. The scripts run after the call of `startPrograms`. */
  waiting?(startPrograms: () => void): void
  /** The entity's scripts have ended; `warnings` are the lines that its start script printed. */
  ready(warnings: readonly string[]): void
  failed(reason: string): void
  /** The process of a session has opened its ports. */
  started(session: string): void
  exit(session: string, status: number): void
  /** These vNICs on cables are down, and all others up. */
  down?(nics: readonly string[]): void
  rawReader?(isPresent: boolean): void
  program?(report: ProgramReport): void
  /** The scripts wait until the call of `resume`. */
  check?(check: StartCheck, resume: () => void): void
  output?(source: OutputSource, bytes: Uint8Array): void
  diskFull?(isFull: boolean): void
  /** The control port was closed, or the guest violated the protocol. */
  disconnected(reason: string): void
}

/** Maximum length of a line from the guest, in bytes. */
const maxLineBytes = 4_096
/** Maximum length of a reason from a guest, in characters; longer ones are truncated. */
const maxReasonLength = 1_000
/** Maximum number of lines that wait during an upload: more than two for each possible session. */
const maxQueuedLines = 64
/** Time for a change script. It usually takes a second, but much longer on a busy host. */
const changeTimeoutMs = 60_000

interface OutputPiece {
  readonly source: OutputSource
  missingBytes: number
}

export class Agent {
  readonly #port: Duplex
  readonly #events: AgentEvents
  #partialLine = ''
  /** The piece of output that is arriving; null: lines are. */
  #piece: OutputPiece | null = null
  #hasFailed = false
  #awaitsReaders = false
  #askedAtMs = -Infinity
  #pauseTimer: NodeJS.Timeout | undefined
  /** Lines to send after the current upload; null: no upload is running. */
  #queued: string[] | null = null
  #resolveReply: ((answer: { readonly status: number; readonly reason: string }) => void) | null = null

  constructor(port: Duplex, events: AgentEvents) {
    this.#port = port
    this.#events = events
    port.on('data', (chunk: Buffer) => this.#receive(chunk))
    port.once('end', () => this.#fail('its control port was closed'))
    port.once('error', (error) => this.#fail(`its control port failed: ${error.message}`))
    port.once('close', () => this.#fail('its control port was closed'))
  }

  exec(session: string, ports: readonly [number, number, number]): void {
    this.#send(`exec ${session} ${ports.join(' ')}\n`)
  }

  terminal(session: string, port: number): void {
    this.#send(`terminal ${session} ${port}\n`)
  }

  signal(session: string, signal: 'HUP' | 'KILL'): void {
    this.#send(`signal ${session} ${signal}\n`)
  }

  /**
   * Asks whether a program reads raw frames; an agent in a checkpoint of release 0.3.0 ignores that. The guest merges frames only while
   * the questions continue, because a reader that starts during a pause would get its first frames before the next one.
   */
  checkRawReader(): void {
    if (this.#awaitsReaders) return
    const pauseMs = 1.5 * readerCheckMs
    const isBusy = performance.now() - this.#askedAtMs < pauseMs
    this.#askedAtMs = performance.now()
    this.#awaitsReaders = true
    this.#send(`readers ${Number(isBusy)}\n`)
    clearTimeout(this.#pauseTimer)
    if (isBusy) this.#pauseTimer = setTimeout(() => this.#send('readers 0\n'), pauseMs).unref()
  }

  halt(): void {
    this.#send('halt\n')
  }

  /** Forgets the exchange with a guest that has rebooted, and rejects its upload. */
  reset(reason: string): void {
    this.#partialLine = ''
    this.#piece = null
    this.#awaitsReaders = false
    this.#hasFailed = !this.#port.readable
    this.#queued?.splice(0)
    this.#resolveReply?.({ status: 1, reason })
  }

  /** Runs a script (`sh -e`). Only one upload may run at a time. Throws ViolinError `timeout` or `refused`. */
  async change(script: string): Promise<void> {
    if (this.#resolveReply !== null) throw new Error('another upload is running')
    const { promise, resolve } = Promise.withResolvers<{ status: number; reason: string } | null>()
    const timer = setTimeout(() => resolve(null), changeTimeoutMs)
    this.#send(`change ${Buffer.byteLength(script)}\n`)
    this.#send(script)
    this.#queued = []
    this.#resolveReply = resolve
    const answer = await promise
    clearTimeout(timer)
    this.#resolveReply = null
    const queued = this.#queued
    this.#queued = null
    for (const line of queued) this.#send(line)
    if (answer === null)
      throw new ViolinError(
        'timeout',
        `the guest did not apply the change in ${changeTimeoutMs} ms`,
        'restart it'
      )
    const { status, reason } = answer
    if (status === 0) return
    const details = reason === '' ? '' : `: ${reason}`
    throw new ViolinError(
      'refused',
      `the guest did not apply the change (status ${status})${details}`,
      'restart it'
    )
  }

  #send(text: string): void {
    if (this.#hasFailed) return
    if (this.#queued === null) this.#port.write(text)
    else if (this.#queued.length < maxQueuedLines) this.#queued.push(text)
    else this.#fail('the guest does not answer')
  }

  #receive(chunk: Buffer): void {
    let rest = chunk
    while (rest.length > 0 && !this.#hasFailed) {
      const piece = this.#piece
      rest = rest.subarray(piece === null ? this.#readLine(rest) : this.#readPiece(piece, rest))
    }
  }

  /** Reads up to the end of a line, and returns the number of these bytes. */
  #readLine(bytes: Buffer): number {
    const end = bytes.indexOf('\n')
    const line = this.#partialLine + bytes.toString('latin1', 0, end === -1 ? bytes.length : end)
    this.#partialLine = end === -1 ? line : ''
    if (end !== -1) this.#handleLine(line)
    else if (line.length > maxLineBytes)
      this.#fail(`the guest sent a line of more than ${maxLineBytes} bytes`)
    return end === -1 ? bytes.length : end + 1
  }

  /** Reads up to the end of a piece of output, and returns the number of these bytes. */
  #readPiece(piece: OutputPiece, bytes: Buffer): number {
    const part = bytes.subarray(0, piece.missingBytes)
    piece.missingBytes -= part.length
    if (piece.missingBytes === 0) this.#piece = null
    this.#events.output?.(piece.source, part)
    return part.length
  }

  #handleLine(line: string): void {
    const [verb, first = '', second = ''] = line.split(' ', 3)
    switch (verb) {
      case 'up':
        return this.#events.up()
      case 'waiting':
        return this.#events.waiting?.(() => this.#send('start\n'))
      case 'ready':
        return this.#events.ready(warningsFrom(line.slice('ready '.length), '\t'))
      case 'failed':
        return this.#events.failed(printable(line.slice('failed '.length)))
      case 'started':
        return this.#events.started(first)
      case 'exit':
        return this.#events.exit(first, statusOf(second))
      case 'down':
        return this.#events.down?.(line.split(' ').slice(1))
      case 'readers':
        this.#awaitsReaders = false
        return this.#events.rawReader?.(first === '1')
      case 'program': {
        const report = parseProgramReport(line.slice('program '.length))
        return report === null ? undefined : this.#events.program?.(report)
      }
      case 'check':
        return this.#events.check?.(first === 'health' ? 'health' : 'stability', () =>
          this.#send('checked\n')
        )
      case 'output':
        return this.#beginPiece(first, second)
      case 'halting':
        return this.#send('\n')
      case 'full':
        return this.#events.diskFull?.(first === '1')
      case 'taken':
        return this.#resolveReply?.({
          status: statusOf(first),
          reason: printable(line.slice(`taken ${first} `.length))
        })
      case undefined:
      default:
        return this.#fail(`the guest sent an unknown message: "${printable(line).slice(0, 40)}"`)
    }
  }

  #beginPiece(name: string, size: string): void {
    const source = outputSources.find((one) => one === name)
    if (source === undefined || !/^[1-9]\d{0,5}$/.test(size)) this.#fail('the guest sent invalid output')
    else this.#piece = { source, missingBytes: Number(size) }
  }

  #fail(reason: string): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    this.#resolveReply?.({ status: 1, reason })
    this.#events.disconnected(reason)
  }
}

function statusOf(word: string): number {
  const status = Number(word)
  return Number.isInteger(status) && status >= 0 && status <= 255 ? status : 255
}

function printable(text: string): string {
  const plain = text
    .replaceAll(/[^\x20-\x7e]/g, '?')
    .replaceAll('|', ' | ')
    .replaceAll(/( \| )+$/g, '')
  return plain.slice(0, maxReasonLength)
}
