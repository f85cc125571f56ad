/** Lists the faults of a VIOLIN. The id of a fault follows from its kind and its groups, so no host has to assign it. */
import { fnv1a } from '../base/derive.ts'
import { describePathRule, isPartition, type PathRule } from '../spec/path-rules.ts'
import { type MachineFaults, singleFaults } from './machine-faults.ts'

export interface ActiveFault {
  /** Such as `partition-5c1e9a` or `pause-db1`. */
  readonly id: string
  readonly description: string
  /** Milliseconds since 1970; absent: it lasts until it is healed. */
  readonly endsAt?: number
}

interface Faulty {
  readonly faults?: readonly PathRule[]
  readonly entities: readonly { readonly name: string; readonly faults?: MachineFaults }[]
}

export function listFaults({ faults: rules = [], entities }: Faulty): ActiveFault[] {
  const all = [
    ...rules.map((rule) => ({ id: ruleId(rule), description: describePathRule(rule), endsAt: rule.endsAt })),
    ...entities.flatMap(({ name, faults }) => singleFaults(name, faults))
  ]
  return all.map(({ id, description, endsAt }) => ({
    id,
    description,
    ...(endsAt !== undefined && { endsAt })
  }))
}

export function ruleId(rule: PathRule): string {
  const groups = [rule.from, rule.to].map((group) => group.toSorted().join())
  const hash = fnv1a(JSON.stringify([rule.oneWay ? groups : [groups.toSorted()], rule.port]))
  return `${isPartition(rule) ? 'partition' : 'delay'}-${(hash >>> 8).toString(16).padStart(6, '0')}`
}

export function isRuleId(id: string): boolean {
  return /^(partition|delay)-/.test(id)
}
