/** One run of a scenario with one seed, checked by all invariants. */
import type { Bug } from './bugs.ts'
import { invariants } from './invariants/list.ts'
import type { HostKey } from '#core/base/ids.ts'
import type { Scenario } from './scenario.ts'
import type { WorldEvent } from './events.ts'
import { formatTraceEntry, lanPrefix } from './trace.ts'
import { settleMs } from './world.ts'
import type { Violation, World } from './contract.ts'
import { VirtualWorld } from './world.ts'

/** Interval at which invariants sample the state of the world. */
const sampleEveryMs = 250
/** Up to this size, the trace contains each host's view of each death. */
const maxHostsForDeathTrace = 64
/** Trace entries printed for a failing run. */
const shownEntries = 40

export interface Outcome {
  readonly world: World
  /** The first violation; null: all invariants held. */
  readonly violation: Violation | null
  /** Simulated time. */
  readonly ms: number
  /** Simulated time after the initial connections. */
  readonly settledMs: number
}

export interface RunOptions {
  readonly seed: number
  readonly bugs?: ReadonlySet<Bug>
  /** Records messages in the trace, for a diagram. */
  readonly traceMessages?: boolean
  /** Receives the world before it runs, for measurements. */
  readonly onWorld?: (world: World) => void
  /** Runs once all hosts have connected and the scenario starts. */
  readonly onSettled?: () => void
}

/** Runs a scenario to its end, or to the first violated invariant. */
export function runScenario(scenario: Scenario, options: RunOptions): Outcome {
  const world = new VirtualWorld(scenario, options)
  const watchers = invariants.map((invariant) => invariant.createChecker(world))
  for (const { onEvent: see } of watchers) if (see !== undefined) world.subscribe(see)
  world.subscribe((event) => traceEvent(world, event))
  options.onWorld?.(world)
  world.bootstrap()
  if (options.onSettled !== undefined) world.clock.at(settleMs, options.onSettled)
  world.run(() => {
    for (const watcher of watchers) watcher.onSample?.()
  }, sampleEveryMs)
  if (world.violations.length === 0) for (const watcher of watchers) watcher.onEnd?.()
  const { now } = world.clock
  return { world, violation: world.violations[0] ?? null, ms: now, settledMs: Math.max(0, now - settleMs) }
}

/** Adds the events that explain a failure to the trace. */
function traceEvent(world: World, event: WorldEvent): void {
  switch (event.kind) {
    case 'view': {
      const { role, term, active, standby } = event.view
      const name = (key: HostKey | null): string =>
        key === null ? 'none' : String(world.hostByKey(key).index)
      const text = role === 'edge' ? `follows ${name(active)}` : `${role}, standby ${name(standby)}`
      return world.log(`${lanPrefix(event.lan)}${text}, term ${term}`, event.host)
    }
    case 'trunk':
      return world.log(`trunk to ${event.peer} ${event.up ? 'up' : 'down'}`, event.host)
    case 'joined':
      return world.log(`joined via ${event.at}, slot ${event.slot}`, event.host)
    case 'liveness':
      // A large world would fill the trace with every host's view of every death.
      if (world.hosts.length <= maxHostsForDeathTrace)
        world.log(`reports ${event.about} ${event.state}`, event.host)
      return
    case 'entity':
      return world.log(`${event.name} is ${event.state} under claim ${event.claim}`, event.host)
    case 'slot-lost':
      return world.log('lost its slot', event.host)
    case 'fault':
    case 'migrated':
    case 'effect':
    case 'frame-received':
    case 'frame-sent':
    case 'flow-sent':
    case 'flow-cached':
    case 'flow-delivered':
    case 'frame-delivered':
    case 'record':
      return
  }
}

/** Returns the last trace entries, one line each. */
export function lastEvents(world: World): readonly string[] {
  return world.trace.slice(-shownEntries).map(formatTraceEntry)
}
