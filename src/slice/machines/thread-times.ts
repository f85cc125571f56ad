/** Statistics and policies of the slice's threads. Unlike pressure files, they need no control group and no root. */
import { readdirSync } from 'node:fs'
import { childrenOfThread } from '#process/children.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { setBatchPolicy } from '#syscalls/time-slice.ts'

export const forwarderName = 'forwarder'

export interface ThreadTimes {
  /** Whether it is a forwarding thread, and not a part of a machine. */
  readonly isWorker: boolean
  readonly runMs: number
  readonly waitMs: number
  readonly turns: number
}

/** Returns the totals of the threads of the forwarder and the machines, by id; none without CONFIG_SCHED_INFO. */
export function readThreadTimes(): Map<number, ThreadTimes> {
  const threads = new Map<number, ThreadTimes>()
  // Without a jail, /proc also has the other processes of the host. So this list grows by the children of each thread.
  const processes = [process.pid]
  for (const pid of processes)
    for (const id of idsIn(`/proc/${pid}/task`)) {
      processes.push(...childrenOfThread(pid, id))
      const [runNs = 0, waitNs = 0, turns = 0] = readOrEmpty(`/proc/${pid}/task/${id}/schedstat`)
        .split(' ')
        .map(Number)
      if (turns > 0 && (pid !== process.pid || nameOf(id) === forwarderName))
        threads.set(id, { isWorker: pid === process.pid, runMs: runNs / 1e6, waitMs: waitNs / 1e6, turns })
    }
  return threads
}

/** Returns the steal time of each processor, ms. The kernel counts it in hundredths of a second (proc_stat(5)). */
export function readStolenMs(): number[] {
  return Array.from(
    readOrEmpty('/proc/stat').matchAll(/^cpu\d+(?: \d+){7} (\d+)/gm),
    ([, ticks]) => 10 * Number(ticks)
  )
}

/**
 * Keeps V8's compiler from displacing the forwarder whenever traffic begins. Its priority must stay: the forwarder waits for
 * locks that these threads hold, so on a busy host it would starve with them.
 */
export function deferCompilerThreads(): void {
  for (const id of idsIn('/proc/self/task')) if (nameOf(id).endsWith('V8Worker')) setBatchPolicy(id)
}

/** Node names its own threads since release 24. */
function nameOf(thread: number): string {
  return readOrEmpty(`/proc/self/task/${thread}/comm`).trim()
}

function idsIn(folder: string): number[] {
  try {
    return readdirSync(folder).map(Number).filter(Number.isInteger)
  } catch {
    // The process has ended.
    return []
  }
}
