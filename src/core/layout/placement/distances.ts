/** Combines what is known about the round trips between hosts. An unknown distance counts as far, never as near. */
import type { HostId } from '../../base/ids.ts'
import { type Coordinate, distanceMs, placedAfter, sameSiteMs } from './coordinate.ts'
import type { RoundTrip } from './shorten-paths.ts'

/** Shortest round trip that is assumed between hosts about which nothing is known: across an ocean. */
export const unknownMs = 100
/** Number of hosts that are tried as the third host between two others, so that large meshes need little time. */
const maxThirdHosts = 8

export interface Located {
  readonly id: HostId
  readonly available: boolean
  /** Position in the network; absent: the host has not measured it. */
  readonly coordinate?: Coordinate | null
  /** Round trips to other hosts in ms, which the host has just measured; absent: it was not asked, or cannot. */
  readonly roundTrips?: ReadonlyMap<HostId, number>
}

type Measured = (a: HostId, b: HostId) => number | null
/** Round trips in ms, by both hosts. */
type Table = Map<HostId, Map<HostId, number>>

/** The round trips between hosts in ms. */
export interface Distances {
  /** Null: nothing is known about the two hosts. */
  readonly known: (a: HostId, b: HostId) => number | null
  /** An unknown round trip counts as {@link unknownMs}, or as the longest known one. */
  readonly exact: RoundTrip
  /** The same, but 0 within a site. Null: all available hosts are known to be at one site. */
  readonly bySite: RoundTrip | null
}

/** The first known value counts: that of `measured`, the hosts' own measurements, their positions, and the way through a third host. */
export function distancesBetween(hosts: readonly Located[], measured: Measured = () => null): Distances {
  const available = hosts.filter((host) => host.available)
  const direct = tableOf(available, (a, b) => measured(a.id, b.id) ?? reportedMs(a, b) ?? estimateMs(a, b))
  const thirds = [...direct]
    .toSorted(([a, ofA], [b, ofB]) => ofB.size - ofA.size || (a < b ? -1 : 1))
    .slice(0, maxThirdHosts)
    .map(([, row]) => row)
  const table = tableOf(available, (a, b) => direct.get(a.id)?.get(b.id) ?? detourMs(thirds, a.id, b.id))
  let longestMs = 0
  for (const row of table.values()) longestMs = Math.max(longestMs, ...row.values())
  const isComplete = [...table.values()].every(({ size }) => size === available.length - 1)
  const known: Measured = (a, b) => (a === b ? 0 : (table.get(a)?.get(b) ?? null))
  const exact: RoundTrip = (a, b) => known(a, b) ?? Math.max(unknownMs, longestMs)
  const bySite: RoundTrip = (a, b) => {
    const ms = exact(a, b)
    return ms < sameSiteMs ? 0 : ms
  }
  return { known, exact, bySite: isComplete && longestMs < sameSiteMs ? null : bySite }
}

/** Returns {@link Distances.bySite}. */
export function roundTripsBetween(hosts: readonly Located[], measured?: Measured): RoundTrip | null {
  return distancesBetween(hosts, measured).bySite
}

function tableOf(hosts: readonly Located[], between: (a: Located, b: Located) => number | null): Table {
  const table: Table = new Map(hosts.map(({ id }) => [id, new Map()]))
  for (const host of hosts)
    for (const other of hosts) {
      const ms = host === other ? null : between(host, other)
      if (ms !== null) table.get(host.id)?.set(other.id, ms)
    }
  return table
}

/** Returns the shorter of the round trips that two hosts report, because a busy host measures too much. */
function reportedMs(a: Located, b: Located): number | null {
  return shortest([a.roundTrips?.get(b.id) ?? Infinity, b.roundTrips?.get(a.id) ?? Infinity])
}

/** Returns the round trip according to the positions of two hosts; null: one is not known well enough. */
function estimateMs({ coordinate: a }: Located, { coordinate: b }: Located): number | null {
  const isKnown = a != null && b != null && Math.min(a.measurements, b.measurements) >= placedAfter
  return isKnown ? distanceMs(a, b) : null
}

/** Returns the shortest round trip through a third host, given the round trips of each such host. */
function detourMs(thirds: readonly ReadonlyMap<HostId, number>[], a: HostId, b: HostId): number | null {
  return shortest(thirds.map((row) => (row.get(a) ?? Infinity) + (row.get(b) ?? Infinity)))
}

function shortest(values: readonly number[]): number | null {
  const ms = Math.min(...values)
  return ms === Infinity ? null : ms
}
