/**
 * Keeps each busy machine on one processor. The kernel of a User-Mode Linux machine and the processes of its programs
 * run in turn, and wake each other at every system call. The host's scheduler would wake the next one on an idle
 * processor, which takes several times as long as on the same one.
 */
import { readOrEmpty } from '#process/files/read.ts'
import { processorsOf, setProcessors } from '#syscalls/affinity.ts'
import { childrenOf } from '#process/children.ts'

/** Interval of the checks whether a machine gets its processor. */
const checkIntervalMs = 250
/** If the machine's kernel waits for its processor for a larger part of the time, other processes need this processor. */
const maxWaitingPart = 0.6
/** Time for which the host's scheduler places such a machine. */
const releasedMs = 2_000
/** Maximum number of processes that are moved, since a machine can start any number. */
const maxMoved = 1_024

interface Placement {
  /** Processors on which the machine may run otherwise. */
  readonly allowed: readonly number[]
  /** null: the host's scheduler places the machine. */
  processor: number | null
  /** Number of the machine's busy vNICs. */
  vnics: number
  nextCheckMs: number
  waitedMs: number
}

export class MachinePlacement {
  readonly #machines = new Map<number, Placement>()

  /** A vNIC of the machine with kernel process `pid` has become busy. */
  begin(pid: number, nowMs: number): void {
    const known = this.#machines.get(pid)
    if (known !== undefined) {
      known.vnics++
      return
    }
    const placement = { allowed: processorsOf(pid), processor: null, vnics: 1, nextCheckMs: 0, waitedMs: 0 }
    this.#machines.set(pid, placement)
    this.#place(pid, placement, nowMs)
  }

  /** A vNIC of the machine is no longer busy. */
  end(pid: number): void {
    const placement = this.#machines.get(pid)
    if (placement === undefined || --placement.vnics > 0) return
    this.#release(pid, placement)
    this.#machines.delete(pid)
  }

  /** Releases the machine if others need its processor, and places it again later. Call this while it is busy. */
  check(pid: number, nowMs: number): void {
    const placement = this.#machines.get(pid)
    if (placement === undefined || nowMs < placement.nextCheckMs) return
    if (placement.processor === null) return this.#place(pid, placement, nowMs)
    const waitedMs = waitingTimeMs(pid)
    const elapsedMs = nowMs - placement.nextCheckMs + checkIntervalMs
    if (waitedMs - placement.waitedMs > maxWaitingPart * elapsedMs) {
      this.#release(pid, placement)
      placement.nextCheckMs = nowMs + releasedMs
      return
    }
    placement.waitedMs = waitedMs
    placement.nextCheckMs = nowMs + checkIntervalMs
  }

  #place(pid: number, placement: Placement, nowMs: number): void {
    const used = new Set(Array.from(this.#machines.values(), ({ processor }) => processor))
    const free = placement.allowed.filter((processor) => !used.has(processor))
    placement.nextCheckMs = nowMs + checkIntervalMs
    // With one processor, or more busy machines than processors, the host's scheduler does better.
    if (placement.allowed.length < 2 || free.length === 0) return
    placement.waitedMs = waitingTimeMs(pid)
    // Without this time, `check` could not release the machine.
    if (Number.isNaN(placement.waitedMs)) return
    const current = currentProcessor(pid)
    placement.processor = free.includes(current) ? current : (free[0] as number)
    move(pid, [placement.processor])
  }

  #release(pid: number, placement: Placement): void {
    if (placement.processor !== null) move(pid, placement.allowed)
    placement.processor = null
  }
}

/** Moves the machine's kernel, whose later children stay with it, and then the processes of its programs. */
function move(pid: number, processors: readonly number[]): void {
  setProcessors(pid, processors)
  for (const child of childrenOf(pid).slice(0, maxMoved)) setProcessors(child, processors)
}

/**
 * Returns the time for which a process was ready to run, but had no processor; NaN if the kernel does not measure it
 * (CONFIG_SCHED_INFO).
 */
function waitingTimeMs(pid: number): number {
  // The time that a process ran is still 0 during its first turn, but the turn is counted.
  const [, waitedNs, turns] = readProcess(pid, 'schedstat').split(' ').map(Number)
  return turns === undefined || turns === 0 ? NaN : Number(waitedNs) / 1e6
}

/** Returns the processor on which a process ran last: field 39 of its status (proc(5)), after a name in parentheses. */
function currentProcessor(pid: number): number {
  const status = readProcess(pid, 'stat')
  return Number(status.slice(status.lastIndexOf(')') + 2).split(' ')[36])
}

/** Returns a file of a process; empty if the process has ended. */
function readProcess(pid: number, name: string): string {
  return readOrEmpty(`/proc/${pid}/${name}`)
}
