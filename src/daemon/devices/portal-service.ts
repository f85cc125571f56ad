/** Opens and closes portals for the operator, and reports their state to the other hosts of their VIOLINs. */
import * as z from 'zod'
import { isPrivate, isPrivateIp, udpEndpoint } from '#core/admission/endpoint.ts'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import { devicesOf } from '#core/networks/devices.ts'
import { isGuestHost } from '#core/layout/doors.ts'
import { entryOf } from '#core/layout/networks.ts'
import type { ViolinView } from '#core/records/view.ts'
import { specLimits } from '#core/spec/limits.ts'
import { type DeviceService, wireGuardKey } from '#api/devices.ts'
import type { Progress } from '#api/results.ts'
import type { Mesh } from '#mesh/contract.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { portalPassage } from '#core/doors/firewalls/network-passages.ts'
import { jsonProtocol } from '../local/wire.ts'
import { assertHasDriver } from '../peers/drivers.ts'
import type { Violins } from '../status/violins.ts'
import { base64Key, portalKeys } from './keys.ts'
import type { Portals, PortalsParts } from './portals.ts'
import { assertRecentHost } from '../peers/older-host.ts'

/** Time limit for the answer of a portal. */
const askTimeoutMs = 10_000

export interface PortalAnswer {
  /** The version of the record that it has applied. */
  readonly version: number
  /** Null: the operator has opened none. */
  readonly portal: {
    readonly publicKey: string
    readonly endpoint: string
    /** Which firewall of its host drops its packets, with the remedy; absent: none. */
    readonly dropped?: string
    readonly devices: readonly {
      readonly key: string
      readonly hasPort: boolean
      readonly handshakeAgoMs: number | null
    }[]
  } | null
}
/** Keys and endpoints are checked, because they become lines of a configuration that wg-quick executes. */
const answer = z.object({
  version: z.int(),
  portal: z
    .object({
      publicKey: z.string().regex(wireGuardKey),
      endpoint: z.string().refine((text) => udpEndpoint(text, 1) === text),
      dropped: z.string().max(2_000).exactOptional(),
      devices: z
        .array(
          z.object({
            key: z.string().regex(hex256),
            hasPort: z.boolean(),
            handshakeAgoMs: z.number().nullable()
          })
        )
        .max(specLimits.entities)
        .readonly()
    })
    .nullable()
})
const protocol = jsonProtocol('portal', z.strictObject({ violin: z.string().regex(hex256) }), answer)

export interface PortalServiceParts extends Omit<PortalsParts, 'exits' | 'member'> {
  readonly mesh: Mesh
  readonly violins: Violins
  readonly portals: Portals
}

export class PortalService {
  readonly #parts: PortalServiceParts

  constructor(parts: PortalServiceParts) {
    this.#parts = parts
    protocol.serve(parts.mesh, ({ violin }, from) => this.#answer(violin as ViolinId, from))
  }

  async *open(request: Parameters<DeviceService['openPortal']>[0]): AsyncGenerator<Progress, void, void> {
    const { host, violins, portals } = this.#parts
    assertHasDriver(host, 'tap')
    const violin = violins.find(request.violin)
    const { id, name, spec } = violin
    if (spec?.admit !== undefined && entryOf(spec, host.identity.id) === undefined)
      throw new ViolinError(
        'refused',
        `this host is not in the private network ${name}, so it cannot be a portal there`,
        `join it: violin network join ${name}`
      )
    const { port, announce } = request
    if (announce !== undefined && udpEndpoint(announce, 1) === null)
      throw new ViolinError(
        'usage',
        `${JSON.stringify(announce.slice(0, 50))} is not an address`,
        'write it as 203.0.113.5, vpn.example.org:51820 or [2001:db8::5]:51820'
      )
    await portals.permit(id, {
      ...(port === undefined ? {} : { port }),
      ...(announce === undefined ? {} : { announce })
    })
    await this.#parts.firewalls.problems(id)
    const dropped = this.#droppedReason(id)
    if (dropped !== undefined) yield { kind: 'warning', text: dropped }
    const by = portals.isInKernel(id) ? 'the kernel' : 'wireguard-go'
    const local = portals.permissions.get(id)?.port
    yield {
      kind: 'done',
      text: `this host is a portal of ${name} at ${this.#endpointOf(violin)} (UDP port ${local}, ${by})`
    }
  }

  async *close(name: string): AsyncGenerator<Progress, void, void> {
    const { violins, portals } = this.#parts
    const violin = violins.find(name)
    if (portals.permissions.get(violin.id) === undefined)
      throw new ViolinError(
        'not-running-here',
        `this host is no portal of ${violin.name}`,
        `see \`violin network device list ${violin.name}\``
      )
    await portals.withdraw(violin.id)
    yield { kind: 'done', text: `this host is no longer a portal of ${violin.name}` }
  }

  /** Returns the state of a host's portal. Throws ViolinError if the host does not answer, or its portal fails. */
  async ask(host: HostId, violin: ViolinId): Promise<PortalAnswer> {
    const { mesh, peers, records } = this.#parts
    if (host === mesh.self) return this.#answer(violin, host)
    assertRecentHost(records, host)
    await peers.connect(host).catch(() => {
      throw new ViolinError(
        'nobody-reachable',
        `${peers.nameOf(host)} is not reachable`,
        `see violin ping ${peers.nameOf(host)}`
      )
    })
    return protocol.ask(mesh, host, { violin }, answerTimeout(askTimeoutMs))
  }

  async #answer(id: ViolinId, from: HostId): Promise<PortalAnswer> {
    const { records, portals, host, reconciler } = this.#parts
    const violin = records.view.violins.get(id)
    if (violin?.spec == null) return { version: 0, portal: null }
    const { version, spec, holders } = violin
    if (!holders.has(from) || (from !== host.identity.id && isGuestHost(spec, from)))
      throw new ViolinError(
        'refused',
        'only the hosts of a VIOLIN can ask its portals',
        'run this on its owner'
      )
    if (!portals.isPermitted(id)) return { version, portal: null }
    const peers = await portals.peersOf(id)
    const devices = devicesOf(spec).flatMap(({ name, device: { key } }) => {
      const peer = peers.get(base64Key(key))
      if (peer === undefined) return []
      const hasPort = reconciler.violins.get(id)?.entities.get(name)?.state === 'running'
      const handshakeAgoMs = peer.handshakeAt === null ? null : Math.max(0, Date.now() - peer.handshakeAt)
      return { key, hasPort, handshakeAgoMs }
    })
    const { publicKey } = portalKeys(host.identity.hostSeed, id)
    const dropped = this.#droppedReason(id)
    const portal = { publicKey, endpoint: this.#endpointOf(violin), devices }
    return { version, portal: dropped === undefined ? portal : { ...portal, dropped } }
  }

  #droppedReason(id: ViolinId): string | undefined {
    const { firewalls, portals } = this.#parts
    return firewalls.lastWarning(portalPassage(portals.permissions.get(id)?.port ?? 0))
  }

  /** Throws ViolinError `refused` if this host has no address. */
  #endpointOf({ id, name }: ViolinView): string {
    const { mesh, portals } = this.#parts
    const { announce = null, port = 0 } = portals.permissions.get(id) ?? {}
    const addresses = mesh.addresses().filter((address) => !address.includes('p2p-circuit'))
    const own = (addresses.find((address) => !isPrivate(address)) ?? addresses[0])?.split('/')[2]
    const endpoint = udpEndpoint(announce ?? own ?? '', port)
    if (endpoint !== null) return endpoint
    throw new ViolinError(
      'refused',
      'the portal has no address',
      `name one: violin network portal open ${name} --announce ADDRESS`
    )
  }
}

/** Returns whether only devices at its own site can reach an endpoint. */
export function isLocalEndpoint(endpoint: string): boolean {
  return isPrivateIp(endpoint.replace(/:\d+$/, '').replaceAll(/[[\]]/g, ''))
}
