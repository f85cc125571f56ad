import { generationOf } from '#core/run/claims.ts'
import type { WorldEvent } from '../events.ts'
import type { World } from '../contract.ts'
import { formatHosts, mayRun, runnersOf, currentSpec, entitiesUpWithinMs } from './entities-up.ts'
import type { Invariant } from './invariant.ts'
import { revokedIn } from './shut-out.ts'

type Moved = Extract<WorldEvent, { kind: 'migrated' }>

/** An entity that its owner migrates in a calm world runs on the target and on no other host. */
export const moved: Invariant = {
  name: 'moved',
  why: 'the owner chooses the target of a migration: no other host may take the entity over on the way',
  createChecker(world) {
    /** The last migration of each entity. */
    const moves = new Map<string, { readonly move: Moved; readonly at: number }>()
    /** Time of the last fault that affected any host. */
    let disturbedAt = 0
    return {
      onEvent(event) {
        if (event.kind === 'fault' && !ownerOperations.has(event.fault.kind)) disturbedAt = world.clock.now
        if (event.kind === 'migrated')
          moves.set(`${event.violin} ${event.name}`, { move: event, at: world.clock.now })
      },
      onEnd() {
        for (const { move, at } of moves.values()) {
          const isCalm = Math.max(world.topologyChangedAt, disturbedAt) <= at
          if (isCalm && world.endsAt - at >= entitiesUpWithinMs) check(world, move)
        }
      }
    }
  }
}

/** Operations of owners, which affect no host. */
const ownerOperations: ReadonlySet<string> = new Set(['migrate', 'change', 'publish'])

function check(world: World, { violin, name, to, generation }: Moved): void {
  const index = world.scenario.violins.findIndex((_, hostIndex) => world.violin(hostIndex).id === violin)
  const entity = currentSpec(world, index)?.entities.find((one) => one.name === name)
  const target = world.host(to)
  if (entity?.generation !== generation || entity.stopped === true || entity.hosts[0] !== target.id) return
  const isRevoked = revokedIn(world)
  if (!mayRun(target, violin, entity, isRevoked)) return
  const runners = runnersOf(world, violin, name, isRevoked)
  const held = target.entityRunner?.stateOf(violin, name)
  // With `restart: on-failure` the target retries with growing delays.
  if (held?.state === 'booting' && entity.restart === 'on-failure') return
  if (runners.length === 1 && runners[0] === target && generationOf(held?.claim ?? 0) === generation) return
  world.violate('moved', `${name} was migrated to host ${to} and runs ${formatHosts(runners)}`)
}
