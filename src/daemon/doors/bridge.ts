/**
 * A jetway of mode `bridge`: a TAP that joins a bridge of this host. If the bridge is created again while the jetway is
 * open, the port joins it again.
 */
import * as z from 'zod'
import { bridgeRules, hostSideMac } from '#core/doors/jetway-rules.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { probeFrame } from '#core/doors/firewall-conflicts.ts'
import { close } from '#syscalls/libc.ts'
import { configureInterface, openTap, sendFrame } from '#syscalls/tap.ts'
import { combineReasons, type Door, type DoorPlan, txQueueLength } from './door.ts'
import { FirewallMonitor } from './firewall-monitor.ts'
import { monitorNetwork } from './monitor.ts'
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
    return await monitoredDoor(plan, bridge, tap, table)
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    await table.close()
    throw error
  }
}

/** Returns the open door. It reports whether a missing bridge or the host's packet filters block frames. */
async function monitoredDoor(plan: DoorPlan, bridge: string, tap: number, table: OwnedTable): Promise<Door> {
  const reportFrom = combineReasons(plan.onBlocked, ['bridge', 'filter'])
  // Probe only until this function returns, because the slice owns the TAP afterwards.
  let isOurs = true
  const probe = (): boolean => isOurs && sendFrame(tap, probeFrame(plan.mac))
  const { device } = plan
  const passage = await FirewallMonitor.watch({
    table,
    device,
    bridge,
    probe,
    onBlocked: reportFrom('filter')
  })
  isOurs = false
  return new BridgeDoor({ ...plan, onBlocked: reportFrom('bridge') }, { bridge, tap, table, passage })
}

interface BridgeParts {
  readonly bridge: string
  readonly tap: number
  readonly table: OwnedTable
  readonly passage: FirewallMonitor
}

class BridgeDoor implements Door {
  readonly tap: number
  readonly device: string
  readonly text: string
  readonly broken: Promise<string>
  readonly #bridge: string
  readonly #onBlocked: DoorPlan['onBlocked']
  readonly #table: OwnedTable
  readonly #firewall: FirewallMonitor
  readonly #linkMonitor: { close(): void }
  #break: (why: string) => void = () => undefined
  #isClosed = false
  /** Whether a check is already scheduled. One check covers several simultaneous changes. */
  #isCheckDue = false
  #checking: Promise<void> = Promise.resolve()

  constructor({ device, onBlocked }: DoorPlan, { bridge, tap, table, passage }: BridgeParts) {
    this.tap = tap
    this.device = device
    this.text = `port of ${bridge}`
    this.#bridge = bridge
    this.#onBlocked = onBlocked
    this.#table = table
    this.#firewall = passage
    this.broken = new Promise((resolve) => {
      this.#break = (why) => this.#isClosed || resolve(why)
    })
    void table.asDoor().broken.then((why) => this.#break(why))
    this.#linkMonitor = monitorNetwork(
      'links',
      () => this.#linksChanged(),
      () => this.#break('cannot watch the network devices of this host')
    )
    // Check once now, because links may have changed before the monitor started.
    this.#linksChanged()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#linkMonitor.close()
    await this.#firewall.close()
    await this.#table.close()
    await this.#checking
  }

  #linksChanged(): void {
    if (this.#isCheckDue) return
    this.#isCheckDue = true
    this.#checking = this.#checking.then(async () => {
      this.#isCheckDue = false
      const problem = await this.#joinBridge().catch((error: unknown) => errorData(error).message)
      if (!this.#isClosed) this.#onBlocked(problem)
    })
  }

  /**
   * Joins the bridge unless the port is already part of it. Returns an empty reason; throws ViolinError if joining
   * fails.
   */
  async #joinBridge(): Promise<string> {
    const [own] = links.parse(await ipJson('link', 'show', 'dev', this.device))
    if (this.#isClosed || own?.master === this.#bridge) return ''
    await assertBridge(this.#bridge)
    await ip([`link set ${this.device} master ${this.#bridge}`])
    return ''
  }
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
