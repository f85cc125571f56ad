/**
 * Sends the broadcast frames of one vLAN once to each distant site. Sites and replicators are chosen by production code.
 * Hosts know one another's neighbours at once, without messages.
 */
import { areNeighbours, groupBySite, type Site } from '#core/layout/replication.ts'
import { silenceTimeoutMs } from '#core/election/settings.ts'
import type { ForwardingRole } from '#core/election/types.ts'
import type { HostKey } from '#core/base/ids.ts'
import type { Frame } from './events.ts'
import type { Host, World } from './contract.ts'

/** Interval at which hosts check their neighbours. */
const checkMs = 100

export class Replication {
  candidates: ReadonlySet<HostKey> = new Set()
  readonly #world: World
  readonly #host: Host
  #downlinks: ReadonlyMap<HostKey, number> = new Map()
  #sites: readonly Site[] = []
  /** Numbers of their hosts. */
  #distant: ReadonlySet<number> = new Set()
  #checkedAt = -Infinity

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
  }

  /** Applies a new role; returns the hosts at distant sites. */
  setRole(role: ForwardingRole): ReadonlySet<number> {
    this.#downlinks = role.kind === 'edge' ? new Map() : role.downlinks
    this.#checkedAt = -Infinity
    return this.check()
  }

  /** Groups the hosts again if the last time was long ago; returns those at distant sites. */
  check(): ReadonlySet<number> {
    const world = this.#world
    const hasSites = world.network.plan.delayMs.length > 1 && !world.hasBug('copy-for-every-host')
    if (!hasSites || world.clock.now - this.#checkedAt < checkMs) return this.#distant
    this.#checkedAt = world.clock.now
    const neighboursOf = (key: HostKey): ReadonlySet<HostKey> => this.#neighboursOf(world.hostByKey(key))
    const input = {
      hosts: [...this.#downlinks.keys()],
      candidates: this.candidates,
      ownNeighbours: neighboursOf(this.#host.key),
      neighboursOf
    }
    this.#sites = groupBySite(input, this.#sites)
    this.#distant = new Set(
      this.#sites.flatMap(({ hosts }) => hosts.map((key) => world.hostByKey(key).index))
    )
    return this.#distant
  }

  /** Sends a frame to all distant sites. `path`: the hosts that it passed, this host last. */
  send(frame: Frame, path: readonly number[]): void {
    const world = this.#world
    const { slice } = this.#host
    const source = path.at(-2)
    for (const { hosts, replicators } of this.#sites) {
      const receivers = hosts
        .map((key) => ({ host: world.hostByKey(key), tag: this.#downlinks.get(key) as number }))
        .filter(({ host }) => host.index !== source)
      const replicator = receivers.find(({ host }) => replicators.includes(host.key) && this.#answers(host))
      if (replicator === undefined)
        for (const { host, tag } of receivers) slice.sendFrame(host, tag, frame, path)
      else {
        const others = receivers.filter((one) => one !== replicator)
        slice.sendFrame(replicator.host, replicator.tag, frame, path, others)
      }
    }
  }

  #answers(host: Host): boolean {
    const { slice } = this.#host
    const isSilent = slice.now - slice.lastContactAt(host) >= silenceTimeoutMs
    return this.#world.hasBug('replicator-trusted') || (!isSilent && this.#isUp(this.#host, host))
  }

  /** Uses the other ends of the trunks: the last report of a failed host stays valid until they notice. */
  #neighboursOf(host: Host): ReadonlySet<HostKey> {
    const { network } = this.#world
    const near = [...this.#world.peersOf(host)].filter(
      (peer) => this.#isUp(peer, host) && areNeighbours(false, network.rttMs(host.index, peer.index))
    )
    return new Set(near.map(({ key }) => key))
  }

  #isUp(from: Host, to: Host): boolean {
    return this.#world.trunk(from, to)?.isDirect(from) === true
  }
}
