/**
 * Asks members for the outside address of this host and whether they can connect to it, for `violin doctor --network`.
 * Answers the same request from other members. Uses no other servers. A member sends and connects only to the address
 * from which the request came.
 */
import { createSocket, type Socket } from 'node:dgram'
import { randomBytes } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import * as z from 'zod'
import { isPrivate } from '#core/admission/endpoint.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { describeReachability, type Endpoint, type Finding, type OutsideView } from '#core/run/nat.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { meshSocketFor } from '../local/mesh-sockets.ts'
import { defaultPorts } from '../local/ports.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { Peers } from '../peers/peers.ts'

/**
 * Maximum number of members to ask. At least two are necessary to detect whether the outside port depends on the
 * destination.
 */
const maxAsked = 4
/** Maximum number of requests that a host answers at the same time. */
const maxAnswered = 8
const probeMs = 2_000
const requestTimeoutMs = 6_000
/** Number of datagrams per probe, because some may be lost. */
const probes = 4

const token = z.string().regex(/^[0-9a-f]{32}$/)
const question = z.union([
  /** Asks the member to open a UDP port and to wait there for the token. */
  z.strictObject({ open: token }),
  /** Asks for the result of the probe. */
  z.strictObject({ seen: token, tcpPort: z.int().min(1).max(65_535) })
])
const opened = z.object({
  port: z.int().min(1).max(65_535),
  /** Whether the port is open for IPv6, too. */
  ipv6: z.literal(true).exactOptional()
})
const seen = z.object({
  udp: z.object({ ip: z.string().max(64), port: z.int().min(1).max(65_535) }).nullable(),
  acceptsTcp: z.boolean()
})

const protocol = jsonProtocol('outside-view', question, z.union([opened, seen]))

interface Parts {
  /** The only address at which UDP ports are opened; absent: all addresses. */
  readonly ip?: string | undefined
  readonly mesh: Mesh
  readonly peers: Pick<Peers, 'nameOf'>
}

export class Reachability {
  readonly #parts: Parts
  /** Results of the probes that members requested, by member and token. */
  readonly #waiting = new Map<string, Promise<Endpoint | null>>()

  constructor(parts: Parts) {
    this.#parts = parts
    protocol.serve(parts.mesh, async (request, from) => {
      if ('open' in request) return this.#open(`${from} ${request.open}`)
      const udp = (await this.#waiting.get(`${from} ${request.seen}`)) ?? null
      return { udp, acceptsTcp: await this.#canConnect(from, request.tcpPort) }
    })
  }

  /**
   * Returns what directly connected members report about this host's reachability. Asks members at other sites first.
   */
  async findings(): Promise<readonly Finding[]> {
    const { mesh } = this.#parts
    const peersWithAddress = mesh.members().flatMap((host) => {
      const address = mesh.directAddressOf(host)
      return address === null ? [] : [{ host, address }]
    })
    const candidates = peersWithAddress.toSorted(
      (a, b) => Number(isPrivate(a.address)) - Number(isPrivate(b.address))
    )
    const socket = await openPort(0, this.#parts.ip)
    if (socket === null) throw new ViolinError('refused', 'no UDP port could be opened', 'try again')
    try {
      const views = await Promise.all(
        candidates.slice(0, maxAsked).map((one) => this.#viewOf(one, socket).catch(() => []))
      )
      const ownAddresses = Object.values(networkInterfaces()).flatMap((all) =>
        (all ?? []).map(({ address }) => address)
      )
      return describeReachability(views.flat(), ownAddresses, socket.address().port, this.#tcpPort())
    } finally {
      socket.close()
    }
  }

  /** Requests the outside view of one member. Throws if it does not answer. */
  async #viewOf(
    { host, address }: { readonly host: HostId; readonly address: string },
    socket: Socket
  ): Promise<readonly OutsideView[]> {
    const { mesh, peers } = this.#parts
    const signal = answerTimeout(requestTimeoutMs)
    const secret = randomBytes(16).toString('hex')
    const { port, ipv6 } = opened.parse(await protocol.ask(mesh, host, { open: secret }, signal))
    const [, family, ip = ''] = address.split('/')
    const isMeasured = family === 'ip4' || (ipv6 === true && hasIpv6(socket))
    const target = family === 'ip4' && hasIpv6(socket) ? `${mappedPrefix}${ip}` : ip
    if (isMeasured) for (let n = 0; n < probes; n++) socket.send(secret, port, target)
    const request = { seen: secret, tcpPort: this.#tcpPort() }
    const answer = seen.parse(await protocol.ask(mesh, host, request, signal))
    const takesUdp =
      isMeasured && (await mesh.addressesOf(host)).some((own) => own.startsWith(`/${family}/${ip}/`))
    return [{ member: peers.nameOf(host), isOutside: !isPrivate(address), takesUdp, ...answer }]
  }

  /** Returns the port at which others dial this host: the port of its first announced address. */
  #tcpPort(): number {
    return Number(/\/tcp\/(\d+)/.exec(this.#parts.mesh.addresses()[0] ?? '')?.[1] ?? 4780)
  }

  /** Opens a free port from the range for trunks, because firewalls usually permit this range. */
  async #open(key: string): Promise<z.infer<typeof opened>> {
    if (this.#waiting.size >= maxAnswered)
      throw new ViolinError('refused', 'this host answers other members', 'try again')
    const socket = await openFreePort(this.#parts.ip)
    const secret = key.split(' ')[1]
    const result = new Promise<Endpoint | null>((resolve) => {
      const timer = setTimeout(() => resolve(null), probeMs)
      socket.on('message', (text, { address, port }) => {
        if (text.toString('latin1') !== secret) return
        clearTimeout(timer)
        resolve({ ip: address.replace(mappedPrefix, ''), port })
      })
    })
    this.#waiting.set(key, result)
    void result.then(() => socket.close())
    setTimeout(() => this.#waiting.delete(key), 2 * probeMs).unref()
    const { port } = socket.address()
    return hasIpv6(socket) ? { port, ipv6: true } : { port }
  }

  async #canConnect(from: HostId, port: number): Promise<boolean> {
    const [, family, host = ''] = this.#parts.mesh.directAddressOf(from)?.split('/') ?? []
    if (family === undefined) return false
    const socket = meshSocketFor(host).setTimeout(probeMs).connect(port, host)
    const { promise, resolve } = Promise.withResolvers<boolean>()
    socket.once('connect', () => resolve(true))
    socket.once('timeout', () => resolve(false))
    socket.once('error', () => resolve(false))
    const isOpen = await promise
    socket.destroy()
    return isOpen
  }
}

async function openFreePort(ip: string | undefined): Promise<Socket> {
  for (let port: number = defaultPorts.last; port >= defaultPorts.first; port--) {
    const socket = await openPort(port, ip)
    if (socket !== null) return socket
  }
  throw new ViolinError('refused', 'all UDP ports of this host are in use', 'ask another member')
}

/** Opens a UDP port for IPv6 and IPv4, or only for IPv4 if this host or `ip` has no IPv6; null: the port is in use. */
async function openPort(port: number, ip: string | undefined): Promise<Socket | null> {
  for (const family of ['udp6', 'udp4'] as const) {
    const socket = createSocket(family)
    const isOpen = await new Promise<boolean>((resolve) => {
      socket.on('error', () => resolve(false))
      socket.bind(port, ip, () => resolve(true))
    })
    if (isOpen) return socket
    socket.close()
  }
  return null
}

/** IPv4 addresses have this prefix at a socket for both families. */
const mappedPrefix = '::ffff:'

function hasIpv6(socket: Socket): boolean {
  return socket.address().family === 'IPv6'
}
