/**
 * Stops the processes of a machine with SIGSTOP. A process stops before its children and continues after them, so that no
 * shell takes a pause for job control.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { ignoring } from '#core/base/errors.ts'
import { childrenOf } from '#process/children.ts'

const pollMs = 2
/** A process that has not stopped by then waits in the kernel, as after vfork(2). It stops before its next instruction. */
const stopWithinMs = 2_000

export class PausedProcesses {
  readonly #stopped = new Set<number>()
  #isResumed = false

  /** Stops the first process of a jail, the programs that have entered the jail, and all their descendants. */
  async pauseJail(first: number): Promise<void> {
    const namespace = readlinkSync(`/proc/${first}/ns/pid`)
    const hasEntered = (pid: number): boolean =>
      unlessEnded(() => readlinkSync(`/proc/${pid}/ns/pid_for_children`)) === namespace
    const seen = new Set<number>()
    while (!this.#isResumed) {
      const found = [
        first,
        ...childrenOf(process.pid).filter(hasEntered),
        ...[...seen].flatMap(childrenOfAll)
      ]
      const next = [...new Set(found)].filter((pid) => !seen.has(pid))
      if (next.length === 0) return
      for (const pid of next) seen.add(pid)
      await this.pause(next)
    }
  }

  /** Stops processes, unless {@link resume} was called. One that the user has stopped stays so afterwards. */
  async pause(pids: readonly number[]): Promise<void> {
    if (this.#isResumed) return
    for (const pid of pids) if (!isStopped(pid) && signal(pid, 'SIGSTOP')) this.#stopped.add(pid)
    const until = performance.now() + stopWithinMs
    while (!this.#isResumed && !pids.every(isStopped) && performance.now() < until) await sleep(pollMs)
  }

  /** Kills the stopped processes of a jail. Those that have only entered it must continue, to reap their children. */
  killInside(): void {
    const outside = new Set(childrenOf(process.pid))
    for (const pid of this.#stopped) if (!outside.has(pid)) signal(pid, 'SIGKILL')
  }

  resume(): void {
    this.#isResumed = true
    for (const pid of [...this.#stopped].toReversed()) signal(pid, 'SIGCONT')
    this.#stopped.clear()
  }
}

function threadsOf(pid: number): string[] {
  return (unlessEnded(() => readdirSync(`/proc/${pid}/task`)) ?? []).map((id) => `/proc/${pid}/task/${id}`)
}

function childrenOfAll(pid: number): number[] {
  const lists = threadsOf(pid).map((path) => unlessEnded(() => readFileSync(`${path}/children`, 'latin1')))
  return lists.join(' ').split(' ').filter(Boolean).map(Number)
}

function isStopped(pid: number): boolean {
  return threadsOf(pid).every((path) => {
    const stat = unlessEnded(() => readFileSync(`${path}/stat`, 'latin1'))
    return stat === null || 'TtZX'.includes(stat.charAt(stat.lastIndexOf(')') + 2))
  })
}

function signal(pid: number, name: NodeJS.Signals): boolean {
  return unlessEnded(() => process.kill(pid, name)) === true
}

function unlessEnded<T>(work: () => T): T | null {
  return ignoring(['ENOENT', 'ESRCH'], work)
}
