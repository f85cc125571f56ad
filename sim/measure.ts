/** Figures of a run: gaps in traffic after faults, propagation of records, traffic per host. */
import { hostsNamedIn } from '#core/records/view.ts'
import { type DeathMeasurement, measureDeaths } from './measure-deaths.ts'
import { measureFailover } from './measure-failover.ts'
import type { Outcome } from './run.ts'
import type { Scenario } from './scenario.ts'
import type { WorldEvent } from './events.ts'
import type { Figure } from './figure.ts'
import type { World } from './contract.ts'

/** Shorter gaps are ignored: two lost frames. */
const minGapMs = 45
/** A gap is attributed to faults that began at most this long before it ended. */
const attributedWithinMs = 4_000

/** Time for which all hosts must follow one vSwitch after a partition. */
const stableMs = 500

/** Frames at the start and the end of a run are not counted. */
const warmUpMs = 5_000
const coolDownMs = 1_000

/** CPU time and real time of a run after its initial connections. */
export interface RunTime {
  readonly cpuMs: number
  readonly realMs: number
}

export interface Measurement {
  readonly attach: (world: World) => void
  readonly add: (outcome: Outcome, runTime: RunTime) => void
  readonly figures: () => readonly Figure[]
}

interface Gap {
  readonly from: number
  readonly to: number
  readonly endMs: number
  readonly ms: number
}

/** Measures the figures that are relevant to a scenario. */
export function startMeasurement(scenario: Scenario): Measurement {
  const gaps: Gap[] = []
  const faults: { readonly atMs: number; readonly hosts: readonly number[] }[] = []
  const news = new Map<string, { readonly at: number; readonly reached: number[] }>()
  const figures: Figure[] = []
  const versions = new Map<string, { readonly hosts: number; readonly reached: number[] }>()
  const healed: number[] = []
  let deaths: DeathMeasurement | null = null
  let moves: ReturnType<typeof measureFailover> | null = null
  let changes = 0
  let sent = 0
  let arrived = 0
  return {
    attach(world) {
      world.subscribe((event) => {
        // Frames cannot arrive before the first vSwitch is elected or after the end.
        const frame = event.kind === 'frame-sent' || event.kind === 'frame-delivered' ? event.frame : null
        const counts = frame !== null && frame.sentAt >= warmUpMs && frame.sentAt < world.endsAt - coolDownMs
        if (counts && event.kind === 'frame-sent') sent++
        else if (counts && frame.target === frame.reached.at(-1)) arrived++
        if (event.kind === 'view' && world.clock.now >= warmUpMs && isTakeover(world, event)) changes++
      })
      if (scenario.violins.some(({ entities }) => entities !== undefined)) moves = measureFailover(world)
      else if (scenario.liveness) deaths = measureDeaths(world)
      if (scenario.traffic?.kind === 'ring') recordGaps(world, scenario.traffic.everyMs, gaps, faults)
      if (scenario.steps.some(({ fault }) => fault.kind === 'publish')) recordPropagation(world, news)
      if (scenario.steps.some(({ fault }) => fault.kind === 'change')) recordVersions(world, versions)
      if (scenario.steps.some(({ fault }) => fault.kind === 'partition')) recordHealing(world, healed)
    },
    add({ world, ms, settledMs, violation }, runTime) {
      figures.push({ name: 'simulated', unit: 's', values: [ms / 1_000] })
      figures.push({ name: 'simulated time over CPU time', unit: '×', values: [settledMs / runTime.cpuMs] })
      figures.push({ name: 'simulated time over real time', unit: '×', values: [settledMs / runTime.realMs] })
      if (violation !== null) return
      if (moves !== null) figures.push(...moves.figures())
      if (deaths !== null) figures.push(...deaths.figures(ms))
      if (faults.length > 0) figures.push(...gapFigures(gaps, faults))
      figures.push(...propagationFigures(news, scenario.hosts))
      figures.push(...versionFigures(versions))
      if (healed.length > 0) figures.push({ name: 'one switch after healing', unit: 'ms', values: healed })
      if (scenario.traffic?.kind === 'ring') {
        figures.push({ name: 'frames that did not arrive', unit: '', values: [sent - arrived] })
      }
      figures.push({ name: 'switches that changed', unit: '', values: [changes] })
      const passedMs = ms + world.skippedMs
      figures.push({
        name: 'switch-hours',
        unit: 'h',
        values: [(scenario.lans.length * passedMs) / 3_600_000]
      })
      if (scenario.stalls !== null) {
        figures.push({ name: 'stalls of workers', unit: '', values: [world.workerStalls] })
      }
      figures.push(...costFigures(world, ms))
    },
    figures: () => figures
  }
}

/** Whether a host took over the vSwitch without a planned handoff, which the former active would follow. */
function isTakeover(world: World, event: Extract<WorldEvent, { kind: 'view' }>): boolean {
  if (event.view.role !== 'active' || event.before.role === 'active') return false
  const former = event.before.active === null ? undefined : world.hostByKey(event.before.active)
  return former?.slice.lans.get(event.lan)?.view.active !== world.host(event.host).key
}

function recordGaps(
  world: World,
  everyMs: number,
  gaps: Gap[],
  faults: { atMs: number; hosts: readonly number[] }[]
): void {
  const last = new Map<string, number>()
  world.subscribe((event) => {
    if (event.kind === 'fault' && event.began && 'host' in event.fault) {
      const host = world.resolve(event.fault.host)
      if (host !== null) faults.push({ atMs: world.clock.now, hosts: [host.index] })
    } else if (event.kind === 'fault' && event.began) {
      const refs = event.fault.kind === 'cut' ? [...event.fault.from, ...(event.fault.to ?? [])] : []
      const places = refs.map((ref) => world.resolve(ref)?.index ?? -1)
      const befallen = places.length > world.hosts.length / 2 ? places.slice(-1) : places
      faults.push({ atMs: world.clock.now, hosts: befallen })
    }
    // Flooding delivers frames to other hosts as well.
    if (event.kind !== 'frame-delivered' || event.frame.target !== event.host) return
    const flow = `${event.lan} ${event.frame.source} ${event.host}`
    const ms = world.clock.now - (last.get(flow) ?? world.clock.now) - everyMs
    last.set(flow, world.clock.now)
    if (ms > minGapMs) gaps.push({ from: event.frame.source, to: event.host, endMs: world.clock.now, ms })
  })
}

/** Returns the longest gap between two unaffected hosts after each fault. */
function gapFigures(
  gaps: readonly Gap[],
  faults: readonly { readonly atMs: number; readonly hosts: readonly number[] }[]
): Figure[] {
  const moments = new Map<number, number[]>()
  for (const { atMs, hosts } of faults) moments.set(atMs, [...(moments.get(atMs) ?? []), ...hosts])
  const longest = [...moments].map(([atMs, hosts]) => {
    const own = gaps.filter(
      (gap) =>
        !hosts.includes(gap.from) &&
        !hosts.includes(gap.to) &&
        gap.endMs > atMs &&
        gap.endMs - gap.ms < atMs + attributedWithinMs
    )
    return Math.max(0, ...own.map((gap) => gap.ms))
  })
  const sorted = longest.toSorted((a, b) => a - b)
  return [
    { name: 'longest gap between two others', unit: 'ms', values: longest },
    { name: 'its p99', unit: 'ms', values: [sorted[Math.ceil(0.99 * sorted.length) - 1] ?? 0] }
  ]
}

/**
 * Records the time from the end of each partition of the first vLAN until all its hosts follow one vSwitch
 * for `stableMs`. Later planned handoffs do not count.
 */
function recordHealing(world: World, healed: number[]): void {
  let healsAt = Infinity
  let oneSince = Infinity
  const settle = (): void => {
    if (healsAt !== Infinity) healed.push(Math.max(0, oneSince - healsAt))
    healsAt = Infinity
  }
  const check = (): void => {
    const lans = world.hosts.flatMap((host) => (host.running ? (host.slice.lans.get(0) ?? []) : []))
    const actives = lans.filter(({ view }) => view.role === 'active')
    const one = actives.length === 1 && lans.every(({ view }) => view.active === actives[0]?.view.active)
    if (!one && world.clock.now - Math.max(oneSince, healsAt) >= stableMs) settle()
    oneSince = one ? Math.min(oneSince, world.clock.now) : Infinity
  }
  world.subscribe((event) => {
    if (event.kind === 'view') check()
    else if (event.kind === 'fault' && event.fault.kind === 'partition') {
      settle()
      if (!event.began) healsAt = world.clock.now
    }
  })
  world.clock.at(world.endsAt, settle)
}

function recordPropagation(
  world: World,
  news: Map<string, { readonly at: number; readonly reached: number[] }>
): void {
  world.subscribe((event) => {
    if (event.kind !== 'record') return
    const { hash } = event.record
    const known = news.get(hash)
    if (known === undefined) news.set(hash, { at: world.clock.now, reached: [0] })
    else known.reached.push(world.clock.now - known.at)
  })
}

/** Records when each host named by a version of a VIOLIN received it. */
function recordVersions(
  world: World,
  versions: Map<string, { readonly hosts: number; readonly reached: number[] }>
): void {
  const signed = new Map<string, number>()
  world.subscribe((event) => {
    if (event.kind !== 'record' || event.record.kind !== 'violin' || world.clock.now === 0) return
    const { hash, body } = event.record
    const hosts = body.spec === null ? new Set(body.ended.hosts) : hostsNamedIn(body.spec)
    const from = signed.get(hash) ?? world.clock.now
    signed.set(hash, from)
    const known = versions.get(hash) ?? { hosts: hosts.size, reached: [] }
    versions.set(hash, known)
    if (hosts.has(world.host(event.host).id)) known.reached.push(world.clock.now - from)
  })
}

function versionFigures(
  versions: ReadonlyMap<string, { readonly hosts: number; readonly reached: readonly number[] }>
): Figure[] {
  const all = [...versions.values()]
  if (all.length === 0) return []
  const at99 = all.map(({ hosts, reached }) => reached[Math.ceil(0.99 * hosts) - 1] ?? Infinity)
  return [{ name: 'a version of a VIOLIN is seen by 99 % of its hosts after', unit: 'ms', values: at99 }]
}

/** Returns propagation times of records that reached all hosts. */
function propagationFigures(
  news: ReadonlyMap<string, { readonly at: number; readonly reached: readonly number[] }>,
  hosts: number
): Figure[] {
  const complete = [...news.values()].filter((one) => one.at > 0 && one.reached.length >= hosts)
  if (complete.length === 0) return []
  return [
    {
      name: 'a host has a record after',
      unit: 'ms',
      values: complete.flatMap((one) => one.reached.slice(1))
    },
    {
      name: 'a record is seen by 99 % of hosts after',
      unit: 'ms',
      values: complete.map((one) => one.reached[Math.ceil(0.99 * hosts) - 1] as number)
    },
    {
      name: 'a record is seen by all after',
      unit: 'ms',
      values: complete.map((one) => one.reached.at(-1) as number)
    }
  ]
}

function costFigures(world: World, ms: number): Figure[] {
  const perSecond = (read: (host: World['hosts'][number]) => number): number =>
    world.hosts.reduce((sum, host) => sum + read(host), 0) / world.hosts.length / (ms / 1_000)
  return [
    { name: 'elections’ bytes per host', unit: 'B/s', values: [perSecond((host) => host.sent.trunkBytes)] },
    { name: 'gossip’s bytes per host', unit: 'B/s', values: [perSecond((host) => host.sent.gossipBytes)] },
    { name: 'repair’s bytes per host', unit: 'B/s', values: [perSecond((host) => host.sent.syncBytes)] },
    { name: 'events', unit: '1/s', values: [world.clock.eventCount / (ms / 1_000)] }
  ]
}
