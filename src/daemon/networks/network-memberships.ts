/** Remembers the networks of this host, so that it is attached to them again after a restart. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import * as z from 'zod'
import { sitesOf } from '#core/access/rule-set.ts'
import { isAtSite } from '#core/access/sites.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { isName } from '#core/base/name.ts'
import type { MemberOptions } from '#core/networks/join-options.ts'
import { localSubnets } from '#core/networks/mapped-routes.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec, SpecRoute } from '#core/spec/spec.ts'
import { asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'
import type { Reservation } from '../doors/doors.ts'

const stored = z.object({
  entity: z.string().refine(isName).nullable(),
  version: z.int(),
  admits: z.enum(['members', 'offered']).nullable(),
  routes: z.array(z.string()),
  mapped: z.record(z.string(), z.string()).exactOptional(),
  siteToSite: z.boolean().exactOptional(),
  acceptsRoutes: z.boolean(),
  network: z.string().refine(isName).exactOptional(),
  subnets: z.array(z.string()).exactOptional(),
  ip: z.string().exactOptional(),
  domains: z.array(z.string()).exactOptional(),
  offersExit: z.boolean().exactOptional(),
  lastRoutes: z.array(z.object({ to: z.string(), via: z.string() })).exactOptional(),
  lastExit: z.string().exactOptional(),
  confirmedRoutes: z.array(z.object({ to: z.string(), via: z.string() })).exactOptional()
})

export interface NetworkMembership extends MemberOptions {
  /** This host inside the network; null: it is not attached. */
  readonly entity: string | null
  /** First version of the VIOLIN that contains this host's entity. */
  readonly version: number
  /** As `admit`, for a record that lacks it. Null: another host created the network. */
  readonly admits: 'members' | 'offered' | null
  /** The name of the network when this host joined it; absent: none is stored yet. */
  readonly network?: string
  /** The subnets that this host has joined (core/networks/joined-subnets.ts); absent: none are stored yet. */
  readonly subnets?: readonly string[]
  /** Whether this host offers to be an exit; absent: it does not. */
  readonly offersExit?: boolean
  /** The accepted routes that this host has installed last. The kernel forgets them with the interface. */
  readonly lastRoutes?: readonly SpecRoute[]
  /** The address of the exit that this host has used last. */
  readonly lastExit?: string
  /** The routes that others offered when the operator last gave `--accept-routes`. */
  readonly confirmedRoutes?: readonly SpecRoute[]
}

/** Returns what a membership permits its door. */
export function reservationOf({ subnets, ...own }: NetworkMembership): Reservation {
  return { reach: localSubnets(own), isLeased: true, ...(subnets === undefined ? {} : { subnets }) }
}

/** Returns a line for each site whose hosts cannot open connections, because only the operator or the owner has agreed. */
export function siteWarnings(row: NetworkMembership, { name, access }: Spec, self: HostId): Diagnosis[] {
  const isWanted = row.siteToSite === true
  const own = row.routes.filter((route) => isAtSite(access, route, self) !== isWanted)
  const remedy = (route: string): string =>
    isWanted
      ? `an owner must add to \`access:\` the line \`sites: { ${row.entity}: ${route} }\`, and rules with \`from: ${route}\``
      : `to permit that: violin network join ${name} --site-to-site`
  const isUnanswered =
    row.entity !== null &&
    !row.acceptsRoutes &&
    sitesOf(access).some(({ routers }) => !routers.includes(self))
  return [
    ...own.map((route) => ({
      detail: `the hosts of ${route} cannot open connections yet`,
      remedy: remedy(route)
    })),
    ...(isUnanswered
      ? [
          {
            detail: 'this host cannot answer the hosts of other sites',
            remedy: `to do so: violin network join ${name} --accept-routes`
          }
        ]
      : [])
  ]
}

export class NetworkMemberships {
  readonly #table: Table<ViolinId, NetworkMembership>
  readonly #rows: Map<ViolinId, NetworkMembership>

  constructor(store: Store) {
    this.#table = new Table(store, 'networks', asJson<NetworkMembership>(stored))
    this.#rows = new Map(this.#table.all())
  }

  get(violin: ViolinId): NetworkMembership | undefined {
    return this.#rows.get(violin)
  }

  all(): readonly (readonly [ViolinId, NetworkMembership])[] {
    return [...this.#rows]
  }

  /** Returns a spec with `admit`, if this host created the network and its record lacks that; else the same object. */
  withAdmission(violin: ViolinId, spec: Spec): Spec {
    const admits = this.get(violin)?.admits ?? null
    if (spec.admit !== undefined || admits === null) return spec
    return { ...spec, admit: admits === 'members' ? 'members' : 'approved' }
  }

  async set(violin: ViolinId, row: NetworkMembership): Promise<void> {
    this.#rows.set(violin, row)
    await this.#table.set(violin, row)
  }

  /** Stores the next hops in use. Never rejects: a full disk must stop no route, and this daemon still knows them. */
  async remember(violin: ViolinId, last: Pick<NetworkMembership, 'lastRoutes' | 'lastExit'>): Promise<void> {
    const former = this.get(violin)
    if (former?.entity == null) return
    const row = { ...former, ...last }
    if (!isDeepEqual(former, row)) await this.set(violin, row).catch(() => undefined)
  }

  async delete(violin: ViolinId): Promise<void> {
    this.#rows.delete(violin)
    await this.#table.set(violin, undefined)
  }
}
