/** Runs rounds of faults under traffic, and checks that all hosts recover after each within a time limit. */
import { readFileSync } from 'node:fs'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Random } from '../../../../sim/random.ts'
import { apply, nearMs } from '../../../support/world.ts'
import { findProblems, injectFault, canMute } from './hosts.ts'
import { drawRound, faultKinds, describeFault } from './script.ts'
import { type Place, Traffic } from './traffic.ts'

export interface ChaosOptions {
  readonly seed: number
  readonly hosts: number
  readonly minutes: number
  readonly log: (line: string) => void
}

export interface ChaosResult {
  readonly rounds: number
  readonly faults: number
  readonly received: number
  /** Longest time from the last fault's end until all flows arrived, and until all hosts agreed. */
  readonly longestFlowMs: number
  readonly longestCalmMs: number
}

/**
 * Time limit for all flows after the last fault. A killed host starts its daemon, slices and entities in it, on a
 * machine that runs all hosts.
 */
const flowMs = 45_000
const calmMs = 60_000
const lookMs = 250
/** Two VIOLINs on the same hosts with the same addresses. */
const violins = ['red', 'blue'] as const

/** Runs the test; throws with the last lines of all logs if a check fails. Removes the lab at the end. */
export async function chaos(options: ChaosOptions): Promise<ChaosResult> {
  const { seed, minutes } = options
  const random = new Random(seed, 'chaos')
  const begun = performance.now()
  const lines: string[] = []
  const log = (line: string): void => {
    const text = `${((performance.now() - begun) / 1000).toFixed(1).padStart(7)} ${line}`
    lines.push(text)
    options.log(text)
  }
  const names = Array.from({ length: options.hosts }, (_, i) => `h${i + 1}`)
  await using lab = await Lab.create(names.map((name) => ({ name, delayMs: nearMs })))
  await lab.foundMesh()
  const { hosts } = lab
  const places = violins.flatMap((violin) =>
    hosts.map((host, i): Place => ({ violin, entity: entityOf(violin, i), host, ip: `10.0.0.${i + 1}` }))
  )
  using traffic = new Traffic(places)
  const kinds = canMute(hosts[0] as LabHost) ? faultKinds : faultKinds.filter((kind) => kind !== 'mute')
  const checks = setInterval(() => traffic.check(), lookMs)
  const result = { rounds: 0, faults: 0, longestFlowMs: 0, longestCalmMs: 0 }
  try {
    for (const [i, violin] of violins.entries()) await apply(hosts[i] as LabHost, topology(violin, names))
    log(`seed ${seed}, ${hosts.length} hosts, ${kinds.length} kinds of faults`)
    await untilFlowing(traffic, performance.now())
    const end = performance.now() + minutes * 60_000
    while (performance.now() < end) {
      const faults = drawRound(random, hosts.length, kinds)
      await round(faults)
      result.rounds++
      result.faults += faults.length
      const calm = performance.now()
      result.longestFlowMs = Math.max(result.longestFlowMs, await untilFlowing(traffic, calm))
      result.longestCalmMs = Math.max(result.longestCalmMs, await untilAgreed(calm))
      log(`round ${result.rounds} is well again, ${traffic.received} datagrams so far`)
      assertNoBreaches()
    }
    return { ...result, received: traffic.received }
  } catch (error: unknown) {
    const again = `scripts/run test/slow/attacks/chaos.ts --seed ${seed} --hosts ${hosts.length} --minutes ${minutes}`
    const reason = error instanceof Error ? error.message : String(error)
    throw new Error(
      `${reason}\nagain: ${again}\n${lines.slice(-30).join('\n')}\n${hosts.map(endOfLog).join('\n')}`,
      {
        cause: error
      }
    )
  } finally {
    clearInterval(checks)
  }

  /** Injects the faults of a round at their times, and ends each after its duration. */
  async function round(faults: ReturnType<typeof drawRound>): Promise<void> {
    const from = performance.now()
    // A host has one fault at a time, so a later one waits.
    const busy = new Map<number, Promise<void>>()
    await Promise.all(
      faults.map(async (fault) => {
        await pause(from + fault.atMs - performance.now())
        const before = busy.get(fault.host) ?? Promise.resolve()
        const done = before.then(async () => {
          log(describeFault(fault, names))
          const undo = await injectFault(fault, hosts)
          await pause(fault.forMs)
          await undo()
        })
        busy.set(fault.host, done)
        await done
      })
    )
    log('calm')
  }

  /** Waits until a datagram of every flow has arrived since a time; returns how long that took. */
  async function untilFlowing(flows: Traffic, since: number): Promise<number> {
    for (;;) {
      const silent = flows.silentSince(since)
      if (silent.length === 0) return performance.now() - since
      if (performance.now() - since > flowMs)
        throw new Error(`nothing comes by ${silent.slice(0, 8).join(', ')}`)
      await pause(lookMs)
    }
  }

  async function untilAgreed(since: number): Promise<number> {
    let last = ''
    for (;;) {
      const wrong = (await findProblems(hosts, violins)).join('; ')
      if (wrong === '') return performance.now() - since
      if (performance.now() - since > calmMs) throw new Error(wrong)
      if (wrong !== last) log(`amiss: ${wrong}`)
      last = wrong
    }
  }

  function assertNoBreaches(): void {
    const { breaches } = traffic
    if (breaches.length > 0)
      throw new Error(
        `${breaches.length} breaches: ${breaches
          .slice(0, 5)
          .map(({ at, what }) => `${((at - begun) / 1000).toFixed(2)} ${what}`)
          .join('; ')}`
      )
  }
}

/** Returns the end of a daemon's log. */
function endOfLog(host: LabHost): string {
  const output = readFileSync(host.log, 'utf8').trimEnd().split('\n').slice(-12)
  return `${host.name}'s log:\n${output.map((line) => line.slice(0, 400)).join('\n')}`
}

function entityOf(violin: string, host: number): string {
  return `${violin}${host + 1}`
}

function topology(violin: string, names: readonly string[]): string {
  const entities = names.map(
    (name, i) => `  ${entityOf(violin, i)}: { lan: lan1, on: ${name}, ip: 10.0.0.${i + 1} }`
  )
  return `name: ${violin}\ndriver: netns\nlans:\n  lan1: { subnet: 10.0.0.0/24 }\nhosts:\n${entities.join('\n')}\n`
}

async function pause(ms: number): Promise<void> {
  if (ms > 0) await new Promise((resolve) => setTimeout(resolve, ms))
}
