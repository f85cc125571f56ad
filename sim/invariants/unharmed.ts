import { trunkPeers } from '#core/run/reconcile.ts'
import { formatMac } from '#frame/ethernet.ts'
import type { Host, World } from '../contract.ts'
import type { Frame } from '../events.ts'
import { machineMac } from '../frame-bytes.ts'
import type { Scenario } from '../scenario.ts'
import type { Invariant } from './invariant.ts'

/** Frames count from this time after the start or end of a fault. */
const graceMs = 10_000
/** The first frames of a flow pass the vSwitch, whatever its state. */
const flowStartMs = 3_000
/** The underlay has no rates, so a slow host shows as a delay: this much above the longest relayed path. */
const lateMs = 20
const maxHarmedShare = 0.02
/** Fewer frames of a pair give no meaningful share. */
const minFrames = 250

/** Two hosts with a healthy path lose under 2 % of their unicast frames while a third is lossy, slow or hung. */
export const unharmed: Invariant = {
  name: 'unharmed',
  why: 'a lossy, slow or hung host must not harm the traffic between other hosts',
  createChecker(world) {
    if (!isOtherwiseHealthy(world.scenario)) return {}
    const { delayMs, jitterMs } = world.scenario.network
    const allowedMs = 2 * (Math.max(...delayMs.flat()) + jitterMs) + lateMs
    const hostByMac = new Map(world.hosts.map((host) => [macOf(host), host]))
    const flows = new Map<string, { readonly to: string; readonly since: number }>()
    const pairs = new Map<string, { sent: number; harmed: number }>()
    const judge = (frame: Frame, to: Host): void => {
      if (frame.sentAt - world.topologyChangedAt < graceMs) return
      const name = `from host ${frame.source} to host ${to.index}`
      const pair = pairs.get(name) ?? { sent: 0, harmed: 0 }
      pairs.set(name, pair)
      pair.sent++
      if (!frame.reached.includes(to.index)) pair.harmed++
    }
    return {
      onEvent(event) {
        if (event.kind !== 'flow-sent') return
        const { lan, source, flow, sentAt } = event.frame
        const from = world.host(source)
        if (flow === undefined || hostByMac.get(flow.from) !== from) return
        const current = flows.get(`${lan} ${source}`)
        if (current?.to !== flow.to) return void flows.set(`${lan} ${source}`, { to: flow.to, since: sentAt })
        const to = hostByMac.get(flow.to)
        if (to === undefined || to === from || sentAt - current.since < flowStartMs) return
        if (isProtected(world, lan, from, to)) world.clock.after(allowedMs, () => judge(event.frame, to))
      },
      onEnd() {
        for (const [name, { sent, harmed }] of pairs)
          if (sent >= minFrames && harmed >= maxHarmedShare * sent)
            world.violate('unharmed', `${harmed} of ${sent} frames ${name} were lost or late`)
      }
    }
  }
}

/** Returns whether a scenario has flows, and only unwell hosts can lose or delay their frames. */
export function isOtherwiseHealthy({ flows, network, stalls, steps }: Scenario): boolean {
  const isCalm = network.loss === 0 && network.measuredMs === undefined && stalls === null
  const hasOtherFaults = steps.some(({ fault }) => !['impair', 'stall', 'nat'].includes(fault.kind))
  return flows !== undefined && isCalm && !hasOtherFaults
}

/** Returns whether a third host is unwell, two hosts have a path without it, and some vSwitch can renew their grants. */
function isProtected(world: World, lan: number, from: Host, to: Host): boolean {
  const { network, scenario } = world
  const { hosts = [], candidates = [] } = scenario.lans[lan] ?? {}
  const isHung = (index: number): boolean => world.host(index).threads.worker.stalled
  const well = hosts.filter((index) => isWell(world, index))
  if (well.length === hosts.length || candidates.every(isHung)) return false
  if (!well.includes(from.index) || !well.includes(to.index)) return false
  // The simulator has no relays in daemons, so a relay needs a trunk to both hosts.
  const relays = well.filter((index) => trunkPeers(from.index, candidates, hosts).includes(index))
  const canRelay = (index: number): boolean =>
    network.connects(from.index, index) && network.connects(index, to.index)
  return network.connects(from.index, to.index) || relays.some(canRelay)
}

export function isWell(world: World, index: number): boolean {
  return !world.host(index).threads.worker.stalled && world.network.impairmentOf(index) === undefined
}

function macOf({ index }: Host): string {
  const { high, low } = machineMac(index)
  return formatMac(high, low)
}
