/** Generates the configuration of slices from the records. */
import { activeRules, firstEnd } from '#core/spec/path-rules.ts'
import { ascii, hex, macOf } from '#core/base/derive.ts'
import type { HostId } from '#core/base/ids.ts'
import { type VswitchOrder, vswitchOrder } from '#core/records/vswitch-order.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { MacOf } from '#core/routing/dnsmasq.ts'
import { type LocalPart, localPart, withConnectedHosts, withoutHosts } from '#core/run/reconcile.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto } from '../local/crypto.ts'
import type { TopologyFiles } from '../images/topology-files.ts'
import { withStartScript } from '#process/services/start-script.ts'
import type { Records } from '../records/records.ts'
import type { Claims } from './claims.ts'

/** A configuration, and the record, claims and order from which it was generated. */
interface GeneratedPart {
  readonly hash: string
  readonly claims: ReadonlyMap<string, number>
  readonly order: VswitchOrder | null
  readonly part: LocalPart | null
  /** The next end of a partition or delay. */
  readonly validUntil: number
}

export class SliceSpecs {
  readonly #self: HostId
  readonly #records: Records
  readonly #claims: Claims
  readonly #files: TopologyFiles
  readonly #relays: () => boolean
  /**
   * The last configuration for each topology. It is cached, because generating it takes long for hundreds of entities.
   */
  readonly #parts = new WeakMap<Spec, GeneratedPart>()

  constructor(self: HostId, records: Records, claims: Claims, relays: () => boolean, files: TopologyFiles) {
    this.#files = files
    this.#relays = relays
    this.#self = self
    this.#records = records
    this.#claims = claims
  }

  /** Returns the configuration for the entities that this host has claims for; null: nothing. */
  of(violin: ViolinView, claims: ReadonlyMap<string, number>): LocalPart | null {
    const { version } = violin
    const spec = this.#files.specOf(violin)
    const macs: MacOf = (entity, nic) => macOf(crypto, violin.id, entity, nic)
    const self = this.#self
    if (spec === null) return null
    let cached = this.#parts.get(spec)
    const { now, view } = this.#records
    const order = vswitchOrder(spec, view.members)
    if (
      cached?.hash !== violin.hash ||
      !areSameClaims(cached.claims, claims) ||
      !isDeepEqual(cached.order, order) ||
      now >= cached.validUntil
    ) {
      const faults = activeRules(spec.faults ?? [], now)
      const ended = (spec.faults?.length ?? 0) - faults.length
      const ofRecord = violin.spec === violin.signedSpec ? violin.hash : effectiveHash(violin.hash, spec)
      const hash = ended === 0 ? ofRecord : `${ofRecord} without ${ended} faults`
      const part = localPart(
        self,
        { version, hash },
        ended === 0 ? spec : { ...spec, faults },
        claims,
        macs,
        order
      )
      cached = {
        hash: violin.hash,
        claims,
        order,
        validUntil: firstEnd(faults),
        part: part && { ...part, entities: part.entities.map(withStartScript) }
      }
      this.#parts.set(spec, cached)
    }
    const { part } = cached
    if (part === null) return null
    // A revoked host or a blocked owner has no ports, votes or trunks.
    if (this.#claims.refusesAllOf(violin)) return { ...part, entities: [], lans: [], peers: [] }
    const hosts = part.lans.flatMap(({ members }) => members)
    const { membership } = this.#records
    const allowed = withoutHosts(part, membership.revokedAmong(hosts))
    const current = withConnectedHosts(allowed, (host) => membership.isConnected(host))
    const waitsForMirror = violin.ownerHosts.some((host) => this.#records.hasCapability(host, 'thisRelease'))
    return {
      ...current,
      ...(waitsForMirror && { waitsForMirror }),
      ...(!this.#relays() && { relays: false })
    }
  }
}

/** Returns a hash for a private network whose members differ from those of its record. */
function effectiveHash(recordHash: string, { entities }: Spec): string {
  const members = entities.map(({ name, hosts, nics, routes }) => [
    name,
    hosts,
    nics.map(({ ips }) => ips),
    routes
  ])
  return hex(crypto.sha256(ascii(JSON.stringify([recordHash, members]))))
}

function areSameClaims(claims: ReadonlyMap<string, number>, others: ReadonlyMap<string, number>): boolean {
  return claims.size === others.size && [...claims].every(([name, claim]) => others.get(name) === claim)
}
