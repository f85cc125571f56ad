import type { World } from '../contract.ts'
import type { LanPlan } from '../scenario.ts'
import type { Invariant } from './invariant.ts'
import { isOtherwiseHealthy, isWell } from './unharmed.ts'

/** Time for the surveys and trials. A trial can fail while the candidate still uses the unwell host as its relay. */
const handoverMs = 30_000
/** From this loss or delay on, the edges clearly hear a host badly. */
const clearLoss = 0.15
const clearDelayMs = 100
/** Rival actives that took over at the same time have met by then. */
const establishedMs = 5_000

/** A vSwitch leaves an unwell host, and stays on a healthy one as long as the other host is unwell. */
export const performing: Invariant = {
  name: 'performing',
  why: 'broadcast frames and new flows depend on the vSwitch, and each move of it is a risk',
  createChecker(world) {
    if (!isOtherwiseHealthy(world.scenario)) return {}
    /** For each vLAN: the host that most healthy hosts follow, and since when. */
    const holders = new Map<number, { readonly host: number; readonly since: number }>()
    return {
      onSample() {
        const { now } = world.clock
        for (const [lan, plan] of world.scenario.lans.entries()) {
          const host = followedByMost(world, lan, plan)
          if (host === null) continue
          const former = holders.get(lan)
          if (former?.host !== host) holders.set(lan, { host, since: now })
          if (!plan.hosts.some((index) => isClearlyUnwell(world, index))) continue
          const wasEstablished = former !== undefined && now - former.since > establishedMs
          if (wasEstablished && former.host !== host && isWell(world, former.host))
            world.violate('performing', `vLAN ${lan} left the healthy host ${former.host} for host ${host}`)
          const isOverdue = now - world.topologyChangedAt > handoverMs && isClearlyUnwell(world, host)
          if (isOverdue && plan.candidates.some((index) => isWell(world, index)))
            world.violate('performing', `the unwell host ${host} still switches vLAN ${lan}`)
        }
      }
    }
  }
}

function followedByMost(world: World, lan: number, { hosts }: LanPlan): number | null {
  const actives = hosts
    .filter((index) => isWell(world, index))
    .map((index) => world.host(index).slice.lans.get(lan)?.view.active ?? null)
  const most = actives.find((key) => 2 * actives.filter((other) => other === key).length > actives.length)
  return most === undefined || most === null || actives.length < 2 ? null : world.hostByKey(most).index
}

function isClearlyUnwell(world: World, index: number): boolean {
  const { loss = 0, delayMs = 0 } = world.network.impairmentOf(index) ?? {}
  const usualDelayMs = Math.max(...world.scenario.network.delayMs.flat())
  return (
    world.host(index).threads.worker.stalled || loss >= clearLoss || delayMs >= clearDelayMs + usualDelayMs
  )
}
