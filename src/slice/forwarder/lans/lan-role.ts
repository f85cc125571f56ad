/** Applies the elected role of this host to the fabric of a vLAN: an edge gets its uplink, and a vSwitch its downlinks, MACs and sites. */
import { type HostKey, type Instant, type Mac, unreachable } from '#core/base/ids.ts'
import type { ForwardingRole } from '#core/election/types.ts'
import { groupBySite, type Site } from '#core/layout/replication.ts'
import { parseMac } from '#frame/ethernet.ts'
import type { Fabric, TrunkTag } from '#frame/fabric.ts'
import type { Trunk } from '../trunks/trunk.ts'
import type { Trunks } from '../trunks/trunks.ts'

/** A host of a distant site, and the vSwitch's tag for it. */
export interface SiteLink {
  readonly trunk: Trunk
  readonly tag: number
  /** Whether it may send frames on to all others of the site. */
  readonly isReplicator: boolean
}

export class LanRole {
  /** The links to each distant site; empty on an edge. */
  sites: readonly (readonly SiteLink[])[] = []
  readonly #fabric: Fabric
  readonly #trunks: Trunks
  /** The hosts to which this host sends frames as the vSwitch, and its tags for them; null: it is an edge. */
  #downlinks: ReadonlyMap<HostKey, number> | null = null
  /** The hosts of {@link sites}. */
  #groups: readonly Site[] = []
  /** The eligible hosts to which all hosts have trunks. */
  #candidates: ReadonlySet<HostKey> = new Set()
  /** MACs announced by each host. The fabric needs them if this host becomes the vSwitch. */
  readonly #fdb = new Map<HostKey, readonly { readonly high: number; readonly low: number }[]>()

  constructor(fabric: Fabric, trunks: Trunks) {
    this.#fabric = fabric
    this.#trunks = trunks
  }

  set(role: ForwardingRole, now: Instant): void {
    const fabric = this.#fabric
    switch (role.kind) {
      case 'edge':
        fabric.setEdge(role.uplink === null ? null : this.#trunkTag(role.uplink.peer, role.uplink.tag))
        this.#downlinks = null
        this.sites = this.#groups = []
        return
      case 'active':
        fabric.setActive(this.#trunkTags(role.downlinks))
        break
      case 'handover':
        fabric.setHandover(this.#trunkTags(role.downlinks), this.#trunkTag(role.uplink.peer, role.uplink.tag))
        break
      default:
        unreachable(role)
    }
    const wasEdge = this.#downlinks === null
    this.#downlinks = role.downlinks
    this.updateSites()
    if (!wasEdge) return
    for (const [peer, macs] of this.#fdb) fabric.setRemoteMacs(this.#trunks.toPeer(peer).index, macs, now)
  }

  setRemoteMacs(peer: HostKey, macs: readonly Mac[], now: Instant): void {
    const parsed = macs.map((mac) => parseMac(mac)).filter((mac) => mac !== null)
    this.#fdb.set(peer, parsed)
    if (this.#downlinks !== null) this.#fabric.setRemoteMacs(this.#trunks.toPeer(peer).index, parsed, now)
  }

  setCandidates(candidates: readonly HostKey[]): void {
    this.#candidates = new Set(candidates)
    this.updateSites()
  }

  /** Groups the downlinks by the current neighbours of their hosts. Does nothing on an edge. */
  updateSites(): void {
    const downlinks = this.#downlinks
    if (downlinks === null) return
    this.#groups = groupBySite(
      {
        hosts: [...downlinks.keys()],
        candidates: this.#candidates,
        ownNeighbours: this.#trunks.neighbours,
        neighboursOf: (host) => this.#trunks.toPeer(host).neighbours
      },
      this.#groups
    )
    this.sites = this.#groups.map(({ hosts, replicators }) =>
      hosts.map((host) => ({
        trunk: this.#trunks.toPeer(host),
        tag: downlinks.get(host) as number,
        isReplicator: replicators.includes(host)
      }))
    )
    this.#fabric.setDistant(new Set(this.sites.flat().map(({ trunk }) => trunk.index)))
  }

  #trunkTags(downlinks: ReadonlyMap<HostKey, number>): TrunkTag[] {
    return Array.from(downlinks, ([peer, tag]) => this.#trunkTag(peer, tag))
  }

  #trunkTag(peer: HostKey, tag: number): TrunkTag {
    return { trunk: this.#trunks.toPeer(peer).index, tag }
  }
}
