/** Reads the scheduler's statistics. Unlike pressure files, they need no control group and no root. */
import { readdirSync } from 'node:fs'
import { readOrEmpty } from '#process/files/read.ts'

export interface ThreadTimes {
  /** Whether it is a worker of the slice, and not a part of a machine. */
  readonly isWorker: boolean
  readonly runMs: number
  readonly waitMs: number
  readonly turns: number
}

/** Returns the totals of the other threads in the slice's PID namespace, by id; none without CONFIG_SCHED_INFO. */
export function readThreadTimes(): Map<number, ThreadTimes> {
  const threads = new Map<number, ThreadTimes>()
  for (const pid of idsIn('/proc'))
    for (const id of idsIn(`/proc/${pid}/task`)) {
      const [runNs = 0, waitNs = 0, turns = 0] = readOrEmpty(`/proc/${pid}/task/${id}/schedstat`)
        .split(' ')
        .map(Number)
      if (turns > 0 && id !== process.pid)
        threads.set(id, { isWorker: pid === process.pid, runMs: runNs / 1e6, waitMs: waitNs / 1e6, turns })
    }
  return threads
}

function idsIn(folder: string): number[] {
  try {
    return readdirSync(folder).map(Number).filter(Number.isInteger)
  } catch {
    // The process has ended.
    return []
  }
}
