/** Adds and removes the partitions and delays of a VIOLIN, and checks that its hosts can enforce them. */
import { allOthers } from './groups.ts'
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import type { Mac } from '../base/ids.ts'
import { closestMatch, nearestNames } from '../base/suggest.ts'
import { isPartition, maxPathRules, type PathRule } from '../spec/path-rules.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { conditionsByReceiver, countPairs, machinesOf, maxPathPairs, rulesOf } from './pairs.ts'
import { pathTables, type UnknownSender } from './tables.ts'

/** A fault replaces one of its kind between the same groups and with the same port. Throws ViolinError. */
export function withFault(spec: Spec, fault: PathRule): Spec {
  const keyOf = (rule: PathRule): string => {
    const groups = [rule.from, rule.to].map((group) => machinesOf(spec, group).join())
    return JSON.stringify([isPartition(rule), rule.port, rule.oneWay ? groups : [groups.toSorted()]])
  }
  const faults = [...(spec.faults ?? []).filter((one) => keyOf(one) !== keyOf(fault)), fault]
  if (faults.length > maxPathRules)
    throw new ViolinError(
      'too-large',
      `${spec.name} has ${maxPathRules} partitions and delays, which is the limit`,
      `end them: violin fault heal ${spec.name}`
    )
  assertGroups(spec, fault)
  const from = machinesOf(spec, fault.from)
  const to = machinesOf(spec, fault.to)
  const inBoth = isPartition(fault) ? from.find((name) => to.includes(name)) : undefined
  if (inBoth !== undefined)
    throw new ViolinError('usage', `${inBoth} is on both sides of the partition`, 'remove it from one group')
  assertEnforceable({ ...spec, faults })
  return { ...spec, faults }
}

export function withoutFaults(spec: Spec, isHealed: (fault: PathRule) => boolean): Spec {
  const { faults = [], ...healthy } = spec
  const remaining = faults.filter((fault) => !isHealed(fault))
  return remaining.length === 0 ? healthy : { ...spec, faults: remaining }
}

/** Returns a new version of a topology with the faults of the former one. Their groups lose the machines that it removes. */
export function withFormerFaults(spec: Spec, former: Spec | null): Spec {
  const known = new Set([...spec.entities, ...spec.lans].map(({ name }) => name))
  const faults = (former?.faults ?? []).flatMap((fault) => {
    const [from = [], to = []] = [fault.from, fault.to].map((group) =>
      group.filter((name) => known.has(name))
    )
    return from.length > 0 && to.length > 0 ? { ...fault, from, to } : []
  })
  return faults.length === 0 ? spec : { ...spec, faults }
}

/** Throws ViolinError unless all rules of a VIOLIN can hold. */
export function assertPathRules(spec: Spec): void {
  if (rulesOf(spec).length === 0) return
  for (const rule of spec.delays ?? []) assertGroups(spec, rule)
  // A fault that would no longer hold has its own remedy.
  assertEnforceable(withoutFaults(spec, () => true))
}

/** Returns the machines whose ports enforce some rules. */
export function receiversOf(spec: Spec, rules: readonly PathRule[]): SpecEntity[] {
  const receivers = conditionsByReceiver({ entities: spec.entities, faults: rules })
  return spec.entities.filter(({ name }) => receivers.has(name))
}

function assertGroups(spec: Spec, { from, to }: PathRule): void {
  const known = [...spec.entities, ...spec.lans]
  for (const name of [...from, ...to]) {
    if (findByName(known, name) !== undefined) continue
    const names = known.map((one) => one.name)
    const similar = closestMatch(name, names)
    const remedy =
      similar === null ? `choose one of ${nearestNames(name, names)}` : `did you mean ${similar}?`
    throw new ViolinError('unknown-entity', `${spec.name} has no machine or vLAN ${name}`, remedy)
  }
  const empty = [from, to].find((group) => machinesOf(spec, group).length === 0)
  if (empty !== undefined)
    throw new ViolinError('usage', `${empty.join(', ') || allOthers} has no vHosts`, 'name machines')
  const machines = machinesOf(spec, [...from, ...to])
  if (machines.length === 1)
    throw new ViolinError('usage', `both groups have only ${machines.join()}`, 'name another machine')
  const nat = machines.find((name) => findByName(spec.entities, name)?.nat !== undefined)
  if (nat !== undefined)
    throw new ViolinError(
      'refused',
      `the NAT ${nat} cannot be in a group, because the machines behind it use its address`,
      'name these machines or their vLAN instead'
    )
}

/** Throws ViolinError `refused` if a rule that holds in one version of a VIOLIN would not hold in the next. */
export function assertRulesSurvive(before: Spec, after: Spec): void {
  const unknown = rulesOf(after).length === 0 ? [] : unknownSenders(after)
  const former = new Set(unknown.length === 0 ? [] : unknownSenders(before).map(({ problem }) => problem))
  const added = unknown.find(({ problem }) => !former.has(problem))
  if (added !== undefined)
    throw new ViolinError(
      'refused',
      `a partition or delay would no longer hold: ${added.problem}`,
      `first run \`violin fault heal ${after.name}\`, or change \`delays:\``
    )
}

function unknownSenders(spec: Spec): readonly UnknownSender[] {
  // The result does not depend on the MACs.
  return pathTables(spec, () => '' as Mac).unknown
}

function assertEnforceable(spec: Spec): void {
  const pairs = countPairs(spec)
  if (pairs > maxPathPairs)
    throw new ViolinError(
      'too-large',
      `the partitions and delays of ${spec.name} cover ${pairs} paths; the limit is ${maxPathPairs}`,
      'use smaller groups, or change the links of their routers'
    )
  const [unknown] = unknownSenders(spec)
  if (unknown !== undefined) throw new ViolinError('refused', unknown.problem, unknown.remedy)
}
