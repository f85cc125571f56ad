/** Remembers for which VIOLINs the operator has opened a portal on this host. */
import { createSocket } from 'node:dgram'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

/** The UDP ports from which a portal takes the first free one. The first is the usual port of WireGuard. */
export const portalPorts = { first: 51_820, last: 51_919 } as const

export interface PortalPermission {
  readonly port: number
  /** The endpoint for devices; null: this host's address, with `port`. */
  readonly announce: string | null
  /** The last endpoint of each device, by its key. After a restart the portal starts the handshakes, so that no device waits. */
  readonly endpoints: Readonly<Record<string, string>>
  /** The last routes of the devices. Another router after a restart would end their translated connections. */
  readonly routes?: readonly SpecRoute[]
  /** The address of the last exit of the devices that accept any, for the same reason. */
  readonly exit?: string
}
const stored = z.object({
  port: z.int().min(1).max(65_535),
  announce: z.string().nullable(),
  endpoints: z.record(z.string(), z.string()),
  routes: z.array(z.object({ to: z.string(), via: z.string() })).exactOptional(),
  exit: z.string().exactOptional()
})

export class PortalPermissions {
  readonly #table: Table<ViolinId, PortalPermission>
  readonly #rows: Map<ViolinId, PortalPermission>

  constructor(store: Store) {
    this.#table = new Table(store, 'portals', asJson<PortalPermission>(stored))
    this.#rows = new Map(this.#table.all())
  }

  get(violin: ViolinId): PortalPermission | undefined {
    return this.#rows.get(violin)
  }

  violins(): readonly ViolinId[] {
    return [...this.#rows.keys()]
  }

  /** Stores a permission; undefined: deletes it. Throws errors of the store. */
  async set(violin: ViolinId, row: PortalPermission | undefined): Promise<void> {
    await this.#table.set(violin, row)
    if (row === undefined) this.#rows.delete(violin)
    else this.#rows.set(violin, row)
  }

  /** Returns the first port that no portal and no other program has. Throws ViolinError `port-taken`. */
  async freePort(): Promise<number> {
    const { first, last } = portalPorts
    const taken = new Set(Array.from(this.#rows.values(), ({ port }) => port))
    for (let port: number = first; port <= last; port++)
      if (!taken.has(port) && (await isFree(port))) return port
    throw new ViolinError(
      'port-taken',
      `the UDP ports ${first} to ${last} are in use`,
      'choose one with `--port`'
    )
  }
}

/** Returns whether no program has a UDP port of this host. */
export function isFree(port: number): Promise<boolean> {
  const socket = createSocket('udp4')
  return new Promise((resolve) => {
    const finish = (result: boolean): void => void socket.close(() => resolve(result))
    socket.once('error', () => finish(false))
    socket.bind(port, () => finish(true))
  })
}
