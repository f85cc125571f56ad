/**
 * A time-out for the work of processes on this machine. It is extended while they make progress, so one value serves a
 * fast machine and a slow or overloaded one. A process that hangs is still reported on time.
 */
import { readdirSync, readFileSync } from 'node:fs'

/** Limit for a process that loops, as a multiple of its time-out. */
export const maxTimeoutFactor = 10
/** Time without progress after which processes have stalled. */
const quietMs = 5_000
const sampleEveryMs = 500
/** Processor time between two samples that counts as progress, in ticks of 10 ms. Timers of idle programs use less. */
const minTicks = 3

/** Returns the processes whose work is awaited. Their descendants count, too. */
export type Workers = () => readonly (number | undefined)[]

export interface StallTimer extends Disposable {
  cancel(): void
}

interface Usage {
  /** Processor time, including that of children that have ended. */
  readonly ticks: number
  /** Whether a process runs, or waits for a processor or a disk. */
  readonly isBusy: boolean
}

/** Calls `onStall` once `timeoutMs` have passed and the workers are idle. Until shortly before that it costs one timer. */
export function stallTimer(
  timeoutMs: number,
  workers: Workers,
  onStall: (waitedMs: number) => void
): StallTimer {
  const startedAt = performance.now()
  const neededSamples = Math.ceil(Math.min(quietMs, timeoutMs) / sampleEveryMs)
  let idleSamples = 0
  let lastTicks: number | null = null
  const sample = (): void => {
    const { ticks, isBusy } = usageOf(workers())
    // Samples are counted instead of time, because this process may be the one that did not run.
    if (lastTicks !== null)
      idleSamples = isBusy || Math.abs(ticks - lastTicks) >= minTicks ? 0 : idleSamples + 1
    lastTicks = ticks
    const waitedMs = performance.now() - startedAt
    if (idleSamples >= neededSamples || waitedMs >= timeoutMs * maxTimeoutFactor)
      onStall(Math.round(waitedMs))
    else timer = setTimeout(sample, Math.min(sampleEveryMs, timeoutMs))
  }
  let timer = setTimeout(sample, Math.max(0, timeoutMs - neededSamples * sampleEveryMs))
  const cancel = (): void => clearTimeout(timer)
  return { cancel, [Symbol.dispose]: cancel }
}

function usageOf(roots: readonly (number | undefined)[]): Usage {
  const all = readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? readUsage(Number(name)) : []))
  const children = Map.groupBy(all, ({ parent }) => parent)
  // Iteration reaches the entries that are added meanwhile.
  const tree = new Set(all.filter(({ pid }) => roots.includes(pid)))
  for (const { pid } of tree) for (const child of children.get(pid) ?? []) tree.add(child)
  return {
    ticks: [...tree].reduce((sum, { ticks }) => sum + ticks, 0),
    isBusy: [...tree].some(({ isBusy }) => isBusy)
  }
}

/** Reads fields 3, 4 and 14 to 17 of proc_pid_stat(5); nothing if the process has ended. */
function readUsage(pid: number): (Usage & { readonly pid: number; readonly parent: number })[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const [state, parent, ...rest] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const ticks = rest.slice(9, 13).reduce((sum, field) => sum + Number(field), 0)
    return [{ pid, parent: Number(parent), ticks, isBusy: state === 'R' || state === 'D' }]
  } catch {
    return []
  }
}
