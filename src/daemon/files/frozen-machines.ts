/**
 * Thaws a machine that is frozen for a move if that move has failed. Only the new host knows that, so this host asks it.
 * While that host does not answer and is not lost, its machine may be starting, and the one here stays frozen.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { EntityRun } from '#slice/status.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { machineRequest, openTimeoutMs } from './machine-streams.ts'
import type { PlannedRestarts } from './planned-restarts.ts'
import type { SliceRenewals } from './slice-renewals.ts'

const askEveryMs = 500
const moveStateProtocol = jsonProtocol('move-state', machineRequest, z.boolean())

export interface FrozenMachinesParts extends HostParts<'records' | 'mesh' | 'slices'> {
  readonly self: HostId
  readonly isLost: (host: HostId) => boolean
  /** Returns the freeze of a machine on this host, as its slice has last reported it. */
  readonly freezeOf: (violin: ViolinId, entity: string) => EntityRun['freeze']
  /** Returns whether this host runs a machine, or may start it with the files that it has. */
  readonly mayRun: (violin: ViolinId, entity: string) => boolean
  readonly restarts: Pick<PlannedRestarts, 'isPending'>
  readonly renewals: Pick<SliceRenewals, 'isPending'>
}

export class FrozenMachines {
  readonly #parts: FrozenMachinesParts
  /** The ids of the freezes. */
  readonly #watched = new Set<string>()

  constructor(parts: FrozenMachinesParts) {
    this.#parts = parts
    moveStateProtocol.serve(parts.mesh, ({ violin, entity }, from) => {
      const id = violin as ViolinId
      return Promise.resolve(this.#isListed(from, id, entity) && parts.mayRun(id, entity))
    })
  }

  /** Follows the move of a machine, if it is frozen for one. Never rejects. */
  async watch(violin: ViolinId, entity: string): Promise<void> {
    const { freezeOf, mayRun, slices } = this.#parts
    const freeze = freezeOf(violin, entity)
    if (freeze === undefined || this.#watched.has(freeze.id)) return
    this.#watched.add(freeze.id)
    await sleep(askEveryMs, undefined, { ref: false })
    while (freezeOf(violin, entity)?.id === freeze.id) {
      try {
        if ((await this.#hasGivenUp(freeze.movesTo, violin, entity)) && mayRun(violin, entity))
          await slices.get(violin)?.call('thaw', { entity, freeze: freeze.id })
      } catch {
        // That host or the slice did not answer, and is asked again.
      }
      await sleep(askEveryMs, undefined, { ref: false })
    }
    this.#watched.delete(freeze.id)
  }

  async #hasGivenUp(host: HostId, violin: ViolinId, entity: string): Promise<boolean> {
    const { self, mesh, records, isLost, restarts, renewals } = this.#parts
    if (host === self) return !restarts.isPending(violin, entity) && !renewals.isPending(violin)
    if (isLost(host) || !this.#isListed(host, violin, entity)) return true
    const signal = AbortSignal.timeout(openTimeoutMs)
    if (await moveStateProtocol.ask(mesh, host, { violin, entity }, signal)) return false
    // That host may have passed the machine on. These records then end the one here.
    await records.sync.run(host, [violin], signal)
    return true
  }

  #isListed(host: HostId, violin: ViolinId, entity: string): boolean {
    const { entities = [] } = this.#parts.records.view.violins.get(violin)?.spec ?? {}
    return findByName(entities, entity)?.hosts.includes(host) === true
  }
}
