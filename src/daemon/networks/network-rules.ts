/** Reports the access rules of a private network, and their decision about a connection. */
import { withDiagnoses } from '#api/diagnoses.ts'
import { accessWarnings } from '#core/access/bind.ts'
import { explain } from '#core/access/explain.ts'
import { describeRule } from '#core/access/rule-set.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { AccessExplanation, AccessQuestion, NetworkRules } from '#api/access.ts'
import type { Slices } from '../slices/slices.ts'
import { joinedOrOwned } from './find-network.ts'

type Parts = Parameters<typeof joinedOrOwned>[0] & { readonly slices: Slices }

/** Returns the rules with the counters of this host. Throws ViolinError. */
export async function showRules(parts: Parts, name: string | undefined): Promise<NetworkRules> {
  const { id, spec } = networkOf(parts, name)
  if (spec.access === undefined) return { name: spec.name, access: null }
  const { groups = {}, rules = [], vswitch = null } = spec.access
  const counters = await parts.slices.get(id)?.call('counters', {})
  const counted = counters?.lans.find(({ access }) => access !== undefined)?.access
  return {
    name: spec.name,
    access: withDiagnoses(
      {
        groups,
        rules: rules.map((rule, index) => ({
          text: describeRule(rule),
          allows: rule.action === undefined,
          frames: counted?.rules[index] ?? null
        })),
        drops:
          counted === undefined
            ? null
            : { unmatched: counted.unmatched, forged: counted.forged, unsupported: counted.unsupported },
        vswitch,
        warnings: []
      },
      { warnings: accessWarnings(spec) }
    )
  }
}

/** Throws ViolinError. */
export function explainAccess(parts: Parts, { name, from, to, port }: AccessQuestion): AccessExplanation {
  const { spec } = networkOf(parts, name)
  return { name: spec.name, from, to, port, ...explain(spec, from, to, port) }
}

function networkOf(parts: Parts, name: string | undefined): Pick<ViolinView, 'id'> & { readonly spec: Spec } {
  const violin = joinedOrOwned(parts, name)
  if (violin?.spec != null) return { id: violin.id, spec: violin.spec }
  throw new ViolinError(
    'not-running-here',
    `this host is not in ${name === undefined ? 'exactly one private network' : `a private network ${name}`}`,
    `name one${name === undefined ? ' with --network' : ''} that \`violin network list\` shows with an address`
  )
}
