/**
 * Judges a slice that leaves a probe of its daemon unanswered. Replacing a slice ends the files in the memory of its
 * machines, so only one that cannot recover by itself is replaced. Samples are counted instead of time, because the
 * daemon may be the process that did not run.
 */

export const sampleEveryMs = 1_000
/** Silence after which the machines of a slice are shown as not answering. A main thread that works gets longer. */
const reportAfterMs = { idle: 3_000, working: 30_000 } as const
/** Silence of the main thread and the forwarder after which a slice is replaced. */
export const hungAfterMs = 60_000

export type ThreadState = 'runnable' | 'disk' | 'stopped' | 'asleep'

/** What the kernel says of a slice's threads. */
export interface ThreadSample {
  readonly main: ThreadState
  readonly forwarders: readonly ThreadState[]
  /** How often the forwarders have left a processor. Even an idle forwarder does so every second. */
  readonly forwarderTurns: number
  readonly isFrozen: boolean
}

export interface Silence {
  /** Null: the threads were not found. */
  readonly last: ThreadSample | null
  readonly silentMs: number
  /** Time since the main thread was last seen at work. */
  readonly idleMs: number
  /** Time since the last sign that the slice lives, or can recover. */
  readonly lifelessMs: number
}

export const noSilence: Silence = { last: null, silentMs: 0, idleMs: 0, lifelessMs: 0 }

export function withSample(silence: Silence, sample: ThreadSample | null): Silence {
  const isMainWorking = sample === null || (isWorking(sample.main) && !sample.isFrozen)
  const mayRecover =
    sample === null ||
    sample.isFrozen ||
    [sample.main, ...sample.forwarders].some(isWorking) ||
    sample.forwarderTurns !== silence.last?.forwarderTurns
  return {
    last: sample,
    silentMs: silence.silentMs + sampleEveryMs,
    idleMs: isMainWorking ? 0 : silence.idleMs + sampleEveryMs,
    lifelessMs: mayRecover ? 0 : silence.lifelessMs + sampleEveryMs
  }
}

export function isHung({ lifelessMs }: Silence): boolean {
  return lifelessMs >= hungAfterMs
}

const evidence: Readonly<Record<ThreadState, string>> = {
  runnable: 'its main thread is busy, or gets no processor',
  disk: 'it waits for the disk',
  stopped: 'a signal has stopped it',
  asleep: 'its main thread is blocked'
}

/** Returns why the slice does not answer; null: its silence is too short to report. */
export function evidenceOf({ last, silentMs, idleMs }: Silence): string | null {
  if (idleMs < reportAfterMs.idle && silentMs < reportAfterMs.working) return null
  if (last === null) return 'the state of its threads is unknown'
  return last.isFrozen ? 'its control group is frozen' : evidence[last.main]
}

function isWorking(state: ThreadState): boolean {
  return state === 'runnable' || state === 'disk'
}
