/** Decides when another job starts. Jobs that wait, such as tests of leases, leave their processors to further ones. */
import { cpus } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'

export interface Concurrency {
  /** This many jobs run on a busy computer. */
  readonly min: number
  /** This many run if processors stay idle. */
  readonly max: number
}

/** Longer than the waits of a job that is still starting its hosts, and will soon need its processor. */
const sampleMs = 5_000
/** Idle processors that permit a job beyond the minimum. */
const minIdleProcessors = 0.5

/** Runs jobs in their order, and resolves when all have ended. `measureIdle` returns the number of idle processors. */
export async function runJobs(
  jobs: readonly (() => Promise<void>)[],
  { min, max }: Concurrency,
  measureIdle: () => Promise<number> = idleProcessors
): Promise<void> {
  const running = new Set<Promise<void>>()
  for (const job of jobs) {
    while (running.size >= min) {
      const idle = await Promise.race([...running, ...(running.size < max ? [measureIdle()] : [])])
      if (typeof idle === 'number' && idle >= minIdleProcessors) break
    }
    const ended: Promise<void> = job().then(() => void running.delete(ended))
    running.add(ended)
  }
  await Promise.all(running)
}

async function idleProcessors(): Promise<number> {
  const beganAt = performance.now()
  const before = idleMs()
  await pause(sampleMs, undefined, { ref: false })
  return (idleMs() - before) / (performance.now() - beganAt)
}

function idleMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.idle, 0)
}
