/**
 * A jetway of mode `bridge`: a TAP that joins a bridge of this host. If the bridge is created again while the jetway is
 * open, the port joins it again.
 */
import * as z from 'zod'
import { bridgeRules, hostSideMac } from '#core/doors/jetway-rules.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { close } from '#syscalls/libc.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { outsideAddress } from '#core/doors/firewalls/passages.ts'
import { combineReasons, type Door, type DoorPlan, txQueueLength } from './door.ts'
import { monitoredDoor } from './monitored-door.ts'
import { OwnedTable } from './owned-table.ts'
import { ip, ipJson, setSysctl } from './tools.ts'

const links = z.array(
  z.object({
    linkinfo: z.object({ info_kind: z.string().optional() }).optional(),
    master: z.string().optional()
  })
)

/** Opens the jetway. Throws ViolinError `refused` if there is no such bridge; SyscallError. */
export async function openBridge(plan: DoorPlan): Promise<Door> {
  const { entity, device, mac, mtu, offload, reach } = plan
  const bridge = entity.jetway?.bridge ?? ''
  await assertBridge(bridge)
  const name = `violin_${device}`
  const rules = bridgeRules({ table: name, device, reach })
  const table = await OwnedTable.open({ table: `bridge ${name}`, rules, device, sources: [] })
  let tap: number | null = null
  try {
    tap = openTap(device, { offload })
    configureInterface(device, { mac: hostSideMac(mac), mtu, txQueueLength })
    setSysctl(`ipv6/conf/${device}/disable_ipv6`, '1')
    await ip([`link set ${device} master ${bridge}`, `link set ${device} up`])
    return await bridgeDoor(plan, bridge, tap, table)
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    await table.close()
    throw error
  }
}

/** Returns the open door. It reports whether a missing bridge or the host's packet filters block frames. */
async function bridgeDoor(plan: DoorPlan, bridge: string, tap: number, table: OwnedTable): Promise<Door> {
  const reportFrom = combineReasons(plan.onBlocked, ['bridge', 'filter'])
  const { device } = plan
  const unwatch = await plan.firewalls.watch(
    { hook: 'bridge', what: 'its traffic', from: { device, address: outsideAddress }, bridge },
    reportFrom('filter')
  )
  const closeDoor = (): Promise<void> => {
    unwatch()
    return table.close()
  }
  const door = { tap, device, text: `port of ${bridge}`, broken: table.asDoor().broken, close: closeDoor }
  return monitoredDoor(door, 'links', async (isClosed) => {
    const problem = await joinBridge(device, bridge, isClosed).then(
      () => '',
      (error: unknown) => errorData(error).message
    )
    if (!isClosed()) reportFrom('bridge')(problem)
  })
}

/** Joins the bridge unless the port is already part of it. Throws ViolinError. */
async function joinBridge(device: string, bridge: string, isClosed: () => boolean): Promise<void> {
  const [own] = links.parse(await ipJson('link', 'show', 'dev', device))
  if (isClosed() || own?.master === bridge) return
  await assertBridge(bridge)
  await ip([`link set ${device} master ${bridge}`])
}

async function assertBridge(bridge: string): Promise<void> {
  const [link] = links.parse(await ipJson('-details', 'link', 'show', 'dev', bridge).catch(() => []))
  if (link?.linkinfo?.info_kind === 'bridge') return
  throw new ViolinError(
    'refused',
    `this host has no bridge ${bridge}`,
    `create it: ip link add ${bridge} type bridge; ip link set ${bridge} up`
  )
}
