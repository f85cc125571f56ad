/** Gives the seed of an experiment to its links and delays that make random decisions. */
import type { ExperimentStep } from '#core/run/experiment.ts'
import type { LinkChange } from '#core/spec/link.ts'
import { isRandom } from '#core/spec/link/conditions.ts'
import type { PathRule } from '#core/spec/path-rules.ts'
import type { Topology } from '#core/spec/spec.ts'

/** Returns the experiment with a seed in each such link of its topology and of its steps. A link keeps its own seed. */
export function withLinkSeeds<
  S extends { readonly topology: Topology; readonly steps: readonly ExperimentStep[] }
>(scenario: S, seed: number): S {
  const { topology } = scenario
  const seeded = <Link extends LinkChange>(link: Link, own = seed): Link =>
    [link, link.send ?? {}, link.receive ?? {}].some(isRandom) ? { seed: own, ...link } : link
  const seededRule = (rule: PathRule): PathRule =>
    (rule.loss ?? rule.jitter) === undefined ? rule : { seed, ...rule }
  const entities = topology.entities.map((entity) => ({
    ...entity,
    nics: entity.nics.map((nic) => (nic.link === undefined ? nic : { ...nic, link: seeded(nic.link) }))
  }))
  const steps = scenario.steps.map((step) => {
    const { action } = step
    if (action.kind === 'fault' && 'rule' in action.fault)
      return {
        ...step,
        action: { ...action, fault: { ...action.fault, rule: seededRule(action.fault.rule) } }
      }
    if (action.kind !== 'link') return step
    const nics = entities.find(({ name }) => name === action.entity)?.nics
    const own = nics?.find(({ name }) => name === action.nic)?.link?.seed
    return { ...step, action: { ...action, set: seeded(action.set, own) } }
  })
  const delays = topology.delays?.map(seededRule)
  return { ...scenario, topology: { ...topology, entities, ...(delays && { delays }) }, steps }
}
