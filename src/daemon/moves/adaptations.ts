/**
 * Moves vSwitches and routers of this host's VIOLINs when other hosts have had shorter paths for some time.
 * core/layout/placement/adapt.ts decides.
 */
import { Adaptation, checkIntervalMs, type Move } from '#core/layout/placement/adapt.ts'
import { roundTripsBetween } from '#core/layout/placement/distances.ts'
import { hasUsualCandidates } from '#core/layout/editable-topology.ts'
import { entityOf, withFirstCandidate, withMove } from '#core/layout/edits.ts'
import { hostUnsuitableReason, slowsDown } from '#core/layout/placement/placement.ts'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedRunner, hostWithFiles } from '#core/run/claims.ts'
import { vswitchOrder } from '#core/records/vswitch-order.ts'
import { lanMembers, namedHosts, switchCandidates } from '#core/run/reconcile.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { Settings } from '../local/settings.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Loads } from '../peers/loads.ts'
import type { Images } from '../images/images.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import type { Moves } from './moves.ts'
import { measuredRoundTrips } from '../status/paths.ts'
import type { Violins } from '../status/violins.ts'

export interface AdaptationsParts extends HostParts<'records' | 'peers' | 'eventLog'> {
  readonly self: HostId
  readonly loads: Pick<Loads, 'placementHosts' | 'forViolin'>
  readonly violins: Pick<Violins, 'trunksOf'>
  readonly images: Pick<Images, 'needsOf'>
  readonly changes: ViolinEditor
  readonly moves: Moves
  readonly settings: Pick<Settings, 'adaptAfterMs'>
}

export class Adaptations {
  readonly #parts: AdaptationsParts
  readonly #byViolin = new Map<ViolinId, Adaptation>()
  #isChecking = false
  #checkedAtMs = -Infinity

  constructor(parts: AdaptationsParts) {
    this.#parts = parts
  }

  /** Checks all VIOLINs of this host if it is time, and makes the moves that are due. Call it every second. */
  async check(nowMs: number): Promise<void> {
    const { adaptAfterMs } = this.#parts.settings
    // A check asks every host. A quiet host has only private networks, whose vSwitch carries few frames.
    const intervalMs = this.#parts.records.isQuiet ? adaptAfterMs : checkIntervalMs(adaptAfterMs)
    if (this.#isChecking || nowMs - this.#checkedAtMs < intervalMs) return
    this.#isChecking = true
    this.#checkedAtMs = nowMs
    try {
      const { view } = this.#parts.records
      for (const violin of this.#byViolin.keys()) if (!view.violins.has(violin)) this.#byViolin.delete(violin)
      for (const violin of view.violins.values())
        // Several hosts can have the owner's key, but only one of them may decide.
        if (violin.ownerHost === this.#parts.self && violin.spec !== null)
          await this.#checkOne(violin, violin.spec, nowMs)
    } finally {
      this.#isChecking = false
    }
  }

  async #checkOne(violin: ViolinView, spec: Spec, nowMs: number): Promise<void> {
    const { records, loads, violins, settings, eventLog } = this.#parts
    const named = namedHosts(spec)
    if (spec.placement === 'fixed' || named.length < 2) return
    const [members, trunks] = await Promise.all([loads.placementHosts(named), violins.trunksOf(violin)])
    const hosts = new Map(loads.forViolin(violin, members).map((host) => [host.id, host]))
    const needs = await this.#parts.images.needsOf(spec.entities.map(({ name, image }) => [name, image.hash]))
    const roundTrip = roundTripsBetween(members, measuredRoundTrips(trunks)) ?? (() => 0)
    const runs = records.view.runs.get(violin.id) ?? new Map()
    const order = vswitchOrder(spec, records.view.members)
    const adaptation = this.#byViolin.getOrInsertComputed(violin.id, () => new Adaptation())
    const move = adaptation.check(
      {
        spec,
        hosts: new Map(
          spec.entities.flatMap((entity) => {
            const host = expectedRunner(runs, entity)
            return host === null || entity.stopped === true ? [] : [[entity.name, host]]
          })
        ),
        candidates: (lan) => {
          // The owner chose another list of candidates, and their order.
          if (!hasUsualCandidates(spec, lan)) return []
          const { hosts: eligible = lan.hosts, lastChoices = [] } = order?.lan === lan.name ? order : {}
          const available = eligible.filter(
            (host) => hosts.get(host)?.available === true && !lastChoices.includes(host)
          )
          return switchCandidates(available, lanMembers(spec, lan.name))
        },
        hasRoom: (id, router) => {
          const host = hosts.get(id)
          return (
            host !== undefined &&
            !slowsDown(router, hosts.get(expectedRunner(runs, router) ?? id), host) &&
            hostUnsuitableReason({ ...router, needs: needs.get(router.name) }, host) === null
          )
        },
        roundTrip
      },
      nowMs,
      settings.adaptAfterMs
    )
    if (move === null) return
    try {
      await this.#carryOut(violin, move)
    } catch (error: unknown) {
      eventLog.add('not-adapted', violin, `${describe(move)} failed: ${errorData(error).message}`)
    }
  }

  async #carryOut(violin: ViolinView, move: Move): Promise<void> {
    const { changes, moves, peers, eventLog } = this.#parts
    const changed = await changes.change(violin.id, (spec, { runs }) =>
      move.kind === 'vswitch'
        ? withFirstCandidate(spec, move.lan, move.to)
        : withMove(spec, move.entity, move.to, hostWithFiles(runs, entityOf(spec, move.entity)))
    )
    // Hosts that the version does not reach get it later, as after every change.
    for await (const _warning of changes.distribute(changed));
    if (move.kind === 'vswitch') await moves.moveVswitch(violin.id, move.lan, move.to)
    const saved = `, which saves ${Math.round(move.savedMs)} ms per port`
    eventLog.add('adapted', violin, `${describe(move)} to ${peers.nameOf(move.to)}${saved}`)
  }
}

function describe(move: Move): string {
  return move.kind === 'vswitch' ? `move of the vSwitch of ${move.lan}` : `move of ${move.entity}`
}
