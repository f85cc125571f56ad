/**
 * Schedules the steps of an experiment, which begin at given times or after other steps. Pure: experiment runs the
 * steps and reports their results.
 */
import type { Fault } from '../faults/kinds.ts'
import type { LinkChange } from '../spec/link.ts'

/** When a step begins: some time after the VIOLIN runs, or after the success of other steps. */
export type StartCondition =
  | { readonly kind: 'at'; readonly atMs: number }
  /** `always`: it also begins if they fail or never begin. */
  | {
      readonly kind: 'after'
      readonly steps: readonly string[]
      readonly waitMs: number
      readonly always?: true
    }

export type StepAction =
  | {
      readonly kind: 'exec'
      readonly entity: string
      /** A shell command inside the entity. */
      readonly run: string
      /** Exit status that counts as success; null: any. */
      readonly expect: number | null
      /** Time for retries after a failure; null: no retry. */
      readonly retryMs: number | null
    }
  | {
      readonly kind: 'link'
      readonly entity: string
      readonly nic: string
      readonly reset: boolean
      readonly set: LinkChange
      readonly down: boolean | null
    }
  | { readonly kind: 'power'; readonly entity: string; readonly turns: readonly boolean[] }
  | { readonly kind: 'fault'; readonly fault: Fault }
  /** `steps`: those whose faults end; null: all faults do. */
  | { readonly kind: 'heal'; readonly steps: readonly string[] | null }
  | { readonly kind: 'migrate'; readonly entity: string; readonly to: string }
  | { readonly kind: 'gather'; readonly entity: string; readonly files: readonly string[] }
  | {
      readonly kind: 'capture'
      /** `ENTITY:NIC`, or a vLAN. */
      readonly target: string
      /** Duration; null: until all other steps are done. */
      readonly forMs: number | null
    }
  | {
      readonly kind: 'queue'
      readonly entity: string
      readonly nic: string
      readonly everyMs: number
      /** Duration; null: until all other steps are done. */
      readonly forMs: number | null
    }

export interface ExperimentStep {
  /** Unique, and valid as a file name. */
  readonly name: string
  readonly when: StartCondition
  readonly action: StepAction
  readonly timeoutMs: number
}

/** Decides which steps begin next. Invariant: each step begins at most once. */
export class Schedule<S extends Pick<ExperimentStep, 'name' | 'when'>> {
  readonly #waiting: S[]
  readonly #running = new Set<string>()
  /** Times at which steps succeeded. */
  readonly #done = new Map<string, number>()
  /** Times at which steps failed, or at which it became certain that they never begin. */
  readonly #failed = new Map<string, number>()

  constructor(steps: readonly S[]) {
    this.#waiting = [...steps]
  }

  /** Returns the steps that are due, earliest first; steps with the same time are in the order of the file. */
  due(nowMs: number): S[] {
    const dueSteps = this.#waiting
      .map((step) => ({ step, atMs: this.#beginMs(step) }))
      .filter(({ atMs }) => atMs <= nowMs)
      .toSorted((a, b) => a.atMs - b.atMs)
      .map(({ step }) => step)
    for (const step of dueSteps) {
      this.#waiting.splice(this.#waiting.indexOf(step), 1)
      this.#running.add(step.name)
    }
    return dueSteps
  }

  /**
   * Notes the result of a step. A step that continues in the background, such as a capture, counts as done once it
   * works.
   */
  finish(name: string, good: boolean, nowMs: number): void {
    if (!this.#running.delete(name)) return
    if (good) this.#done.set(name, nowMs)
    else this.#fail(name, nowMs)
  }

  #fail(name: string, nowMs: number): void {
    if (this.#failed.has(name)) return
    this.#failed.set(name, nowMs)
    for (const { name: later, when } of this.#waiting)
      if (when.kind === 'after' && when.always !== true && when.steps.includes(name)) this.#fail(later, nowMs)
  }

  /** Returns the steps of `after:` that keep a step from beginning. */
  failedBefore({ when }: S): string[] {
    return when.kind === 'at' ? [] : when.steps.filter((name) => this.#failed.has(name))
  }

  /** Returns when the next step begins; Infinity: only after another one is done. */
  get nextStartMs(): number {
    return Math.min(Infinity, ...this.#waiting.map((step) => this.#beginMs(step)))
  }

  /** Returns whether no step runs and none will begin. */
  get isFinished(): boolean {
    return this.#running.size === 0 && this.nextStartMs === Infinity
  }

  /** Once {@link isFinished}, returns the steps that never begin because an earlier step failed. */
  get neverStarted(): readonly S[] {
    return this.#waiting
  }

  #beginMs({ when }: S): number {
    if (when.kind === 'at') return when.atMs
    const endOf = (name: string): number =>
      this.#done.get(name) ?? (when.always === true ? this.#failed.get(name) : undefined) ?? Infinity
    return Math.max(...when.steps.map(endOf)) + when.waitMs
  }
}

/** Returns a step that waits for itself, directly or through other steps; null: there is none. */
export function findCycle(steps: readonly Pick<ExperimentStep, 'name' | 'when'>[]): string | null {
  const waitsFor = new Map(
    steps.map(({ name, when }) => [name, when.kind === 'after' ? when.steps : []] as const)
  )
  const states = new Map<string, 'open' | 'closed'>()
  const visit = (name: string): string | null => {
    if (states.has(name)) return states.get(name) === 'open' ? name : null
    states.set(name, 'open')
    for (const earlier of waitsFor.get(name) ?? []) {
      const found = visit(earlier)
      if (found !== null) return found
    }
    states.set(name, 'closed')
    return null
  }
  return steps.map(({ name }) => visit(name)).find((name) => name !== null) ?? null
}
