/** A property that must hold in every world. */
import type { WorldEvent } from '../events.ts'
import type { World } from '../contract.ts'

export interface Invariant {
  readonly name: string
  readonly why: string
  /** Creates a checker for one world, which reports violations to it. */
  createChecker(world: World): Checker
}

export interface Checker {
  /** Called for every event. */
  readonly onEvent?: (event: WorldEvent) => void
  /** Called four times a second to inspect the state. */
  readonly onSample?: () => void
  /** Called at the end of the run, after the recovery time. */
  readonly onEnd?: () => void
}
