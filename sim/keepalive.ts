/**
 * The pings of a host in a world of quiet hosts, on all of its connections. Other worlds simulate only the signs of life
 * of watched hosts, which is faster (received-signs.ts).
 */
import type { HostId, Instant } from '#core/base/ids.ts'
import { keepaliveStep, quietKeepaliveTimes, spareHosts } from '#core/liveness/keepalive.ts'
import type { Liveness } from '#core/liveness/liveness.ts'
import { violinPeers } from '#core/run/reconcile.ts'
import type { Host, World } from './contract.ts'
import { wireBytes } from './meter.ts'

export class VirtualKeepalive {
  readonly #world: World
  readonly #host: Host
  readonly #liveness: Liveness
  readonly #lastContactAt: (id: HostId) => Instant | null
  #rounds = 0
  /** Computed at most once in a round. */
  #spare: ReadonlySet<HostId> | null = null

  constructor(world: World, host: Host, liveness: Liveness, lastContactAt: (id: HostId) => Instant | null) {
    this.#world = world
    this.#host = host
    this.#liveness = liveness
    this.#lastContactAt = lastContactAt
  }

  /** Connects to the hosts that this one needs. */
  start(): void {
    const { connections } = this.#host.daemon
    for (const id of this.#needed()) connections.neighbours.add((this.#world.hostById(id) as Host).index)
    connections.refresh()
  }

  /** Pings and closes connections, as the daemon does twice a second. */
  round(): void {
    const { connections } = this.#host.daemon
    const now = this.#world.clock.now as Instant
    const { watched } = this.#liveness
    const isForAll = this.#rounds++ % 2 === 0
    this.#spare = null
    for (const index of connections.connected) {
      const peer = this.#world.host(index)
      const isWatched = watched.includes(peer.id)
      if (!this.#liveness.isExcused(peer.id, now)) {
        if (isWatched || isForAll) this.#ping(peer, wireBytes.ping)
        continue
      }
      const silenceMs = now - (this.#lastContactAt(peer.id) ?? -Infinity)
      const isSpare = (): boolean => this.#spareHosts().has(peer.id)
      const step = keepaliveStep({ silenceMs, isWatched, isSpare }, quietKeepaliveTimes)
      if (step === 'ping') this.#ping(peer, wireBytes.quietPing)
      if (step !== 'close') continue
      connections.close(index)
      peer.daemon.connections.close(this.#host.index)
    }
  }

  #ping(peer: Host, bytes: number): void {
    this.#world.meter?.add('pings', this.#host.index, peer.index, bytes)
    this.#host.daemon.connections.call(peer, 'ping', (reply) => reply(() => {}))
  }

  #needed(): ReadonlySet<HostId> {
    return new Set([...this.#liveness.ringPeers, ...violinPeers(this.#host.daemon.view, this.#host.id)])
  }

  #spareHosts(): ReadonlySet<HostId> {
    const { connected } = this.#host.daemon.connections
    return (this.#spare ??= spareHosts(
      Array.from(connected, (index) => this.#world.host(index).id),
      this.#needed()
    ))
  }
}
