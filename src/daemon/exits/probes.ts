/**
 * Tests exits on the path of the traffic. An exit resets the test's TCP connection after all of its filters, so its kernel
 * answers only while it forwards, with or without its daemon.
 */
import { randomInt } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import * as dns from 'dns-packet'
import * as z from 'zod'
import type { ViolinId } from '#core/base/ids.ts'
import { exitProtocol } from '#core/doors/exit-guard.ts'
import { type Exit, exitProbe, probeAddressOf } from '#core/networks/exits.ts'
import {
  canReplace,
  type ProbeHistory,
  type ProbeResult,
  probeTimeoutMs,
  withResult
} from '#core/networks/next-hop.ts'
import { bootClockMs } from '#syscalls/clock.ts'
import { exchange } from '../dns/forwarder.ts'
import { ip, ipJson } from '../doors/tools.ts'

/** Interval of the tests of an exit that is in use, or can take over. */
export const probeEveryMs = 1_000
/** A test that has no answer after the first time sends further probes at the second interval. */
const repeatAfterMs = 500
const repeatEveryMs = 250

/** This host in a private network. */
export interface Attachment {
  readonly violin: ViolinId
  readonly device: string
  /** Its IPv4 address. */
  readonly address: string
}

const routeRows = z.array(z.object({ dst: z.string(), gateway: z.string().optional() }))

/** Replaces the routes that lead the tests to the exits. They end with the interface. Throws ViolinError. */
export async function setProbeRoutes({ violin, device }: Attachment, exits: readonly Exit[]): Promise<void> {
  const rows = routeRows.parse(await ipJson('-4', 'route', 'show', 'dev', device, 'proto', `${exitProtocol}`))
  const present = rows.map(({ dst, gateway }) => `${dst} via ${gateway}`)
  const wanted = exits.map(({ host, ipv4 }) => `${probeAddressOf(violin, host)} via ${ipv4}`)
  const commands = [
    ...present.filter((route) => !wanted.includes(route)).map((route) => `route del ${route}`),
    ...wanted.filter((route) => !present.includes(route)).map((route) => `route replace ${route}`)
  ]
  if (commands.length > 0)
    await ip(commands.map((command) => `${command} dev ${device} proto ${exitProtocol}`))
}

/** Tests whether an exit forwards packets of this host. Needs the routes of {@link setProbeRoutes}. Never rejects. */
export function probe(
  { violin, address }: Attachment,
  { host }: Exit,
  repeats = false
): Promise<ProbeResult> {
  return sendProbes(address, probeAddressOf(violin, host), repeats, (code) => code === 'ECONNREFUSED')
}

/**
 * Opens a connection, and waits for an error code that `isAnswer` accepts. With `repeats`, it opens further ones while it
 * waits, because a lossy or full line can drop all retransmissions of one SYN. Never rejects.
 */
export async function sendProbes(
  source: string,
  destination: string,
  repeats: boolean,
  isAnswer: (code: string | undefined) => boolean
): Promise<ProbeResult> {
  const beganMs = bootClockMs()
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const sockets: Socket[] = []
  let repetition: NodeJS.Timeout | undefined
  const send = (): void => {
    const socket = connect({ host: destination, port: exitProbe.port, localAddress: source })
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (isAnswer(code)) resolve(true)
      else if (!repeats) resolve(false)
    })
    sockets.push(socket)
    if (repeats) repetition = setTimeout(send, sockets.length === 1 ? repeatAfterMs : repeatEveryMs)
  }
  send()
  // After a stall of this process, the answer must be read before the time-out counts.
  using _timer = setTimeout(() => setImmediate(resolve, false), probeTimeoutMs)
  const forwards = await promise
  clearTimeout(repetition)
  for (const socket of sockets) socket.destroy()
  return { forwards, beganMs, endedMs: bootClockMs(), probes: sockets.length }
}

/**
 * Returns whether the name server of an exit answers for its own domain. The choice among exits ignores this, because a
 * restart of an exit's daemon must end no connection. Never rejects.
 */
export async function probeNames({ violin }: Attachment, { host }: Exit, domain: string): Promise<boolean> {
  const query = dns.encode({
    type: 'query',
    id: randomInt(2 ** 16),
    questions: [{ type: 'SOA', name: domain }]
  })
  const ask = (): Promise<Buffer | null> =>
    exchange(query, 'udp', { address: probeAddressOf(violin, host), port: 53 })
  return ((await ask()) ?? (await ask())) !== null
}

type Test<Target extends unknown[]> = (
  history: ProbeHistory | null,
  ...target: Target
) => Promise<ProbeResult>

interface Watched {
  history: ProbeHistory | null
  timer?: NodeJS.Timeout
}

/** Tests exits or routers repeatedly, each on its own, so that a silent one delays no other. */
export class ProbeMonitor<Target extends unknown[]> {
  readonly #test: Test<Target>
  readonly #keyOf: (...target: Target) => string
  readonly #onChange: () => void
  readonly #watched = new Map<string, Watched>()

  /** Calls `onChange` after the first test of a target, when its result changes, and when it can replace another. */
  constructor(test: Test<Target>, keyOf: (...target: Target) => string, onChange: () => void) {
    this.#test = test
    this.#keyOf = keyOf
    this.#onChange = onChange
  }

  /** Replaces the targets that are tested. */
  watch(targets: readonly Target[]): void {
    const wanted = new Map(targets.map((target) => [this.#keyOf(...target), target]))
    for (const [key, { timer }] of this.#watched) {
      if (wanted.has(key)) continue
      clearTimeout(timer)
      this.#watched.delete(key)
    }
    for (const [key, target] of wanted) if (!this.#watched.has(key)) this.#start(key, target)
  }

  /** Returns null if the target has no result yet. */
  historyOf(...target: Target): ProbeHistory | null {
    return this.#watched.get(this.#keyOf(...target))?.history ?? null
  }

  #start(key: string, target: Target): void {
    const state: Watched = { history: null }
    this.#watched.set(key, state)
    const test = async (): Promise<void> => {
      const result = await this.#test(state.history, ...target)
      if (this.#watched.get(key) !== state) return
      state.timer = setTimeout(() => void test(), probeEveryMs)
      const isChanged = result.forwards !== state.history?.forwards
      const replacements = this.#countReplacements()
      state.history = withResult(state.history, result)
      if (isChanged || this.#countReplacements() > replacements) this.#onChange()
    }
    void test()
  }

  #countReplacements(): number {
    const histories = Array.from(this.#watched.values(), ({ history }) => history)
    return histories.flatMap((used) => histories.filter((spare) => canReplace(spare, used))).length
  }
}

export class ExitMonitor extends ProbeMonitor<[Attachment, Exit]> {
  constructor(onChange: () => void) {
    super((history, from, exit) => probe(from, exit, history?.forwards === true), keyOfExit, onChange)
  }
}

function keyOfExit({ violin, device, address }: Attachment, { host, ipv4 }: Exit): string {
  return [violin, device, address, host, ipv4].join(' ')
}
