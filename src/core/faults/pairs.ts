/** Expands the rules of a VIOLIN to the conditions between each two machines. */
import { entitiesOn } from '../spec/lan-index.ts'
import { parseLinkParameter } from '../spec/link.ts'
import { isPartition, type PathRule } from '../spec/path-rules.ts'
import type { Spec } from '../spec/spec.ts'

/** Maximum number of directions between two machines that all rules cover together. */
export const maxPathPairs = 100_000

export interface PathConditions {
  /** With this, the others are 0. */
  readonly isCut: boolean
  readonly delayUs: number
  readonly jitterUs: number
  readonly lossPpm: number
  /** Absent: unlimited. */
  readonly rateBps?: number
  /** Of the random decisions; absent: they differ in each run. */
  readonly seed?: number
}

type Layout = Pick<Spec, 'entities' | 'delays' | 'faults'>

export function rulesOf({ delays = [], faults = [] }: Layout): PathRule[] {
  return [...delays, ...faults]
}

/** Returns the machines of a group. A name that an edit has removed has none. */
export function machinesOf({ entities }: Layout, group: readonly string[]): string[] {
  const named = new Set(group)
  const onLans = group.flatMap((lan) => entitiesOn(entities, lan).filter(({ kind }) => kind === 'host'))
  const machines = [...entities.filter(({ name }) => named.has(name)), ...onLans]
  return [...new Set(machines.map(({ name }) => name))]
}

/** Returns the vLANs on which a partition must know the port that sent a frame. */
export function partitionedLans(spec: Layout): Set<string> {
  const groups = (spec.faults ?? []).flatMap(({ from, to, anyMac }) => (anyMac ? [...from, ...to] : []))
  const machines = new Set(machinesOf(spec, groups))
  return new Set(
    spec.entities.flatMap(({ name, nics }) => (machines.has(name) ? nics.map(({ lan }) => lan) : []))
  )
}

/** Returns the rules that apply to the packets between two machines, in either direction. */
export function rulesBetween(spec: Layout, one: string, other: string): PathRule[] {
  return rulesOf(spec).filter((rule) => {
    const from = machinesOf(spec, rule.from)
    const to = machinesOf(spec, rule.to)
    return (from.includes(one) && to.includes(other)) || (from.includes(other) && to.includes(one))
  })
}

export function countPairs(spec: Layout): number {
  const sizeOf = ({ from, to, oneWay }: PathRule): number =>
    machinesOf(spec, from).length * machinesOf(spec, to).length * (oneWay ? 1 : 2)
  return rulesOf(spec).reduce((sum, rule) => sum + sizeOf(rule), 0)
}

/** Returns the conditions by receiver and sender. Those of several rules add up. A record above the limit has none. */
export function conditionsByReceiver(spec: Layout): Map<string, Map<string, PathConditions>> {
  const receivers = new Map<string, Map<string, PathConditions>>()
  if (countPairs(spec) > maxPathPairs) return receivers
  for (const rule of rulesOf(spec)) {
    const from = new Set(machinesOf(spec, rule.from))
    const to = new Set(machinesOf(spec, rule.to))
    const own = conditionsOf(rule)
    for (const receiver of new Set([...to, ...(rule.oneWay ? [] : from)])) {
      const senders = receivers.getOrInsertComputed(receiver, () => new Map<string, PathConditions>())
      // A machine can be in both groups.
      const others = new Set([
        ...(to.has(receiver) ? from : []),
        ...(from.has(receiver) && !rule.oneWay ? to : [])
      ])
      others.delete(receiver)
      for (const sender of others) senders.set(sender, sum(senders.get(sender), own))
    }
  }
  return receivers
}

function conditionsOf(rule: PathRule): PathConditions {
  return {
    isCut: isPartition(rule),
    delayUs: parseLinkParameter('delay', rule.delay ?? '0') ?? 0,
    jitterUs: parseLinkParameter('jitter', rule.jitter ?? '0') ?? 0,
    lossPpm: parseLinkParameter('loss', rule.loss ?? '0') ?? 0,
    ...(rule.rate !== undefined && { rateBps: parseLinkParameter('rate', rule.rate) as number }),
    ...(rule.seed !== undefined && { seed: rule.seed })
  }
}

function sum(one: PathConditions | undefined, other: PathConditions): PathConditions {
  if (one === undefined || other.isCut) return other
  if (one.isCut) return one
  const rateBps = Math.min(one.rateBps ?? Infinity, other.rateBps ?? Infinity)
  return {
    ...other,
    ...one,
    ...(rateBps < Infinity && { rateBps }),
    delayUs: one.delayUs + other.delayUs,
    jitterUs: one.jitterUs + other.jitterUs,
    lossPpm: Math.round(one.lossPpm + other.lossPpm - (one.lossPpm * other.lossPpm) / 1e6)
  }
}
