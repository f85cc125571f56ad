/** Follows the way from this host to an entity and to its vLANs, step by step. */
import type { FrameWay, Show, ShowEntity } from '#api/results.ts'
import { formatRate } from '#picture/rates.ts'
import { milliseconds } from '#terminal/table.ts'
import { describePath, formatLoss } from './path.ts'

export interface Step {
  /** What is checked: the entity, or one of its vNICs. */
  readonly of: string
  readonly works: boolean
  /** The result, or the reason why the step fails. */
  readonly text: string
}

/** Returns the state of an entity, and how the frames of each vNIC reach the vSwitch of its vLAN. */
export function entitySteps(show: Show, entity: ShowEntity): readonly Step[] {
  const { name, host, state, reason } = entity
  const isRunning = state === 'running'
  const where = host === null ? '' : ` on ${host}`
  const machine = {
    of: name,
    works: isRunning,
    text: `${state}${where}${reason === '' ? '' : `: ${reason}`}`
  }
  return isRunning ? [machine, ...entity.nics.map((nic) => nicStep(show, entity, nic))] : [machine]
}

function nicStep(show: Show, { name: entity, host }: ShowEntity, nic: ShowEntity['nics'][number]): Step {
  const of = `${nic.name} on ${nic.lan}`
  const { vswitch, isWire = false, ports = [] } = show.lans.find(({ name }) => name === nic.lan) ?? {}
  const otherEnd = ports.find((port) => port.entity !== entity)?.host ?? host
  const [what, active] = isWire ? ['other end', otherEnd] : ['vSwitch', vswitch?.active ?? null]
  if (!nic.up)
    return {
      of,
      works: false,
      text: `the link is down; connect it with violin link up ${show.name}/${entity}:${nic.name}`
    }
  if (active === null) return { of, works: false, text: `${nic.lan} has no vSwitch at present` }
  if (active === host) return { of, works: true, text: `${what} on the same host` }
  const path = show.paths?.find(({ hosts }) => hosts.includes(host ?? '') && hosts.includes(active))
  if (path === undefined)
    return { of, works: false, text: `no report of the path to the ${what} on ${active}` }
  return { of, works: path.path !== 'none', text: `${what} on ${active}, ${describeFigures(path)}` }
}

/** Describes a path with its figures, such as `direct, 1.2 ms, 0 % lost, 94 Mbit/s, 1472 bytes`. */
export function describeFigures(path: FrameWay): string {
  if (path.vswitch != null) return describePath(path)
  const loss = formatLoss(path.loss)
  return [
    describePath(path),
    milliseconds(path.rttMs),
    loss === null ? null : `${loss} lost`,
    formatRate(path.rate ?? 0) || null,
    path.datagramBytes === null ? null : `${path.datagramBytes} bytes`
  ]
    .filter((text) => text !== null)
    .join(', ')
}
