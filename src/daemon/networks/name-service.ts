/** Runs a name server on the interface of each private network, and keeps systemd-resolved pointed at it. */
import { type Diagnosis, sentenceOf } from '#core/base/diagnosis.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Zone } from '#core/doors/zone.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { otherDomains } from '#core/names/owner-names.ts'
import { exitResolver } from '#core/networks/exits.ts'
import { errno, SyscallError } from '#syscalls/libc.ts'
import { interfaceIndex } from '#syscalls/sockets/interfaces.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { Sources } from '../dns/answers.ts'
import { ContainerNames } from './container-names.ts'
import { dnsPort, Forwarder, hostUpstreams } from '../dns/forwarder.ts'
import {
  isResolvedHere,
  type LinkDns,
  resolvedStamp,
  revertLinkDns,
  serversBehindResolved,
  setLinkDns
} from '../dns/resolved.ts'
import { type DnsServer, startDnsServer } from '../dns/server.ts'

/**
 * Not 53: a socket there would keep dnsmasq or Pi-hole from starting, which listen on all addresses. Below 1024, so that
 * no user can take the port while the daemon restarts.
 */
export const memberDnsPort = 253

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
  readonly dnsServers: () => readonly string[] | null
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
  readonly #forwarder = new Forwarder(() => hostUpstreams(null))
  /** Has limits of its own, so that others cannot use up those of this host. */
  readonly #forOthers = new Forwarder(() => hostUpstreams([]))
  readonly #containers = new ContainerNames(
    { port: memberDnsPort, sourcesFor: (client) => this.#sourcesOfContainer(client) },
    () => void this.update()
  )
  readonly #failures = new Map<Served | 'containers', Diagnosis>()
  readonly #loop = new ReconcileLoop<Served | 'containers'>(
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
  failureOf(device: string): Diagnosis | null {
    const served = [...this.#served.values()].find(({ link }) => link.device === device)
    return served === undefined ? null : (this.#failures.get(served) ?? null)
  }

  /** Returns why containers have no names. */
  containerWarnings(): Diagnosis[] {
    const failure = this.#failures.get('containers')
    return failure === undefined ? [] : [failure]
  }

  /**
   * Returns how a portal or an exit asks an owner's name servers for a client. The queries leave only by the interface of
   * the network, so no record leads them into the LAN of this host. Its usual name servers get such queries anyway.
   */
  forwardForOthers(device: string | null, client: string): NonNullable<Sources['forwardTo']> {
    return (servers) =>
      this.#forOthers.toServers(client, async () => {
        const served = [...this.#served.values()].find(({ link }) => link.device === device)
        if (served === undefined) return []
        const { link, isInResolved } = served
        const usual = await hostUpstreams(
          this.#parts.dnsServers() ?? (isInResolved ? serversBehindResolved() : null)
        )
        const direct = new Set([link, ...usual].map(({ address }) => address))
        return servers.map((address) => ({
          address,
          port: dnsPort,
          ...(!direct.has(address) && { device: link.device })
        }))
      })
  }

  /** Stops the servers. The settings of systemd-resolved stay for the next daemon. */
  async close(): Promise<void> {
    await this.#loop.close()
    for (const { server } of this.#served.values()) server?.close()
    await this.#containers.close()
  }

  #sourcesOfContainer(client: string): Sources | null {
    const [zone, ...further] = this.#links.map((link) => link.zone)
    if (zone === undefined) return null
    const forwardTo = forwardForHost(this.#forwarder, client)
    return { zone, further, forward: this.#forwarder.forClient(client), forwardTo }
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
      this.#setFailure(served, null)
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
    const failure = await (wanted.size === 0 ? this.#containers.close() : this.#containers.update()).then(
      () => null,
      (error: unknown) => ({
        detail: `containers cannot look up members: ${errorData(error).message}`,
        remedy: `see whether the port is free: ss -tulp sport = ${memberDnsPort}`
      })
    )
    this.#setFailure('containers', failure)
  }

  #setFailure(subject: Served | 'containers', failure: Diagnosis | null): void {
    if (failure === null) this.#failures.delete(subject)
    else this.#failures.set(subject, failure)
    this.#loop.setFailure(subject, failure && sentenceOf(failure))
  }

  async #serve(served: Served): Promise<void> {
    const failures: Diagnosis[] = []
    const note = (error: unknown): void => {
      const { message, remedy } = errorData(error)
      failures.push({
        detail: `${served.link.zone.domain} is not in the DNS of this host: ${message}`,
        remedy
      })
    }
    if (served.server === null) await listen(served).catch(note)
    // Also without the server: queries for an exit must fail instead of taking another way.
    await this.#configureResolved(served).catch(note)
    this.#setFailure(served, failures[0] ?? null)
  }

  async #configureResolved(served: Served): Promise<void> {
    const { index, link } = served
    const settings: LinkDns | null = this.#parts.usesResolved()
      ? {
          // The exit also answers while this daemon is down.
          servers: [`${link.address}:${memberDnsPort}`, ...(link.usesExit ? [exitResolver] : [])],
          domain: link.zone.domain,
          others: otherDomains(link.zone.owner),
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

function forwardForHost(forwarder: Forwarder, client: string): NonNullable<Sources['forwardTo']> {
  return (servers) => forwarder.toServers(client, () => hostUpstreams(servers))
}

async function listen(served: Served): Promise<void> {
  const { address, device } = served.link
  // systemd-resolved routes whole domains, so a record for example.com also brings the queries for www.example.com.
  const forwarder = new Forwarder(() =>
    hostUpstreams(served.link.usesExit ? [exitResolver] : serversBehindResolved())
  )
  const sourcesFor = (client: string): Sources | null => {
    const { zone, usesExit } = served.link
    const from = parseNetwork(client)
    if (from === null || !zone.networks.some((network) => overlaps(network, from))) return null
    if (client !== address) return { zone, forward: null }
    const forward = usesExit || served.isInResolved ? forwarder.forClient(client) : null
    return { zone, forward, forwardTo: forwardForHost(forwarder, `${client} to the owner's servers`) }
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
