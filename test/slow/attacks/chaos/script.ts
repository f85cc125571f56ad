/** Draws the faults of a run from one seed, so that a run can be repeated. */
import type { Random } from '../../../../sim/random.ts'

export const faultKinds = [
  /** Kills all processes of a host, and restarts its daemon. */
  'kill',
  /** Kills the daemon only; its slices keep running. */
  'kill-daemon',
  /** Stops and restarts the daemon. */
  'restart',
  /** Suspends all processes of a host. */
  'stall',
  /** Suspends its slices only. */
  'stall-slices',
  /** Cuts the host's link. */
  'cut',
  /** Drops the packets that the host sends, but not those that it receives. */
  'mute',
  /** Drops the packets from one host to another, but not those in the other direction. */
  'one-way'
] as const
export type FaultKind = (typeof faultKinds)[number]

export interface Fault {
  readonly kind: FaultKind
  /** Start and duration; the start counts from that of the round. */
  readonly atMs: number
  readonly forMs: number
  /** Indices of hosts; `other` is used by `one-way` only. */
  readonly host: number
  readonly other: number
}

/** Ranges of the random values. */
const faultsPerRound = { least: 3, most: 7 }
const everyMs = 2_500
const shortestMs = 200
/** Half of the faults last less than 400 ms, which is no failure; the others can exceed every time-out. */
const longestMs = 6_000

/** Returns the faults of one round. */
export function drawRound(random: Random, hosts: number, kinds: readonly FaultKind[]): readonly Fault[] {
  const count = faultsPerRound.least + random.below(faultsPerRound.most - faultsPerRound.least + 1)
  const faults: Fault[] = []
  let atMs = 0
  for (let i = 0; i < count; i++) {
    atMs += random.below(everyMs)
    const host = random.below(hosts)
    const forMs = random.chance(0.5) ? random.between(shortestMs, 400) : random.between(shortestMs, longestMs)
    faults.push({
      kind: random.pick(kinds),
      atMs,
      forMs: Math.round(forMs),
      host,
      other: (host + 1 + random.below(hosts - 1)) % hosts
    })
  }
  return faults
}

export function describeFault(fault: Fault, names: readonly string[]): string {
  const other = fault.kind === 'one-way' ? ` to ${names[fault.other] ?? ''}` : ''
  return `${fault.kind} ${names[fault.host] ?? ''}${other} for ${fault.forMs} ms`
}
