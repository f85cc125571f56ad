/** Measures how long two hosts behind separate NATs exchange no frames while something between them changes. */
import { setTimeout } from 'node:timers/promises'
import type { LabHost } from '#test-mesh/host.ts'
import { kill } from '#process/process-id.ts'
import { applyPair, firstPing } from './pairs.ts'
import { measureRate } from './rate.ts'
import type { Sites } from './sites.ts'

/** Time between two pings. */
const intervalMs = 100
/** Time for which pings are sent after a change. */
const watchMs = 12_000
const sleepMs = 20_000
const uplinkMbps = 5

export interface Change {
  readonly what: string
  /** Bytes of each ping. */
  readonly bytes?: number
  apply(sites: Sites, host: LabHost, peer: LabHost): void | Promise<void>
  /** Reverts the change. */
  revert?(sites: Sites, host: LabHost): void
}

export const changes: readonly Change[] = [
  { what: 'the host gets another address', apply: (sites, host) => sites.changeAddress(host) },
  { what: 'its NAT restarts', apply: (sites, host) => sites.restartNat(host) },
  {
    what: 'its NAT restarts with another outside address',
    apply: (sites, host) => sites.restartNat(host, true)
  },
  {
    what: 'it sleeps, and its NAT forgets it',
    async apply(sites, host) {
      const asleep = host.processes()
      for (const id of asleep) kill(id, 'SIGSTOP')
      sites.restartNat(host)
      await setTimeout(sleepMs)
      for (const id of asleep) kill(id, 'SIGCONT')
    }
  },
  {
    what: 'the path shrinks, with ICMP messages',
    bytes: 1_400,
    apply: (sites, host) => sites.setMtu(host, 1_300, true),
    revert: (sites, host) => sites.setMtu(host, 1_500, true)
  },
  {
    what: 'the path shrinks, without ICMP messages',
    bytes: 1_400,
    apply: (sites, host) => sites.setMtu(host, 1_300),
    revert: (sites, host) => sites.setMtu(host, 1_500)
  },
  {
    what: `its uplink of ${uplinkMbps} Mb/s is full`,
    apply(sites, host, peer) {
      sites.limitUplink(host, uplinkMbps)
      void measureRate({ host, ip: '10.0.0.2' }, { host: peer, ip: '10.0.0.1' }, watchMs / 1_000)
    },
    revert(sites, host) {
      const share = (sites.freeUplink(host) * 8) / 1_000 / watchMs / uplinkMbps
      if (share < 0.7) throw new Error(`only ${Math.round(share * 100)} % of the uplink were in use`)
    }
  }
]

/** Runs a VIOLIN on two hosts, and returns the longest time without an answered ping after each change at `other`. */
export async function* interruptions(
  sites: Sites,
  one: LabHost,
  other: LabHost
): AsyncGenerator<readonly [what: string, ms: number]> {
  const { status, stderr } = await applyPair(one, other)
  if (status !== 0) throw new Error(stderr)
  const name = `${one.name}-${other.name}`
  if ((await firstPing(one, name)) === null) throw new Error(`no frame passes in ${name}`)
  for (const change of changes) {
    // Both ends use their best path again.
    await setTimeout(3_000)
    const pings = new Pings(one, `${name}/a`, change.bytes ?? 56)
    await setTimeout(2_000)
    await change.apply(sites, other, one)
    const fromMs = performance.now()
    await setTimeout(watchMs)
    change.revert?.(sites, other)
    yield [change.what, pings.longestGap(fromMs, fromMs + watchMs)]
    pings.stop()
  }
  await one.runViolin(['delete', name, '--yes'])
}

/** Pings `b` until it is stopped, and records the time of each answer. */
class Pings {
  readonly #child
  readonly #answeredMs: number[] = []

  constructor(host: LabHost, from: string, bytes: number) {
    const ping = ['ping', '-i', String(intervalMs / 1_000), '-s', String(bytes), 'b']
    this.#child = host.spawn(host.violinArgv('exec', from, '--', ...ping))
    this.#child.stdout?.on('data', (text: Buffer) => {
      if (text.includes('seq=')) this.#answeredMs.push(performance.now())
    })
  }

  longestGap(fromMs: number, untilMs: number): number {
    const times = [fromMs, ...this.#answeredMs.filter((ms) => ms > fromMs && ms < untilMs), untilMs]
    return Math.round(Math.max(...times.slice(1).map((ms, index) => ms - (times[index] as number))))
  }

  stop(): void {
    this.#child.kill('SIGTERM')
  }
}
