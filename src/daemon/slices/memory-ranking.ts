/**
 * Makes the kernel kill the programs of the owner who takes most first, if memory runs out (proc_pid_oom_score_adj(5)).
 * By itself it kills the largest program, whoever has caused the shortage. This file kills nothing.
 */
import { readdirSync, writeFileSync } from 'node:fs'
import { freemem } from 'node:os'
import { join } from 'node:path'
import { ignoring } from '#core/base/errors.ts'
import { firstToYieldMemory } from '#core/run/owner-groups.ts'
import { readOrEmpty } from '#process/files/read.ts'

const checkMs = 1_000
/** The programs in a namespace still go before a whole machine. */
const markedScores = { program: 1_000, machine: 900 } as const
/** The score of a program in a namespace (slice/machines/netns/inside.ts). */
const usualScore = 800

/** The groups of a slice. */
export interface RankedSlice {
  /** The name of its owner's group. */
  readonly owner: string
  /** The folder of the group that counts its memory. */
  readonly memory: string
  /** The folder of the group that contains its machines, but not its own process. */
  readonly machines: string
}

export class MemoryRanking {
  readonly #slices = new Map<string, RankedSlice>()
  readonly #capacityMiB: () => number
  /** The former scores of the marked processes, by their groups. */
  readonly #marked = new Map<string, ReadonlyMap<string, number>>()
  #timer: NodeJS.Timeout | undefined

  constructor(capacityMiB: () => number) {
    this.#capacityMiB = capacityMiB
  }

  /** Adds or updates a slice; null removes it. Memory is checked only while several owners have slices. */
  set(violin: string, slice: RankedSlice | null): void {
    if (slice === null) this.#slices.delete(violin)
    else this.#slices.set(violin, slice)
    this.#checkSoon()
  }

  #checkSoon(): void {
    if (new Set(Array.from(this.#slices.values(), ({ owner }) => owner)).size < 2) return
    if (this.#timer !== undefined) return
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      this.#check()
      this.#checkSoon()
    }, checkMs).unref()
  }

  #check(): void {
    const takenMiB = new Map<string, number>()
    for (const { owner, memory } of this.#slices.values())
      takenMiB.set(owner, (takenMiB.get(owner) ?? 0) + usedMiB(memory))
    const first = firstToYieldMemory(takenMiB, this.#capacityMiB(), freemem() / 2 ** 20)
    const groups = [...this.#slices.values()].flatMap(({ owner, machines }) =>
      owner === first ? machines : []
    )
    for (const group of this.#marked.keys()) if (!groups.includes(group)) this.#unmark(group)
    for (const group of groups) this.#mark(group)
  }

  #mark(group: string): void {
    const known = this.#marked.get(group)
    const scores = new Map<string, number>()
    for (const pid of processesIn(group)) {
      // A process can have inherited the mark.
      const former = known?.get(pid) ?? Math.min(Number(readOrEmpty(scorePath(pid))), usualScore)
      scores.set(pid, former)
      if (known?.has(pid) !== true) setScore(pid, markedScores[former < usualScore ? 'machine' : 'program'])
    }
    this.#marked.set(group, scores)
  }

  #unmark(group: string): void {
    for (const pid of processesIn(group)) setScore(pid, this.#marked.get(group)?.get(pid) ?? usualScore)
    this.#marked.delete(group)
  }
}

/** Returns the memory of a group without its page cache. Version 1 names the sums with subgroups `total_`. */
function usedMiB(group: string): number {
  const stat = readOrEmpty(join(group, 'memory.stat'))
  const fields = stat.includes('total_rss') ? /^total_(?:rss|shmem) (\d+)$/gm : /^(?:anon|shmem) (\d+)$/gm
  return [...stat.matchAll(fields)].reduce((sum, [, bytes]) => sum + Number(bytes), 0) / 2 ** 20
}

function processesIn(group: string): string[] {
  // A machine can create and remove subgroups, to any depth.
  const entries =
    ignoring(['ENOENT', 'ENODEV', 'ENAMETOOLONG'], () => readdirSync(group, { withFileTypes: true })) ?? []
  return [
    ...(readOrEmpty(join(group, 'cgroup.procs')).match(/\d+/g) ?? []),
    ...entries.flatMap((entry) => (entry.isDirectory() ? processesIn(join(group, entry.name)) : []))
  ]
}

function scorePath(pid: string): string {
  return `/proc/${pid}/oom_score_adj`
}

function setScore(pid: string, score: number): void {
  try {
    writeFileSync(scorePath(pid), String(score))
  } catch {
    // The process has ended.
  }
}
