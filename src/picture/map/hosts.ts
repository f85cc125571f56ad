/** Decides what the map says about the hosts of a VIOLIN. Pure. */
import type { Show } from '#api/results.ts'

/** Hues that stay apart from each other, and from the red and yellow of faults. Further hosts repeat them. */
const hues = [255, 150, 320, 195, 110, 290] as const
/** A longer name of a host loses its beginning on the map. */
const maxNameLength = 16

export interface MapHost {
  readonly name: string
  readonly hue: number
}

export interface HostsOnMap {
  /** Empty: the VIOLIN has one host, which the map does not name. */
  readonly all: readonly MapHost[]
  readonly ofMachine: ReadonlyMap<string, MapHost>
  /** The host of the active vSwitch, by the name of its vLAN. A cable has none. */
  readonly ofVswitch: ReadonlyMap<string, MapHost>
}

export function hostsOnMap(show: Show | null): HostsOnMap {
  const names = show === null || show.hosts.length < 2 ? [] : show.hosts.toSorted()
  const all = names.map((name, index) => ({ name, hue: hues[index % hues.length] as number }))
  const hosts = new Map<string | null, MapHost>(all.map((host) => [host.name, host]))
  const entry = (name: string, hostName: string | null): [string, MapHost][] => {
    const host = hosts.get(hostName)
    return host === undefined ? [] : [[name, host]]
  }
  const switched = show?.lans.filter(({ isWire }) => isWire !== true) ?? []
  return {
    all,
    ofMachine: new Map(show?.entities.flatMap(({ name, host }) => entry(name, host))),
    ofVswitch: new Map(switched.flatMap(({ name, vswitch }) => entry(name, vswitch.active)))
  }
}

/** Shortens a name at its beginning, because names in a series differ at their ends. */
export function shortHostName(name: string): string {
  return name.length > maxNameLength ? `…${name.slice(1 - maxNameLength)}` : name
}
