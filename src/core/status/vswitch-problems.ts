/** Describes why a vLAN has no vSwitch. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { trustedCandidates } from '../access/policy.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import type { Spec } from '../spec/spec.ts'
import { lanMembers } from '../run/reconcile.ts'

/** Hosts that one message names. */
const maxNamed = 5

type NameOf = (host: HostId) => string

/** Returns the hosts that may become the vSwitch of a vLAN. */
export function eligibleHosts(spec: Spec, name: string): readonly HostId[] {
  const lan = findByName(spec.lans, name)
  return lan === undefined ? [] : trustedCandidates(spec, lan, lanMembers(spec, name))
}

export function missingVswitchProblem(spec: Spec, lan: string, nameOf: NameOf): Diagnosis {
  const names = eligibleHosts(spec, lan).map(nameOf)
  const hosts = names.length === 1 ? 'the only eligible host' : 'an eligible host'
  return {
    detail: `${titleOf(spec, lan)} has no vSwitch`,
    remedy:
      names.length === 0
        ? 'name one of its hosts in `vswitch:`'
        : `start or reconnect ${hosts}: ${listFirst(names, maxNamed)}`
  }
}

/** Users know the vLAN of a private network by the name of the network. */
function titleOf({ name, admit, lans }: Spec, lan: string): string {
  return admit !== undefined && lans.length === 1 ? name : lan
}
