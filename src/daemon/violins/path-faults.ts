/** Changes the partitions and delays of a VIOLIN: publishes a new version, and waits until it holds at every receiver. */
import type { Service } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { receiversOf, withFault, withoutFaults } from '#core/faults/edits.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { Request } from '#api/methods.ts'
import { isRuleId, ruleId } from '#core/faults/active.ts'
import { expandGroups } from '#core/faults/groups.ts'
import { isPartition, lackOfRules, type PathRule } from '#core/spec/path-rules.ts'
import type { Records } from '../records/records.ts'
import type { Violins } from '../status/violins.ts'
import { findPreviousRelease } from './renew-slices.ts'
import type { Peers } from '../peers/peers.ts'
import { hostsWithout } from '../status/applied-version.ts'
import { formatSeconds } from '../status/state-waiter.ts'
import type { Statuses } from '../status/statuses.ts'
import type { ViolinEditor } from './editor.ts'

interface Parts {
  readonly changes: ViolinEditor
  readonly statuses: Statuses
  readonly peers: Peers
  readonly records: Records
  readonly violins: Violins
}

export class PathFaults {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Throws ViolinError. */
  async add({
    violin: name,
    fault: given,
    forMs,
    timeoutMs
  }: Request<'pathFault'>): ReturnType<Service['pathFault']> {
    const { changes, records } = this.#parts
    const edit = async (spec: Spec, current: ViolinView): Promise<Spec> => {
      const [from = [], to = []] = expandGroups(spec, [given.from, given.to])
      const rule = { ...given, from, to, ...(forMs !== undefined && { endsAt: records.now + forMs }) }
      const lacks = lackOfRules([rule])
      const lack = await findPreviousRelease(this.#parts, current, current.holders, lacks ?? '')
      if (lack !== null && lacks !== null) throw new ViolinError('refused', lack.detail, lack.remedy)
      const anyMac = lack === null && isPartition(rule)
      return withFault(spec, { ...rule, ...(anyMac && { anyMac }) })
    }
    const violin = await changes.change(name, edit, 'operator')
    const fault = violin.spec?.faults?.at(-1) as PathRule
    await this.#waitUntilApplied(violin, receiversOf(violin.spec as Spec, [fault]), timeoutMs)
    return { version: violin.version, fault }
  }

  /** Removes partitions and delays, while `healMachines` ends the other faults. Throws ViolinError. */
  async heal(
    { violin: name, ids, timeoutMs }: Request<'heal'>,
    healMachines: (violin: ViolinView, isHealed: (id: string) => boolean) => Promise<string[]>
  ): ReturnType<Service['heal']> {
    const isHealed = (id: string): boolean => ids?.includes(id) ?? true
    const edit = (spec: Spec): Spec => withoutFaults(spec, (fault) => isHealed(ruleId(fault)))
    const violin = await this.#parts.changes.change(name, edit, 'operator')
    // A host may have missed an earlier `heal`, after which the record no longer says who had faults.
    const machines = (violin.spec as Spec).entities.filter(({ by }) => by === undefined)
    const [, silent] = await Promise.all([
      this.#waitUntilApplied(violin, ids?.some(isRuleId) === false ? [] : machines, timeoutMs),
      healMachines(violin, isHealed)
    ])
    if (silent.length === 0) return { version: violin.version }
    throw new ViolinError(
      'nobody-reachable',
      `the faults of the machines on ${silent.join(', ')} remain, because no answer came from there`,
      'see `violin hosts`, and try again'
    )
  }

  async #waitUntilApplied(
    violin: ViolinView,
    receivers: readonly SpecEntity[],
    timeoutMs: number
  ): Promise<void> {
    const { changes, statuses, peers } = this.#parts
    const { name, version } = violin
    void changes.distributeInBackground(violin)
    const hosts = [...new Set(receivers.flatMap((entity) => entity.hosts))]
    let missing: readonly HostId[] = hosts
    if (hosts.length === 0) return
    for await (const latest of statuses.follow(hosts, violin.id, AbortSignal.timeout(timeoutMs))) {
      changes.assertCurrent(violin)
      missing = [...new Set(receivers.flatMap((entity) => hostsWithout(version, entity, latest)))]
      if (missing.length === 0) return
    }
    throw new ViolinError(
      'timeout',
      `${missing.map((host) => peers.nameOf(host)).join(', ')} did not apply the change within ${formatSeconds(timeoutMs)}`,
      `it holds on the other hosts, and there once they answer; see violin show ${name}`
    )
  }
}
