/** Formats the status of trunks for people: the path of frames between the hosts of a VIOLIN. */
import type { HostId } from '#core/base/ids.ts'
import { combineProbes } from '#core/status/unwell-hosts.ts'
import type { FrameWay, ShowLan, ShowPath } from '#api/results.ts'
import type { TrunkStatus } from '#slice/status.ts'
import type { Detours } from './detours.ts'

/** Returns the path of a trunk. */
export function trunkPathOf(
  { up, path = 'direct', relay, rttMs, jitterMs, loss, rate, datagramBytes }: TrunkStatus,
  nameOf: (host: HostId) => string
): Omit<ShowPath, 'hosts'> {
  return {
    path: up ? path : 'none',
    via: up && relay !== undefined ? nameOf(relay) : null,
    rttMs: up ? rttMs : null,
    datagramBytes: up ? (datagramBytes ?? null) : null,
    jitterMs: up ? jitterMs : null,
    loss: up ? loss : null,
    rate: up ? rate : null
  }
}

/** Returns the way of frames to a host. With a detour, the path is the first leg, whose round trip says little. */
export function wayTo(
  peer: HostId,
  { vswitches }: Detours,
  trunks: readonly TrunkStatus[],
  nameOf: (host: HostId) => string
): FrameWay | null {
  const vswitch = vswitches.get(peer)
  const trunk = trunks.find((one) => one.peer === (vswitch ?? peer))
  if (trunk === undefined) return null
  const path = trunkPathOf(trunk, nameOf)
  return vswitch === undefined
    ? { ...path, vswitch: null }
    : { ...path, rttMs: null, vswitch: nameOf(vswitch) }
}

/** Returns a function for the round trip of the frames between two hosts, in either direction; null: none is known. */
export function measuredRoundTrips(
  trunks: ReadonlyMap<HostId, readonly TrunkStatus[]>
): (a: HostId, b: HostId) => number | null {
  const from = (a: HostId, b: HostId): number | null => {
    const trunk = trunks.get(a)?.find(({ peer }) => peer === b)
    return trunk?.up === true ? trunk.rttMs : null
  }
  return (a, b) => from(a, b) ?? from(b, a)
}

/**
 * Returns one row for each pair of hosts. If both hosts report the path, the first report counts, and the loss, the
 * rate and the size of datagrams of the worse direction.
 */
export function showPaths(
  trunks: ReadonlyMap<HostId, readonly TrunkStatus[]>,
  nameOf: (host: HostId) => string
): ShowPath[] {
  const rows = new Map<string, ShowPath>()
  for (const [host, statuses] of trunks) {
    for (const status of statuses) {
      const pair = [host, status.peer].toSorted().join(' ')
      const row = { hosts: [nameOf(host), nameOf(status.peer)], ...trunkPathOf(status, nameOf) } as const
      const first = rows.get(pair)
      const losses = [first?.loss, row.loss].filter((loss) => loss != null)
      const rates = [first?.rate, row.rate].filter((rate) => rate != null)
      const sizes = [first?.datagramBytes, row.datagramBytes].filter((bytes) => bytes != null)
      const probes = [first?.probes, status.probes].filter((one) => one !== undefined)
      const onBackupUplink = [...(first?.onBackupUplink ?? []), ...(status.isOnBackup ? [nameOf(host)] : [])]
      rows.set(pair, {
        ...(first ?? row),
        ...(onBackupUplink.length === 0 ? {} : { onBackupUplink }),
        ...(probes.length === 0 ? {} : { probes: probes.reduce(combineProbes) }),
        shortcuts: [...new Set([...(first?.shortcuts ?? []), ...(status.shortcuts ?? [])])],
        loss: losses.length === 0 ? null : Math.max(...losses),
        datagramBytes: sizes.length === 0 ? null : Math.min(...sizes),
        rate: rates.length === 0 ? null : Math.min(...rates)
      })
    }
  }
  return [...rows.values()]
}

/** Names the vSwitch of a third host that the frames of a pair pass. An idle pair with a path would take a shortcut. */
export function withDetours(paths: readonly ShowPath[], lans: readonly ShowLan[]): ShowPath[] {
  const served = lans
    .filter(({ isWire }) => isWire !== true)
    .map((lan) => ({ ...lan, hosts: new Set(lan.ports.map(({ host }) => host)) }))
  return paths.map((row) => {
    const detour = served.find(
      ({ name, hosts, switching, vswitch: { active } }) =>
        active !== null &&
        row.hosts.every((host) => hosts.has(host) && host !== active) &&
        row.shortcuts?.includes(name) !== true &&
        (switching !== undefined || row.path === 'none')
    )
    return { ...row, vswitch: detour?.vswitch.active ?? null }
  })
}
