/** Draws a schedule of faults from a seed. It has the shapes with which Jepsen finds bugs. Pure. */

export const randomKinds = ['partition', 'kill', 'pause', 'crash'] as const
export type RandomKind = (typeof randomKinds)[number]

type Group = readonly string[]

export type DrawnFault =
  | { readonly kind: 'partition'; readonly groups: readonly [Group, Group] }
  | { readonly kind: Exclude<RandomKind, 'partition'>; readonly machines: Group }

/** One fault, which ends before the next one begins. */
export interface Round {
  /** Counts from 1. */
  readonly number: number
  readonly fault: DrawnFault
  readonly atMs: number
  readonly lastsMs: number
}

export interface RandomPlan {
  readonly kinds: readonly RandomKind[]
  /** A partition needs two. */
  readonly machines: Group
  readonly everyMs: number
  readonly forMs: number
}

/** Each fault begins in the first half of its interval, and ends within it. */
export function drawRounds({ kinds, machines, everyMs, forMs }: RandomPlan, seed: number): Round[] {
  const below = randomIntegers(seed)
  return Array.from({ length: Math.floor(forMs / everyMs) }, (_, index) => {
    const order = machines.map((name) => ({ name, rank: below(2 ** 32) })).toSorted((a, b) => a.rank - b.rank)
    const shuffled = order.map(({ name }) => name)
    const kind = kinds[below(kinds.length)] as RandomKind
    const shapes: readonly DrawnFault[] =
      kind === 'partition'
        ? partitionsOf(shuffled).map((groups) => ({ kind, groups }))
        : victimsOf(shuffled).map((victims) => ({ kind, machines: victims }))
    const halfMs = Math.floor(everyMs / 2)
    return {
      number: index + 1,
      fault: shapes[below(shapes.length)] as DrawnFault,
      atMs: index * everyMs + below(halfMs),
      lastsMs: halfMs
    }
  })
}

/** One against the rest, halves, and halves with a bridge: a machine that still reaches both. */
function partitionsOf(machines: Group): [Group, Group][] {
  const half = Math.floor(machines.length / 2)
  const split = (end: number, start: number): [Group, Group] => [
    machines.slice(0, end).toSorted(),
    machines.slice(start).toSorted()
  ]
  return [split(1, 1), split(half, half), ...(machines.length > 2 ? [split(half, half + 1)] : [])]
}

/** One, a majority, and all at once. */
function victimsOf(machines: Group): Group[] {
  return [1, Math.floor(machines.length / 2) + 1, machines.length].map((count) =>
    machines.slice(0, count).toSorted()
  )
}

/** Returns a function that draws an integer below its argument, by SplitMix32. A change would change the schedules of all seeds. */
function randomIntegers(seed: number): (limit: number) => number {
  let state = seed
  return (limit) => {
    state = (state + 0x9e37_79b9) | 0
    let hash = Math.imul(state ^ (state >>> 16), 0x21f0_aaad)
    hash = Math.imul(hash ^ (hash >>> 15), 0x735a_2d97)
    return Math.floor((((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32) * limit)
  }
}
