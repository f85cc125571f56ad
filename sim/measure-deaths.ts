/** Figures of liveness detection: detection time, false deaths, suspicions, traffic. */
import type { Figure } from './figure.ts'
import type { World } from './contract.ts'

/** Deaths detected by too few hosts within this time count as Infinity. */
const detectedWithinMs = 10_000

export interface DeathMeasurement {
  readonly figures: (ms: number) => Figure[]
}

/** Measures failure detection in a world. */
export function measureDeaths(world: World): DeathMeasurement {
  const deaths: { readonly host: number; readonly at: number; readonly detectedAfterMs: number[] }[] = []
  let suspicions = 0
  let falseDeaths = 0
  world.subscribe((event) => {
    if (event.kind === 'fault' && event.began) {
      const { fault } = event
      const ref = fault.kind === 'cut' ? fault.from[0] : 'host' in fault ? fault.host : undefined
      if (typeof ref === 'number') deaths.push({ host: ref, at: world.clock.now, detectedAfterMs: [] })
    }
    if (event.kind !== 'liveness') return
    if (event.state === 'suspect') suspicions++
    if (event.state !== 'dead') return
    const death = deaths.findLast(
      ({ host, at }) => host === event.about && world.clock.now - at < detectedWithinMs
    )
    death?.detectedAfterMs.push(world.clock.now - death.at)
    // An isolated host reports others dead, and is itself one of the dead.
    if (death === undefined && !deaths.some(({ host }) => host === event.host)) falseDeaths++
  })
  return {
    figures(ms) {
      const others = world.scenario.hosts - 1
      const share = (of: number): Figure['values'] =>
        deaths.map(
          ({ detectedAfterMs }) =>
            detectedAfterMs.toSorted((a, b) => a - b)[Math.ceil(of * others) - 1] ?? Infinity
        )
      const all: Figure[] =
        deaths.length === 0
          ? []
          : [
              { name: 'a death is seen by 99 % of hosts after', unit: 'ms', values: share(0.99) },
              { name: 'a death is seen by half of the hosts after', unit: 'ms', values: share(0.5) }
            ]
      const hours = (world.scenario.hosts * ms) / 3_600_000
      const bytes = world.hosts.reduce((sum, host) => sum + host.sent.livenessBytes, 0)
      return [
        ...all,
        { name: 'host-hours', unit: 'h', values: [hours] },
        { name: 'false deaths', unit: '', values: [falseDeaths] },
        { name: 'suspicions per host-hour', unit: '1/h', values: [suspicions / hours] },
        { name: 'liveness’ bytes per host', unit: 'B/s', values: [bytes / world.hosts.length / (ms / 1_000)] }
      ]
    }
  }
}
