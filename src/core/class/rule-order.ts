/** Merges the order of the rules in the chains of iptables. Pure. */
import type { Setting } from './settings.ts'

/** The names of rules. */
export type RuleOrder = readonly string[]

export function ruleOrder(settings: readonly Setting[]): RuleOrder {
  return [...new Set(settings.flatMap(({ chain, name }) => (chain === undefined ? [] : name)))]
}

/** Returns the rules of the chains that need another order, in that order. The student's order wins if both have changed it. */
export function rulesToAppend(
  settings: readonly Setting[],
  orders: { readonly former: RuleOrder; readonly own: RuleOrder; readonly next: RuleOrder }
): Setting[] {
  return [...Map.groupBy(settings, ({ chain }) => chain)].flatMap(([chain, rules]) => {
    if (chain === undefined) return []
    const inChain = (order: RuleOrder): string[] => order.filter((name) => name.includes(`${chain} `))
    const former = inChain(orders.former)
    const own = inChain(orders.own)
    const next = inChain(orders.next)
    const common = (a: RuleOrder, b: RuleOrder): string => a.filter((name) => b.includes(name)).join()
    const order =
      common(former, own) === common(own, former)
        ? withAdded(next, own, former)
        : withAdded(own, next, former)
    const sorted = rules.toSorted((a, b) => order.indexOf(a.name) - order.indexOf(b.name))
    return sorted.every((rule, at) => rule === rules[at]) ? [] : sorted
  })
}

/** A rule that `other` has appended stays last, and one that it has inserted follows its predecessor. */
function withAdded(order: RuleOrder, other: RuleOrder, former: RuleOrder): RuleOrder {
  const merged = [...order]
  const lastFormer = other.findLastIndex((name) => former.includes(name))
  let place = 0
  for (const [at, name] of other.entries()) {
    if (!merged.includes(name)) merged.splice(at > lastFormer ? merged.length : place, 0, name)
    place = merged.indexOf(name) + 1
  }
  return merged
}
