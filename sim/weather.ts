/** Weather: short random stalls of any thread, which are not faults. The network adds the loss. */
import { slowBeatMs } from '#core/election/settings.ts'
import { stallThreads } from './inject-fault.ts'
import { Clock } from './clock.ts'
import { threadNames } from './thread.ts'
import type { World } from './contract.ts'

/**
 * Calm is skipped in whole periods of the slow beat (and so of the fast one), which keeps the phase of
 * stalls.
 */
const rhythmMs = slowBeatMs

/** Starts the scenario's random stalls on every host. */
export function startWeather(world: World): void {
  const { stalls } = world.scenario
  if (stalls === null || world.hosts.length === 0) return
  const { everyMs, ms: mostMs, leastMs = 10, calmMs = Infinity } = stalls
  const random = world.random.weather
  /** Time of the weather: simulated time and skipped time. */
  const sky = new Clock()
  let playedUntil = calmMs
  /** Whether the current stretch of weather is skipped by the simulation. */
  let isLeftOut = false
  const pauseMs = (): number => random.exponential(everyMs)
  for (const host of world.hosts) {
    const turn = (): void => {
      const part = random.pick(['worker', 'main', 'daemon', 'all'] as const)
      const forMs = leastMs + random.next() * (mostMs - leastMs)
      const parts = part === 'all' ? threadNames : [part]
      // Overlapping stalls would exceed the longest stall of the weather.
      const free = host.running && parts.every((one) => !host.threads[one].stalled)
      if (free && parts.includes('worker')) {
        stallThreads(world, host, parts, forMs)
        world.workerStalls++
        playedUntil = world.clock.now + calmMs
      } else if (free && !isLeftOut) stallThreads(world, host, parts, forMs)
      sky.after(pauseMs(), turn)
    }
    sky.after(pauseMs(), turn)
  }
  const next = (): void => {
    const skyAt = sky.nextAt
    const drawnAt = Math.max(world.clock.now, skyAt - world.skippedMs)
    const restMs = drawnAt - Math.max(world.clock.now, playedUntil)
    const at = restMs > 0 && restMs < Infinity ? drawnAt - rhythmMs * Math.floor(restMs / rhythmMs) : drawnAt
    world.clock.at(at, () => {
      isLeftOut = at < drawnAt
      world.skippedMs += drawnAt - at
      sky.run(skyAt)
      next()
    })
  }
  next()
}
