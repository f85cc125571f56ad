/**
 * Serves the sessions in one virtual machine. Each session uses ports of the virtio console: three for the standard
 * streams, or one for a terminal. Ports are reused, because each costs the guest 1 MB.
 */
import { type Duplex, finished, type Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { asError, ViolinError } from '#core/base/errors.ts'
import {
  encodeSessionFrame,
  maxSessionPayload,
  SessionDecoder,
  sessionFrameType,
  type SessionFrame,
  type SessionCommand
} from '#core/base/session.ts'
import { quote } from '#core/base/shell.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { Agent } from './agent.ts'
import { encodeSize, encodeTelnet, TelnetDecoder } from './telnet.ts'

/** Maximum number of simultaneous sessions. With three ports each, they take 24 MB of the guest's memory. */
export const maxSessions = 8
/**
 * Number of slots, each with the ports for one session. There are more slots than sessions, because the guest closes
 * the ports of a session a moment after its end. UML limits a device to 64 rings, which is 31 ports.
 */
const maxSlots = 10
/** Time for a slot to become free. In QEMU, the ports of a session can close some milliseconds after its end. */
const slotWaitMs = 1_000
const slotCheckMs = 10
const portsPerSession = 3
/** Ports of a machine's console: one for the agent, and those of the sessions. */
export const consolePorts: number = 1 + maxSlots * portsPerSession
export const feedPort = 1
/** Maximum length of a quoted command. The guest's shell takes 40 µs to read each byte. */
const maxWordsBytes = 65_536
/** Time for a guest to start a program: tens of milliseconds, more on a busy host. */
const startTimeoutMs = 20_000
/** Time between SIGHUP and SIGKILL for a program whose caller has disconnected. */
const killAfterMs = 2_000
/**
 * After a program has ended, its output counts as complete after this time without data, if the guest does not
 * end it. The exit status arrives on another port than the output. So on a busy host, output may arrive up to this time after
 * the exit status.
 */
const drainMs = 2_000
/** Time for the exit status to arrive after all outputs have ended. */
const statusTimeoutMs = 2_000

/** telnetd sends "\\r\\r\\n" before the program's output. */
const telnetdPrefixLength = 3

/** Opens a port of the virtio console. */
export type OpenPort = (port: number) => Duplex & { readonly ready: Promise<void> }

/** The agent's methods for sessions. */
export type SessionAgent = Pick<Agent, 'exec' | 'terminal' | 'signal'>

interface Session {
  readonly id: string
  readonly started: () => void
  /** Resolves when its program has started, or never will. */
  readonly start: Promise<void>
  readonly exit: (status: number) => void
  readonly fail: (error: unknown) => void
}

/** The sessions that are in the memory of a saved guest. */
export interface SavedSessions {
  readonly count: number
  readonly running: readonly string[]
  readonly slots: readonly number[]
}

export class Sessions {
  readonly #agent: SessionAgent
  readonly #openPort: OpenPort
  readonly #slowness: number
  readonly #sessions = new Map<string, Session>()
  /** Slots of which the guest may still have a port open. */
  readonly #usedSlots = new Set<number>()
  /** Number of sessions with a connected caller. */
  #activeCallers = 0
  #count = 0
  /** Sessions of a saved guest whose programs may still run. */
  #adopted: readonly string[] = []
  /** Increases when the guest is paused and when it continues, so it is odd during a pause. */
  #pauseSteps = 0

  /** `slowness` multiplies the time-outs, for a guest that is emulated. */
  constructor(agent: SessionAgent, openPort: OpenPort, slowness = 1) {
    this.#slowness = slowness
    this.#agent = agent
    this.#openPort = openPort
  }

  /** Serves a session; the stream ends with `exit`, or with `failed`. Never throws. */
  serve(request: SessionCommand, stream: Duplex): void {
    stream.on('error', () => stream.destroy())
    if (this.#lacksOnlySlot()) void this.#startAfterWait(request, stream)
    else this.#start(request, stream)
  }

  #lacksOnlySlot(): boolean {
    return this.#activeCallers < maxSessions && this.#usedSlots.size >= maxSlots
  }

  async #startAfterWait(request: SessionCommand, stream: Duplex): Promise<void> {
    stream.pause()
    for (let waitedMs = 0; waitedMs < slotWaitMs && this.#lacksOnlySlot(); waitedMs += slotCheckMs)
      await sleep(slotCheckMs)
    if (stream.destroyed) return
    this.#start(request, stream)
    stream.resume()
  }

  #start(request: SessionCommand, stream: Duplex): void {
    try {
      const isShell = request.terminal === undefined && request.argv.length === 0
      const words = quoteWords(isShell ? ['/bin/sh', '-l'] : request.argv)
      const slot = this.#findSlot()
      const all = portsOf(slot)
      const [first] = all
      const id = `s${++this.#count}`
      const streams = this.#occupy(slot, request.terminal === undefined ? all : [first])
      if (request.terminal === undefined) this.#serveWithPipes(id, streams, stream)
      else this.#serveWithTerminal(id, request.terminal, streams[0] as Duplex, stream)
      streams[0]?.write(`${words}\n`)
      // The guest can open a port only after it has created the device.
      void Promise.all(streams.map((port) => port.ready)).then(() => {
        if (request.terminal === undefined) this.#agent.exec(id, all)
        else this.#agent.terminal(id, first)
      })
    } catch (error: unknown) {
      failSession(stream, error)
    }
  }

  /** Sends a line break and a copy to the first port, from which a booting guest reads it. Precedes all sessions. */
  feed(copy: Readable): void {
    const port = this.#occupy(0, [feedPort])[0] as Duplex
    port
      .on('error', () => port.destroy())
      .resume()
      .write('\n')
    whenEnded(port, () => port.end())
    // After an error, the guest reports an incomplete copy. Otherwise it closes the port first.
    finished(copy, (error) => error && port.end())
    copy.pipe(port, { end: false })
  }

  async allStarted(): Promise<void> {
    await Promise.all(Array.from(this.#sessions.values(), ({ start }) => start))
  }

  started(id: string): void {
    this.#sessions.get(id)?.started()
  }

  exited(id: string, status: number): void {
    this.#sessions.get(id)?.exit(status)
  }

  failed(id: string, error: unknown): void {
    this.#sessions.get(id)?.fail(error)
  }

  /** Ends all sessions, because the machine has ended. */
  end(reason: string): void {
    for (const session of this.#sessions.values())
      session.fail(new ViolinError('not-running-here', reason, 'check its state: violin show NAME'))
  }

  /** Suspends the time-outs that wait for the guest. */
  setPaused(isPaused: boolean): void {
    if (isPaused !== (this.#pauseSteps % 2 === 1)) this.#pauseSteps++
  }

  saved(): SavedSessions {
    return {
      count: this.#count,
      running: [...this.#sessions.keys(), ...this.#adopted],
      slots: [...this.#usedSlots]
    }
  }

  /**
   * Takes over the sessions of a saved guest, before it continues. Their output is discarded. Their input stays open, so
   * that no program takes a part of it for the whole. Returns the function to call when the guest has continued: that ends
   * the programs, which have no callers, and resolves with the ports that may still be open. Throws SyscallError.
   */
  async adopt({ count, running, slots }: SavedSessions): Promise<() => Promise<number[]>> {
    this.#count = count
    this.#adopted = running
    const streams = slots.flatMap((slot) => this.#occupy(slot, portsOf(slot)))
    for (const port of streams) {
      port.on('error', () => port.destroy()).resume()
      whenEnded(port, () => port.end())
    }
    await Promise.all(streams.map((port) => port.ready))
    return async () => {
      for (const id of running) this.#agent.signal(id, 'HUP')
      if (running.length > 0) await sleep(killAfterMs * this.#slowness, undefined, { ref: false })
      for (const id of running) this.#agent.signal(id, 'KILL')
      this.#adopted = []
      return slots.flatMap(portsOf)
    }
  }

  /** Opens ports of a slot, which is used until they are closed. */
  #occupy(slot: number, ports: readonly number[]): ReturnType<OpenPort>[] {
    this.#usedSlots.add(slot)
    const streams = ports.map((port) => this.#openPort(port))
    void Promise.all(streams.map(closed)).then(() => this.#usedSlots.delete(slot))
    return streams
  }

  /** Returns a function that returns whether the guest was paused at any time since its last call. */
  #pauseWatcher(): () => boolean {
    let seen = this.#pauseSteps
    return () => {
      const wasPaused = seen !== this.#pauseSteps || seen % 2 === 1
      seen = this.#pauseSteps
      return wasPaused
    }
  }

  /** Calls back when the guest has had this time without a pause. */
  #afterGuestTime(timeMs: number, then: () => void): NodeJS.Timeout {
    const wasPaused = this.#pauseWatcher()
    const timer = setTimeout(() => (wasPaused() ? timer.refresh() : then()), timeMs * this.#slowness)
    return timer
  }

  #findSlot(): number {
    if (this.#activeCallers >= maxSessions)
      throw new ViolinError('refused', `the machine already has ${maxSessions} sessions`, 'end one of them')
    for (let slot = 0; slot < maxSlots; slot++) if (!this.#usedSlots.has(slot)) return slot
    throw new ViolinError(
      'refused',
      'the machine has not closed the ports of its earlier sessions',
      'try again, or restart the machine'
    )
  }

  #serveWithPipes(id: string, ports: readonly Duplex[], stream: Duplex): void {
    const [stdin, stdout, stderr] = ports as [Duplex, Duplex, Duplex]
    // Discard anything that the guest writes to this port.
    stdin.resume()
    const outputs = [
      new Output(stdout, stream, (bytes) => ({ type: sessionFrameType.stdout, bytes })),
      new Output(stderr, stream, (bytes) => ({ type: sessionFrameType.stderr, bytes }))
    ]
    const start = this.#register(id, ports, outputs, stream)
    readFrames(stream, stdin, ({ type, payload }) => {
      if (type === sessionFrameType.stdin) return stdin.write(Buffer.from(payload))
      // Before the start, the guest cannot distinguish an ended input from a port that is not open yet.
      if (type === sessionFrameType.stdinEnd) void start.then(() => stdin.end())
      return true
    })
  }

  #serveWithTerminal(
    id: string,
    size: { rows: number; columns: number },
    port: Duplex,
    stream: Duplex
  ): void {
    const decoder = new TelnetDecoder()
    let greeting = telnetdPrefixLength
    const output: Output = new Output(port, stream, (chunk) => {
      const bytes = decoder.push(chunk)
      if (decoder.hasEnded) output.complete()
      const skip = Math.min(greeting, bytes.length)
      greeting -= skip
      return { type: sessionFrameType.stdout, bytes: bytes.subarray(skip) }
    })
    void this.#register(id, [port], [output], stream)
    // Send the size and all input only after telnetd has started: before that, a shell reads the port and would consume
    // them.
    let ready = false
    const queuedInput: Uint8Array[] = [encodeSize(size.rows, size.columns)]
    port.once('data', () => {
      ready = true
      for (const bytes of queuedInput.splice(0)) port.write(bytes)
      stream.resume()
    })
    const send = (bytes: Uint8Array): boolean => {
      if (ready) return port.write(bytes)
      queuedInput.push(bytes)
      return queuedInput.length < 64
    }
    readFrames(stream, port, ({ type, payload }) => {
      if (type === sessionFrameType.stdin) return send(encodeTelnet(payload))
      // Ctrl-D ends a terminal's input.
      if (type === sessionFrameType.stdinEnd) return send(Uint8Array.of(4))
      if (type !== sessionFrameType.resize || payload.length < 4) return true
      const view = Buffer.from(payload)
      return send(encodeSize(view.readUInt16BE(0), view.readUInt16BE(2)))
    })
  }

  /**
   * Registers a session. Handles its end, which may be caused by the program, the caller, a time-out or an error. Returns
   * {@link Session.start}.
   */
  #register(id: string, ports: readonly Duplex[], outputs: readonly Output[], stream: Duplex): Promise<void> {
    let hasEnded = false
    let hasCaller = true
    this.#activeCallers++
    const releaseCaller = (): void => {
      if (hasCaller) this.#activeCallers--
      hasCaller = false
    }
    let killTimer: NodeJS.Timeout | undefined
    let statusTimer: NodeJS.Timeout | undefined
    const { promise: start, resolve: started } = Promise.withResolvers<void>()
    void start.then(() => clearTimeout(startTimer))
    const finish = (): void => {
      hasEnded = true
      releaseCaller()
      this.#sessions.delete(id)
      started()
      clearTimeout(killTimer)
      clearTimeout(statusTimer)
      // Background programs may keep writing to a terminal.
      for (const output of outputs) output.discard()
      ports[0]?.end()
      for (const port of ports) whenEnded(port, () => port.end())
    }
    const fail = (error: unknown): void => {
      if (hasEnded) return
      finish()
      failSession(stream, error)
    }
    const startTimer = this.#afterGuestTime(startTimeoutMs, () => {
      this.#agent.signal(id, 'KILL')
      fail(
        new ViolinError(
          'timeout',
          `the machine did not start the program in ${startTimeoutMs * this.#slowness} ms`,
          'try again, or restart the machine'
        )
      )
    })
    const exit = (status: number): void => {
      started()
      void Promise.all(
        outputs.map((output) => output.drained(drainMs * this.#slowness, this.#pauseWatcher()))
      ).then(() => {
        if (hasEnded) return
        finish()
        return endSession(stream, status)
      })
    }
    // If the session's leader is killed, its ports close without an exit status.
    void Promise.all(outputs.map((output) => output.ended)).then(() => {
      if (hasEnded) return
      statusTimer = this.#afterGuestTime(statusTimeoutMs, () =>
        fail(new ViolinError('internal', 'the session was killed', 'try again'))
      )
    })
    for (const port of ports) port.on('error', fail)
    this.#sessions.set(id, { id, exit, fail, start, started })
    // End the program when its caller disconnects.
    const handleDisconnect = (): void => {
      if (hasEnded || !hasCaller) return
      releaseCaller()
      for (const output of outputs) output.discard()
      this.#agent.signal(id, 'HUP')
      killTimer = setTimeout(() => this.#agent.signal(id, 'KILL'), killAfterMs)
    }
    stream.once('end', handleDisconnect)
    stream.once('close', handleDisconnect)
    return start
  }
}

function portsOf(slot: number): readonly [number, number, number] {
  const first = 1 + slot * portsPerSession
  return [first, first + 1, first + 2]
}

/** Forwards one port's output as session frames, with back-pressure. */
class Output {
  readonly #port: Readable
  /** Resolves when the guest closes the port. */
  readonly ended: Promise<void>
  readonly #completion = Promise.withResolvers<void>()
  #isDiscarding = false
  #lastDataAt = 0

  constructor(port: Duplex, stream: Duplex, frame: (chunk: Buffer) => { type: number; bytes: Uint8Array }) {
    this.#port = port
    this.ended = new Promise((resolve) => whenEnded(port, resolve))
    port.on('data', (chunk: Buffer) => {
      this.#lastDataAt = performance.now()
      if (this.#isDiscarding || stream.destroyed || stream.writableEnded) return
      const { type, bytes } = frame(chunk)
      let room = true
      for (let at = 0; at < bytes.length; at += maxSessionPayload)
        room = stream.write(encodeSessionFrame(type, bytes.subarray(at, at + maxSessionPayload)))
      if (!room) port.pause()
    })
    stream.on('drain', () => port.resume())
  }

  /** Notes that all output of the program has arrived, although the port stays open. */
  complete(): void {
    this.#completion.resolve()
  }

  /** Discards all further output. */
  discard(): void {
    this.#isDiscarding = true
    this.#port.resume()
  }

  /** Resolves when the output is complete, or after `quietMs` without output while the caller accepts more. */
  async drained(quietMs: number, wasPaused: () => boolean): Promise<void> {
    this.#lastDataAt = performance.now()
    const timer = setInterval(() => {
      if (wasPaused() || this.#port.isPaused()) this.#lastDataAt = performance.now()
      else if (performance.now() - this.#lastDataAt > quietMs) this.complete()
    }, quietMs / 4)
    await Promise.race([this.ended, this.#completion.promise])
    clearInterval(timer)
  }
}

/** Passes the caller's frames to `handleFrame`, which returns whether it accepts more. */
export function readFrames(
  stream: Duplex,
  target: Duplex,
  handleFrame: (frame: SessionFrame) => boolean
): void {
  const decoder = new SessionDecoder()
  const resume = (): void => void stream.resume()
  target.on('drain', resume).once('close', resume)
  stream.once('close', () => target.off('drain', resume).off('close', resume))
  stream.on('data', (chunk: Uint8Array) => {
    try {
      let hasRoom = true
      for (const frame of decoder.push(chunk))
        if (!target.writableEnded && !target.destroyed) hasRoom = handleFrame(frame)
      if (!hasRoom) stream.pause()
    } catch (error: unknown) {
      stream.destroy(asError(error))
    }
  })
}

/** Calls back when the guest closes its side, at once if it already has. */
function whenEnded(port: Duplex, then: () => void): void {
  if (port.readableEnded || port.destroyed) return then()
  port.once('end', then)
  port.once('close', then)
}

/** Resolves when both sides are closed. */
function closed(port: Duplex): Promise<void> {
  return new Promise((resolve) => port.once('close', resolve))
}

function endSession(stream: Duplex, status: number): void {
  const payload = Buffer.alloc(4)
  payload.writeInt32BE(status)
  if (!stream.destroyed) stream.end(encodeSessionFrame(sessionFrameType.exit, payload))
}

/** Quotes a program and its arguments as one line for the guest's shell. */
function quoteWords(argv: readonly string[]): string {
  if (argv.some((word) => word.includes('\0')))
    throw new ViolinError('usage', 'an argument contains a zero byte', 'pass it on standard input')
  const words = argv.map((word) => quote(word).replaceAll('\n', () => `'"$newline"'`)).join(' ')
  if (Buffer.byteLength(words) > maxWordsBytes)
    throw new ViolinError(
      'too-large',
      `a command of more than ${maxWordsBytes} bytes`,
      'pass a script on standard input'
    )
  return words
}
