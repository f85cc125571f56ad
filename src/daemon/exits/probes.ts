/**
 * Tests exits on the path of the traffic. An exit resets the test's TCP connection after all of its filters, so its kernel
 * answers only while it forwards, with or without its daemon.
 */
import { randomInt } from 'node:crypto'
import { connect } from 'node:net'
import * as dns from 'dns-packet'
import * as z from 'zod'
import type { ViolinId } from '#core/base/ids.ts'
import { exitProtocol } from '#core/doors/exit-guard.ts'
import { type Exit, exitProbe, probeAddressOf } from '#core/networks/exits.ts'
import { exchange } from '../dns/forwarder.ts'
import { ip, ipJson } from '../doors/tools.ts'

/** Interval of the tests of an exit that is in use, or can take over. */
export const probeEveryMs = 1_000
/** Time without an answer after which an exit has failed. The kernel repeats the SYN meanwhile. */
export const probeTimeoutMs = 3_500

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

/** Returns whether an exit forwards packets of this host. Needs the routes of {@link setProbeRoutes}. Never rejects. */
export async function probe({ violin, address }: Attachment, { host }: Exit): Promise<boolean> {
  return (await sendProbe(address, probeAddressOf(violin, host))) === 'ECONNREFUSED'
}

/** Returns the error code with which the connection of a test ends; null: it timed out. Never rejects. */
export async function sendProbe(
  source: string,
  destination: string,
  timeoutMs: number = probeTimeoutMs
): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>()
  const socket = connect({ host: destination, port: exitProbe.port, localAddress: source })
  socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code ?? null))
  // After a stall of this process, the answer must be read before the time-out counts.
  using _timer = setTimeout(() => setImmediate(resolve, null), timeoutMs)
  return await promise.finally(() => socket.destroy())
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

/** Tests exits or routers repeatedly, each on its own, so that a silent one delays no other. */
export class ProbeMonitor<Target extends unknown[]> {
  readonly #test: (...target: Target) => Promise<boolean>
  readonly #keyOf: (...target: Target) => string
  readonly #onChange: () => void
  readonly #watched = new Map<string, { works: boolean | null; timer: NodeJS.Timeout | null }>()

  /** Calls `onChange` after the first test of a target, and when its result changes. */
  constructor(
    test: (...target: Target) => Promise<boolean>,
    keyOf: (...target: Target) => string,
    onChange: () => void
  ) {
    this.#test = test
    this.#keyOf = keyOf
    this.#onChange = onChange
  }

  /** Replaces the targets that are tested. */
  watch(targets: readonly Target[]): void {
    const wanted = new Map(targets.map((target) => [this.#keyOf(...target), target]))
    for (const [key, { timer }] of this.#watched) {
      if (wanted.has(key)) continue
      if (timer !== null) clearTimeout(timer)
      this.#watched.delete(key)
    }
    for (const [key, target] of wanted) if (!this.#watched.has(key)) this.#start(key, target)
  }

  /** Returns the result of the last test; null: there is none yet. */
  works(...target: Target): boolean | null {
    return this.#watched.get(this.#keyOf(...target))?.works ?? null
  }

  #start(key: string, target: Target): void {
    const state: { works: boolean | null; timer: NodeJS.Timeout | null } = { works: null, timer: null }
    this.#watched.set(key, state)
    const test = async (): Promise<void> => {
      const works = await this.#test(...target)
      if (this.#watched.get(key) !== state) return
      state.timer = setTimeout(() => void test(), probeEveryMs)
      if (works === state.works) return
      state.works = works
      this.#onChange()
    }
    void test()
  }
}

export class ExitMonitor extends ProbeMonitor<[Attachment, Exit]> {
  constructor(onChange: () => void) {
    super(probe, keyOfExit, onChange)
  }
}

function keyOfExit({ violin, device, address }: Attachment, { host, ipv4 }: Exit): string {
  return [violin, device, address, host, ipv4].join(' ')
}
