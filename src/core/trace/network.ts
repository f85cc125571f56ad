/** What a trace knows of a VIOLIN besides its sightings. It only names places; no hop is computed from it. */
import type { LinkSettings } from '../spec/link.ts'
import type { TraceTrunk } from './result.ts'

export interface Port {
  readonly entity: string
  readonly nic: string
  readonly lan: string
  readonly mac: string
  /** Addresses without prefix length. */
  readonly addresses: readonly string[]
  readonly isCut: boolean
  readonly link?: LinkSettings | undefined
  /** State of its machine as in `violin show`, and the id of its host. */
  readonly state: string
  readonly host: string | null
}

export interface Network {
  readonly name: string
  /** By MAC. */
  readonly ports: ReadonlyMap<string, Port>
  /** Why a host was not watched, by id. */
  readonly unwatched: ReadonlyMap<string, string>
  readonly nameOf: (host: string) => string
  readonly pathOf: (from: string, to: string) => Pick<TraceTrunk, 'path' | 'via'>
}

/** Returns the vNICs of a machine. */
export function portsOf({ ports }: Pick<Network, 'ports'>, entity: string): Port[] {
  return [...ports.values()].filter((port) => port.entity === entity)
}

/** Returns the MACs of a machine. */
export function macsOf(network: Pick<Network, 'ports'>, entity: string): ReadonlySet<string> {
  return new Set(portsOf(network, entity).map(({ mac }) => mac))
}
