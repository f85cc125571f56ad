/** Notices programs of `netns` entities that the kernel kills for lack of memory. */
import { readOrEmpty } from '#process/files/read.ts'
import { killCounterPath } from './control-groups.ts'

const checkEveryMs = 500
/** The counter of the whole host. While it stays the same, no group needs to be read. */
const hostCounterPath = '/proc/vmstat'

const checks = new Set<() => void>()
let timer: NodeJS.Timeout | null = null

/** Calls `notify` with the number of killed programs whenever it grows. Returns the function that ends the watch. */
export function watchMemoryKills(entity: string, notify: (kills: number) => void): () => void {
  const path = killCounterPath(entity)
  if (path === null) return () => undefined
  const before = killsIn(path)
  let reported = before
  const check = (): void => {
    const kills = killsIn(path)
    if (kills <= reported) return
    reported = kills
    notify(kills - before)
  }
  checks.add(check)
  timer ??= startTimer()
  return () => {
    checks.delete(check)
    if (checks.size > 0 || timer === null) return
    clearInterval(timer)
    timer = null
  }
}

function startTimer(): NodeJS.Timeout {
  let previous = killsIn(hostCounterPath)
  return setInterval(() => {
    const kills = killsIn(hostCounterPath)
    if (kills === previous) return
    previous = kills
    for (const check of checks) check()
  }, checkEveryMs).unref()
}

/** Returns the counter `oom_kill` of a file; 0 if its group was removed. */
function killsIn(path: string): number {
  return Number(/^oom_kill (\d+)$/m.exec(readOrEmpty(path))?.[1] ?? 0)
}
