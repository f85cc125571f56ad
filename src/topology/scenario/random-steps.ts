/** Replaces a `random:` step by ordinary steps, which a scenario file can also have. */
import { formatDuration } from '#core/base/duration.ts'
import type { DrawnFault, Round } from '#core/faults/random-schedule.ts'

/** The faults that one `random:` step has drawn. */
export interface Drawn {
  /** Its place among the steps of the file. */
  readonly index: number
  readonly name: string
  /** Empty: it begins with the run. */
  readonly after: readonly string[]
  /** Its `at:` or `wait:`. */
  readonly delayMs: number
  readonly forMs: number
  readonly rounds: readonly Round[]
}

/** A step as in a file. */
export interface WrittenStep {
  readonly name: string
  readonly after?: string | string[]
  readonly at?: string
  readonly wait?: string
  readonly heal?: string | string[]
}

/**
 * Returns a fault and a `heal` for each of these rounds, and a last step with the name of the random one, which only marks the end. Each step follows
 * the one before, so a slow boot delays the later faults instead of overlapping them.
 */
export function stepsOf({ name, after, delayMs, forMs }: Drawn, rounds: readonly Round[]): WrittenStep[] {
  const timed = [
    ...rounds.flatMap(({ number, fault, atMs, lastsMs }) => [
      { name: `${name}-${number}`, atMs, action: actionOf(fault) },
      { name: `${name}-${number}-heal`, atMs: atMs + lastsMs, action: { heal: `${name}-${number}` } }
    ]),
    { name, atMs: forMs, action: { heal: [] } }
  ]
  return timed.map(({ name: own, atMs, action }, index) => {
    const before = timed[index - 1]
    const start =
      before === undefined ? startOf(after, delayMs + atMs) : startOf([before.name], atMs - before.atMs)
    return { name: own, ...start, ...action }
  })
}

function startOf(after: readonly string[], waitMs: number): Omit<WrittenStep, 'name'> {
  const [only, second] = after
  if (waitMs === 0) return only === undefined ? {} : { after: second === undefined ? only : [...after] }
  const time = formatDuration(waitMs)
  return only === undefined ? { at: time } : { ...startOf(after, 0), wait: time }
}

function actionOf(fault: DrawnFault): object {
  return { [fault.kind]: fault.kind === 'partition' ? fault.groups : fault.machines }
}
