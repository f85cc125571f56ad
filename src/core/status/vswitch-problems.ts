/** Describes why a vLAN has no vSwitch, and which of its hosts can lose it. */
import { trustedCandidates } from '../access/policy.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import type { MeshView } from '../records/view.ts'
import type { Spec } from '../spec/spec.ts'
import { followsFirstCandidatesOnly, lanMembers, switchCandidates } from '../run/reconcile.ts'

/** Hosts and vLANs that one message names. */
const maxNamed = 5

export interface Problem {
  readonly what: string
  readonly remedy: string
}

type NameOf = (host: HostId) => string

/** Returns the hosts that may become the vSwitch of a vLAN. */
export function eligibleHosts(spec: Spec, name: string): readonly HostId[] {
  const lan = findByName(spec.lans, name)
  return lan === undefined ? [] : trustedCandidates(spec, lan, lanMembers(spec, name))
}

export function missingVswitchProblem(spec: Spec, lan: string, nameOf: NameOf): Problem {
  const names = eligibleHosts(spec, lan).map(nameOf)
  const hosts = names.length === 1 ? 'the only eligible host' : 'an eligible host'
  return {
    what: `${titleOf(spec, lan)} has no vSwitch`,
    remedy:
      names.length === 0
        ? 'name one of its hosts in `vswitch:`'
        : `start or reconnect ${hosts}: ${listFirst(names, maxNamed)}`
  }
}

/** Returns a problem for each set of hosts that cannot follow the living candidates of a large vLAN. */
export function olderHostProblems(spec: Spec, view: MeshView, nameOf: NameOf): Problem[] {
  const affected = spec.lans.flatMap((lan) => {
    const members = lanMembers(spec, lan.name)
    const eligible = trustedCandidates(spec, lan, members)
    const first = switchCandidates(eligible, members)
    if (first.length === eligible.length) return []
    // One of the first hosts always has a candidate: itself.
    const older = members.filter((host) => !first.includes(host) && followsFirstCandidatesOnly(view, host))
    return older.length === 0 ? [] : [{ lan: titleOf(spec, lan.name), older, first }]
  })
  const groups = Map.groupBy(affected, ({ older, first }) => `${older.join()} ${first.join()}`)
  return Array.from(groups.values(), (group) => {
    const { older, first } = group[0] as (typeof affected)[number]
    const lans = listFirst(
      group.map(({ lan }) => lan),
      maxNamed
    )
    const names = listFirst(older.map(nameOf).toSorted(), maxNamed)
    return {
      what: `hosts before release 0.4.0 (${names}) lose ${lans} while ${first.map(nameOf).join(', ')} are all off`,
      remedy: 'upgrade and reboot these hosts, since a running VIOLIN keeps its release'
    }
  })
}

/** Users know the vLAN of a private network by the name of the network. */
function titleOf({ name, admit, lans }: Spec, lan: string): string {
  return admit !== undefined && lans.length === 1 ? name : lan
}
