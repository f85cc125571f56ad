import type { HostKey, Mac } from '#core/base/ids.ts'
import { echoTimeoutMs, leaseMs, lingerMs } from '#core/shortcuts/types.ts'
import { maxWeatherStallMs } from '../inject-fault.ts'
import { hasMemberShortcuts, memberMac } from '../members.ts'
import type { Invariant } from './invariant.ts'

/** The longest life of a grant, with the delays of its message and of samples. Stalls stop a host's clock. */
const allowedMs = leaseMs + lingerMs + echoTimeoutMs + 4 * maxWeatherStallMs

/** A frame on a shortcut has a source and a destination that a vSwitch has just assigned to these two hosts, or the records. */
export const granted: Invariant = {
  name: 'granted',
  why: 'no vSwitch sees these frames: a forged source or a superseded port would go unnoticed',
  createChecker(world) {
    if (world.scenario.flows === undefined) return {}
    /** The MACs that each host's election has assigned to others, by `host lan`. */
    const assigned = new Map<string, Map<HostKey, readonly Mac[]>>()
    /** When an active vSwitch last assigned a MAC to a host, by `lan host mac`. */
    const confirmedAt = new Map<string, number>()
    const confirm = (host: number, lan: number): void => {
      for (const [owner, macs] of assigned.get(`${host} ${lan}`) ?? [])
        for (const mac of macs) confirmedAt.set(`${lan} ${owner} ${mac}`, world.clock.now)
    }
    const isActive = (host: number, lan: number): boolean =>
      world.host(host).running && world.host(host).slice.lans.get(lan)?.view.role === 'active'
    return {
      onSample() {
        for (const [lan, { candidates }] of world.scenario.lans.entries())
          for (const host of candidates) if (isActive(host, lan)) confirm(host, lan)
      },
      onEvent(event) {
        if (event.kind === 'effect' && event.effect.kind === 'fdb') {
          const key = `${event.host} ${event.lan}`
          assigned.set(
            key,
            (assigned.get(key) ?? new Map<HostKey, readonly Mac[]>()).set(
              event.effect.peer,
              event.effect.macs
            )
          )
        }
        if ((event.kind === 'effect' || event.kind === 'view') && isActive(event.host, event.lan))
          confirm(event.host, event.lan)
        if (event.kind !== 'flow-delivered' || !event.isDirect) return
        const { lan, source, flow, sentAt } = event.frame
        const ends = [
          [world.host(source), flow?.from],
          [world.host(event.host), flow?.to]
        ] as const
        const resumedAt = Math.max(...ends.map(([host]) => host.threads.worker.resumedAt))
        for (const [host, mac] of ends) {
          if (hasMemberShortcuts(world, host) && mac === memberMac(host.index)) continue
          const at = confirmedAt.get(`${lan} ${host.key} ${mac}`)
          if (at === undefined || sentAt - Math.max(at, resumedAt) > allowedMs)
            world.violate(
              'granted',
              `a shortcut carried a frame of ${mac} on host ${host.index}, which no vSwitch confirms`
            )
        }
      }
    }
  }
}
