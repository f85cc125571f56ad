/** Runs a name server on the interface of each private network, and keeps systemd-resolved pointed at it. */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Zone } from '#core/doors/zone.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { exitResolver } from '#core/networks/exits.ts'
import { errno, SyscallError } from '#syscalls/libc.ts'
import { interfaceIndex } from '#syscalls/sockets/interfaces.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { Sources } from './answers.ts'
import { Forwarder, hostUpstreams } from './forwarder.ts'
import { isResolvedHere, type LinkDns, resolvedStamp, revertLinkDns, setLinkDns } from './resolved.ts'
import { type DnsServer, startDnsServer } from './server.ts'

/**
 * Not 53: a socket there would keep dnsmasq or Pi-hole from starting, which listen on all addresses. Below 1024, so that
 * no user can take the port while the daemon restarts.
 */
const memberDnsPort = 253

/** This host's interface in a private network. */
export interface NamedLink {
  readonly device: string
  /** Its IPv4 address. */
  readonly address: string
  readonly zone: Zone
  /** Whether this host uses an exit of the network, which then resolves all of its other names. */
  readonly usesExit: boolean
}

interface Parts {
  readonly usesResolved: () => boolean
  /** Called once for each new failure. */
  readonly onFailure: (message: string) => void
}

interface Served {
  link: NamedLink
  readonly index: number
  server: DnsServer | null
  /** The settings and the state of systemd-resolved after the last change. */
  applied: string
  isInResolved: boolean
}

export class NameService {
  readonly #parts: Parts
  readonly #served = new Map<string, Served>()
  #links: readonly NamedLink[] = []
  readonly #loop = new ReconcileLoop<Served>(
    () => this.#updateNow(),
    (failure) => this.#parts.onFailure(failure)
  )

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Serves these interfaces and no others. Without them, repairs what has failed or changed. Never rejects. */
  update(links: readonly NamedLink[] = this.#links): Promise<void> {
    this.#links = links
    return this.#loop.update()
  }

  /** Returns why an interface has no names by DNS; null: it has them, or is not served. */
  failureOf(device: string): string | null {
    const served = [...this.#served.values()].find(({ link }) => link.device === device)
    return served === undefined ? null : this.#loop.failureOf(served)
  }

  /** Stops the servers. The settings of systemd-resolved stay for the next daemon. */
  async close(): Promise<void> {
    await this.#loop.close()
    for (const { server } of this.#served.values()) server?.close()
  }

  async #updateNow(): Promise<void> {
    const wanted = new Map<string, Pick<Served, 'link' | 'index'>>(
      this.#links.flatMap((link) => {
        const index = interfaceIndex(link.device)
        return index === 0 ? [] : [[`${index} ${link.address}`, { link, index }] as const]
      })
    )
    for (const [key, served] of this.#served) {
      if (wanted.has(key)) continue
      this.#served.delete(key)
      this.#loop.setFailure(served, null)
      served.server?.close()
      // This fails if the interface is gone already, and its settings with it.
      if (served.isInResolved) await revertLinkDns(served.index).catch(() => undefined)
    }
    for (const [key, { link, index }] of wanted) {
      const fresh = { link, index, server: null, applied: '', isInResolved: false }
      const served = Object.assign(this.#served.get(key) ?? fresh, { link })
      this.#served.set(key, served)
      await this.#serve(served)
    }
  }

  async #serve(served: Served): Promise<void> {
    const failures: string[] = []
    const note = (error: unknown): void => {
      const { message, remedy } = errorData(error)
      failures.push(`${served.link.zone.domain} is not in the DNS of this host: ${message}; ${remedy}`)
    }
    if (served.server === null) await listen(served).catch(note)
    // Also without the server: queries for an exit must fail instead of taking another way.
    await this.#configureResolved(served).catch(note)
    this.#loop.setFailure(served, failures[0] ?? null)
  }

  async #configureResolved(served: Served): Promise<void> {
    const { index, link } = served
    const settings: LinkDns | null = this.#parts.usesResolved()
      ? {
          // The exit also answers while this daemon is down.
          servers: [`${link.address}:${memberDnsPort}`, ...(link.usesExit ? [exitResolver] : [])],
          domain: link.zone.domain,
          isForAllNames: link.usesExit
        }
      : null
    const state = (): string => `${JSON.stringify(settings)} ${resolvedStamp(index)}`
    let applied = state()
    if (applied === served.applied) return
    if (isResolvedHere()) {
      // An earlier daemon may have left its settings.
      const mayHaveSettings = served.isInResolved || served.applied === ''
      served.isInResolved = settings !== null
      if (settings !== null) await setLinkDns(index, settings)
      else if (mayHaveSettings) await revertLinkDns(index)
      applied = state()
    }
    served.applied = applied
  }
}

async function listen(served: Served): Promise<void> {
  const { address, device } = served.link
  const toExit = new Forwarder(() => hostUpstreams([exitResolver])).forClient(address)
  const sourcesFor = (client: string): Sources | null => {
    const { zone, usesExit } = served.link
    const from = parseNetwork(client)
    if (from === null || !zone.networks.some((network) => overlaps(network, from))) return null
    return { zone, forward: usesExit && client === address ? toExit : null }
  }
  try {
    served.server = await startDnsServer({ address, port: memberDnsPort, device, sourcesFor })
  } catch (error: unknown) {
    if (!(error instanceof SyscallError) || error.errno !== errno.EADDRINUSE) throw error
    throw new ViolinError(
      'port-taken',
      `another program uses port ${memberDnsPort} of ${address}`,
      `find it: ss -tulp sport = ${memberDnsPort}`
    )
  }
}
