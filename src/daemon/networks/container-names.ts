/** Runs a name server on each bridge of containers (core/names/container-rules.ts). The caller runs one operation at a time. */
import * as z from 'zod'
import { isContainerBridge } from '#core/doors/containers.ts'
import { bridgesCommand, containerRules, containerTable } from '#core/names/container-rules.ts'
import { containerBridges } from '../doors/container-bridges.ts'
import { monitorNetwork } from '../doors/monitor.ts'
import { OwnedTable } from '../doors/owned-table.ts'
import { ipJson } from '../doors/tools.ts'
import { type DnsServer, type DnsServerOptions, startDnsServer } from '../dns/server.ts'

const interfaceRows = z.array(
  z.object({ ifindex: z.number(), ifname: z.string(), addr_info: z.array(z.object({ local: z.string() })) })
)

type Options = Pick<DnsServerOptions, 'port' | 'sourcesFor'>
type Place = Pick<DnsServerOptions, 'address' | 'device'>

export class ContainerNames {
  readonly #options: Options
  readonly #onChange: () => void
  readonly #servers = new Map<string, DnsServer>()
  #table: OwnedTable | null = null
  /** Compose starts its containers right after it has created their bridge. */
  #monitor: { close(): void } | null = null
  #isCurrent = false

  /** `onChange` must lead to an update. */
  constructor(options: Options, onChange: () => void) {
    this.#options = options
    this.#onChange = onChange
  }

  /** Serves the present bridges. Starts no process on a host without one. Throws ViolinError, SyscallError. */
  async update(): Promise<void> {
    if (containerBridges().length === 0) return this.close()
    if (this.#isCurrent && this.#monitor !== null && this.#table !== null) return
    const changed = (): void => {
      this.#isCurrent = false
      this.#onChange()
    }
    this.#monitor ??= monitorNetwork('addresses', changed, () => void (this.#monitor = null))
    this.#isCurrent = true
    try {
      await this.#serve(await findPlaces())
    } catch (error: unknown) {
      this.#isCurrent = false
      throw error
    }
  }

  /** Removes the rules and stops the servers, until the next update. */
  async close(): Promise<void> {
    this.#monitor?.close()
    this.#monitor = null
    await this.#table?.close()
    for (const server of this.#servers.values()) server.close()
    this.#servers.clear()
  }

  async #serve(places: ReadonlyMap<string, Place>): Promise<void> {
    for (const [key, server] of this.#servers) {
      if (places.has(key)) continue
      server.close()
      this.#servers.delete(key)
    }
    for (const [key, place] of places)
      if (!this.#servers.has(key))
        this.#servers.set(key, await startDnsServer({ ...this.#options, ...place }))
    if (this.#table === null) {
      const rules = containerRules(this.#options.port)
      this.#table = await OwnedTable.open({ table: containerTable, rules, device: '', sources: [] })
      void this.#table.ended.then(() => (this.#table = null))
    }
    await this.#table.load([bridgesCommand([...places.values()].flatMap(({ device }) => device ?? []))])
  }
}

/** Returns the addresses to which the kernel redirects: the first one of each bridge, and loopback for the host itself. */
async function findPlaces(): Promise<ReadonlyMap<string, Place>> {
  const places = new Map<string, Place>([['host', { address: '127.0.0.1' }]])
  for (const row of interfaceRows.parse(await ipJson('-4', 'address', 'show'))) {
    const address = row.addr_info[0]?.local
    if (isContainerBridge(row.ifname) && address !== undefined)
      places.set(`${row.ifindex} ${address}`, { address, device: row.ifname })
  }
  return places
}
