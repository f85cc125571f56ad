/** Merges the counters of a VIOLIN's vNICs, vLANs and trunks from its hosts. Pure. */
import { withDiagnoses } from '#api/diagnoses.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Spec } from '#core/spec/spec.ts'
import { timingProblem } from '#core/status/timing.ts'
import { findLongLinks, type PathRoundTrips, type Surroundings } from '#core/wires/long-links.ts'
import { type Datagrams, findLossyLinks, pathLossesOf } from '#core/wires/lossy-links.ts'
import { findShortCables } from '#core/wires/short-cables.ts'
import type { DroppedFrames, Stats } from '#api/results.ts'
import type { SliceCounters } from '#slice/status.ts'

export type Reports = ReadonlyMap<HostId, readonly SliceCounters[]>

/** Adds up the counters of each vLAN, and replaces host ids by names. */
export function mergeCounters(reports: Reports, nameOf: (host: HostId) => string, at: string): Stats {
  const answers = [...reports]
    .toSorted(([one], [other]) => (nameOf(one) < nameOf(other) ? -1 : 1))
    .flatMap(([host, all]) => all.map((counters) => [host, counters] as const))
  const nics = answers.flatMap(([host, counters]) =>
    counters.nics.map((nic) => ({ ...nic, host: nameOf(host) }))
  )
  const trunks = answers.flatMap(([host, counters]) =>
    counters.trunks.map(
      ({ peer, up, rttMs, shortcuts = [], rejected, rxFrames, txFrames, rxBytes, txBytes }) => ({
        host: nameOf(host),
        peer: nameOf(peer),
        up,
        rttMs,
        ...(shortcuts.length === 0 ? {} : { shortcuts }),
        rejected,
        rxFrames,
        txFrames,
        rxBytes,
        txBytes
      })
    )
  )
  const lanDrops = answers.flatMap(([, counters]) => counters.lans)
  const lans = [...new Set([...lanDrops, ...nics].map(({ lan }) => lan))].map((lan) => {
    const lanNics = nics.filter((nic) => nic.lan === lan)
    return {
      lan,
      frames: lanNics.reduce((sum, { txFrames }) => sum + txFrames, 0),
      bytes: lanNics.reduce((sum, { txBytes }) => sum + txBytes, 0),
      drops: sumDrops(lanDrops.filter((one) => one.lan === lan).flatMap(({ drops }) => drops))
    }
  })
  const hosts = Array.from(reports, ([host, [counters]]) => ({
    host: nameOf(host),
    timing: counters?.timing?.total ?? null
  }))
  // Without traffic on emulated links, busy machines are no fault.
  const behind = answers.flatMap(([host, { timing }]) =>
    timing === undefined || timing.recent.frames === 0
      ? []
      : (timingProblem(nameOf(host), timing.recent) ?? [])
  )
  return withDiagnoses({ at, nics, lans, trunks, hosts }, { behind })
}

/** Returns the links that their paths distort. `planned` replaces the hosts and paths that the reports show. */
export function judgeLinks(
  reports: Reports,
  spec: Spec,
  nameOf: (host: HostId) => string,
  planned: Partial<Surroundings> = {}
): Pick<Stats, 'longLinks' | 'lossyLinks' | 'shortCables' | 'pathLosses'> {
  const surroundings = { ...surroundingsOf(reports), ...planned }
  const totalOf = (to: HostId, from: HostId): Datagrams | null =>
    reports.get(to)?.[0]?.trunks.find(({ peer }) => peer === from)?.datagrams ?? null
  const recentOf = (to: HostId, from: HostId): Datagrams | null =>
    reports.get(to)?.[0]?.recentDatagrams?.find(({ peer }) => peer === from) ?? null
  const longLinks = findLongLinks(spec, surroundings, nameOf)
  const lossyLinks = findLossyLinks(pathLossesOf(spec, surroundings, recentOf, nameOf))
  const shortCables = findShortCables(spec, surroundings)
  const pathLosses = pathLossesOf(spec, surroundings, totalOf, nameOf)
  return {
    ...(longLinks.length > 0 && { longLinks }),
    ...(lossyLinks.length > 0 && { lossyLinks }),
    ...(shortCables.length > 0 && { shortCables }),
    ...(pathLosses.length > 0 && { pathLosses })
  }
}

/** Returns the hosts of machines and vSwitches, and the round trips that the trunks have measured. */
export function surroundingsOf(reports: Reports): Surroundings {
  const hosts = new Map(
    [...reports].flatMap(([host, [counters]]) =>
      (counters?.nics ?? []).map(({ entity }) => [entity, host] as const)
    )
  )
  const vswitches = new Map(
    [...reports].flatMap(([host, [counters]]) =>
      (counters?.lans ?? []).flatMap(({ lan, isActive }) => (isActive === true ? [[lan, host] as const] : []))
    )
  )
  const measuredBy = (host: HostId, peer: HostId): PathRoundTrips[] => {
    const {
      up = false,
      rttMs = null,
      delay
    } = reports.get(host)?.[0]?.trunks.find((one) => one.peer === peer) ?? {}
    return up && rttMs !== null ? [delay ?? { baseMs: rttMs, recentMs: rttMs }] : []
  }
  const pathOf = (a: HostId, b: HostId): PathRoundTrips | null => {
    const measured = [...measuredBy(a, b), ...measuredBy(b, a)]
    // A busy host measures too much, so the shorter report counts.
    const [shortest] = measured.toSorted((one, other) => one.recentMs - other.recentMs)
    const formerBasesMs = measured.flatMap(({ formerBaseMs }) => formerBaseMs ?? [])
    if (shortest === undefined) return null
    return formerBasesMs.length === 0 ? shortest : { ...shortest, formerBaseMs: Math.max(...formerBasesMs) }
  }
  return {
    hostOf: ({ name }) => hosts.get(name) ?? null,
    pathOf,
    vswitchOf: (lan) => vswitches.get(lan) ?? null
  }
}

function sumDrops(drops: readonly DroppedFrames[]): DroppedFrames[] {
  const totals = new Map<string, number>()
  for (const { reason, frames } of drops) totals.set(reason, (totals.get(reason) ?? 0) + frames)
  return Array.from(totals, ([reason, frames]) => ({ reason, frames }))
}
