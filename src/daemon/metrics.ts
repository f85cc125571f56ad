/** Formats the metrics of this host and its VIOLINs in the text format of Prometheus. */
import { daemonCodes, problemCodes } from '#core/status/problems/codes.ts'
import type { Problem } from '#core/status/problems/problem.ts'
import type { Timing } from '#core/status/timing.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Mesh, ProtocolTraffic } from '#mesh/contract.ts'
import type { EntityStatus, SliceCounters, SwitchStatus } from '#slice/status.ts'

/** State of one VIOLIN on this host. */
export interface ViolinMetrics {
  readonly id: ViolinId
  readonly name: string
  readonly entities: readonly EntityStatus[]
  readonly switches: readonly SwitchStatus[]
  /** Null: the VIOLIN's slice does not answer. */
  readonly counters: SliceCounters | null
}

export interface HostMetrics {
  readonly self: HostId
  readonly version: string
  /** Members by state, as this host sees them. */
  readonly members: ReadonlyMap<string, number>
  readonly connections: number
  readonly membershipEndsAt: number
  readonly dependsOnOneHost: boolean
  /** Null: they are not known. */
  readonly problems: readonly Problem[] | null
  readonly traffic: ReturnType<Mesh['traffic']>
  readonly cpuSeconds: number
  readonly memoryBytes: number
  readonly violins: readonly ViolinMetrics[]
  readonly nameOf: (host: HostId) => string
}

type Labels = Readonly<Record<string, string>>
type Sample = readonly [labels: Labels, value: number]

/** All metrics with their types and descriptions, in the order of the output. docs/reference/metrics.md is made from them. */
export const metricFamilies = {
  violin_build_info: ['gauge', 'Always 1; the label has the release of the daemon'],
  violin_members: ['gauge', 'Members of the mesh by state, as this host sees them'],
  violin_connected_members: ['gauge', 'Members that this host is connected to'],
  violin_membership_end_seconds: [
    'gauge',
    'Unix time at which the membership of this host ends; in 2106 once an admin has made it permanent'
  ],
  violin_mesh_depends_on_one_host: [
    'gauge',
    '1 while the mesh has neither a second admin nor a recovery file of its admin, else 0'
  ],
  violin_problems: ['gauge', 'Problems that need attention, by code and severity; up to 30 s old'],
  violin_entities: ['gauge', 'Entities on this host by state'],
  violin_vswitch_up: ['gauge', '1 if this host is or reaches a vSwitch of the vLAN, else 0'],
  violin_vswitch_active: ['gauge', '1 if this host is the active vSwitch of the vLAN, else 0'],
  violin_vswitch_term: ['gauge', 'Term of the active vSwitch; it grows with each change'],
  violin_nic_receive_bytes_total: ['counter', 'Bytes of the frames to the machine'],
  violin_nic_transmit_bytes_total: ['counter', 'Bytes of the frames from the machine'],
  violin_nic_receive_frames_total: ['counter', 'Frames to the machine'],
  violin_nic_transmit_frames_total: ['counter', 'Frames from the machine'],
  violin_nic_dropped_frames_total: ['counter', 'Frames of the vNIC that were dropped, by reason'],
  violin_lan_dropped_frames_total: ['counter', 'Frames that this host dropped on the vLAN, by reason'],
  violin_trunk_up: ['gauge', '1 if the trunk to the host is up, else 0'],
  violin_trunk_shortcuts: ['gauge', 'vLANs whose frames to the host bypass the vSwitch'],
  violin_trunk_round_trip_seconds: ['gauge', 'Round trip on the trunk'],
  violin_trunk_receive_bytes_total: ['counter', 'Bytes received on the trunk'],
  violin_trunk_transmit_bytes_total: ['counter', 'Bytes sent on the trunk'],
  violin_trunk_rejected_datagrams_total: [
    'counter',
    'Datagrams that were forged, replayed or of an expired session'
  ],
  violin_forwarding_cpu_seconds_total: ['counter', 'Processor time of a forwarding thread of the VIOLIN'],
  violin_link_frames_total: ['counter', 'Frames that left a link with a delay or a rate'],
  violin_link_late_seconds_total: ['counter', 'Sum of the times by which frames left their links late'],
  violin_overload_dropped_frames_total: [
    'counter',
    'Frames that this host dropped for lack of time or buffers'
  ],
  violin_machine_wait_seconds_total: [
    'counter',
    'Time in which the most delayed thread of the machines waited for a processor'
  ],
  violin_stolen_seconds_total: ['counter', 'Time in which a hypervisor withheld the most delayed processor'],
  libp2p_connections: ['gauge', 'Open connections to other daemons, by direction'],
  libp2p_streams: ['gauge', 'Open streams to other daemons, by protocol'],
  libp2p_receive_bytes_total: ['counter', 'Bytes received from other daemons, by protocol'],
  libp2p_transmit_bytes_total: ['counter', 'Bytes sent to other daemons, by protocol'],
  process_cpu_seconds_total: ['counter', 'Processor time of the daemon'],
  process_resident_memory_bytes: ['gauge', 'Resident memory of the daemon']
} as const

type Family = keyof typeof metricFamilies

/** Returns all metrics as text. */
export function formatMetrics(host: HostMetrics): string {
  const samples = samplesOf(host)
  return (Object.keys(metricFamilies) as Family[])
    .flatMap((name) => {
      const familySamples = samples[name]
      if (familySamples.length === 0) return []
      const [type, help] = metricFamilies[name]
      const lines = familySamples.map(([labels, value]) => `${name}${formatLabels(labels)} ${value}`)
      return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...lines]
    })
    .join('\n')
    .concat('\n')
}

function samplesOf(host: HostMetrics): Readonly<Record<Family, readonly Sample[]>> {
  const { self, violins, nameOf } = host
  const ofViolins = (samples: (violin: ViolinMetrics) => readonly Sample[]): Sample[] =>
    violins.flatMap((violin) =>
      samples(violin).map(([labels, value]): Sample => [{ violin: violin.name, ...labels }, value])
    )
  type Nic = SliceCounters['nics'][number]
  const nics = (value: (nic: Nic) => number): Sample[] =>
    ofViolins(({ counters }) => (counters?.nics ?? []).map((nic) => [nicLabels(nic), value(nic)]))
  type Trunk = SliceCounters['trunks'][number]
  const trunks = (value: (trunk: Trunk) => number | null): Sample[] =>
    ofViolins(({ counters }) =>
      (counters?.trunks ?? []).flatMap((trunk): Sample[] => {
        const number = value(trunk)
        return number === null ? [] : [[{ peer: nameOf(trunk.peer) }, number]]
      })
    )
  const timing = (value: (total: Timing) => number): Sample[] =>
    ofViolins(({ counters }) => (counters?.timing === undefined ? [] : [[{}, value(counters.timing.total)]]))
  return {
    violin_build_info: [[{ version: host.version }, 1]],
    violin_members: Array.from(host.members, ([state, count]) => [{ state }, count]),
    violin_connected_members: [[{}, host.connections]],
    violin_membership_end_seconds: [[{}, host.membershipEndsAt / 1_000]],
    violin_mesh_depends_on_one_host: [[{}, Number(host.dependsOnOneHost)]],
    violin_problems: host.problems === null ? [] : countProblems(host.problems),
    violin_entities: ofViolins(({ entities }) => countStates(entities)),
    violin_vswitch_up: ofViolins(({ switches }) =>
      switches.map(({ lan, active }) => [{ lan }, Number(active !== null)])
    ),
    violin_vswitch_active: ofViolins(({ switches }) =>
      switches.map(({ lan, active }) => [{ lan }, Number(active === self)])
    ),
    violin_vswitch_term: ofViolins(({ switches }) => switches.map(({ lan, term }) => [{ lan }, term])),
    violin_nic_receive_bytes_total: nics(({ rxBytes }) => rxBytes),
    violin_nic_transmit_bytes_total: nics(({ txBytes }) => txBytes),
    violin_nic_receive_frames_total: nics(({ rxFrames }) => rxFrames),
    violin_nic_transmit_frames_total: nics(({ txFrames }) => txFrames),
    violin_nic_dropped_frames_total: ofViolins(({ counters }) =>
      (counters?.nics ?? []).flatMap((nic) =>
        nic.drops.map(({ reason, frames }): Sample => [{ ...nicLabels(nic), reason }, frames])
      )
    ),
    violin_lan_dropped_frames_total: ofViolins(({ counters }) =>
      (counters?.lans ?? []).flatMap(({ lan, drops }) =>
        drops.map(({ reason, frames }): Sample => [{ lan, reason }, frames])
      )
    ),
    violin_trunk_up: trunks(({ up }) => Number(up)),
    violin_trunk_shortcuts: trunks(({ shortcuts = [] }) => shortcuts.length),
    violin_trunk_round_trip_seconds: trunks(({ rttMs }) => (rttMs === null ? null : rttMs / 1_000)),
    violin_trunk_receive_bytes_total: trunks(({ rxBytes }) => rxBytes),
    violin_trunk_transmit_bytes_total: trunks(({ txBytes }) => txBytes),
    violin_trunk_rejected_datagrams_total: trunks(({ rejected }) => rejected),
    violin_forwarding_cpu_seconds_total: ofViolins(({ counters }) =>
      (counters?.threadsCpuMs ?? []).map((ms, thread) => [{ thread: String(thread) }, ms / 1_000])
    ),
    violin_link_frames_total: timing(({ frames }) => frames),
    violin_link_late_seconds_total: timing(({ lateMs }) => lateMs / 1_000),
    violin_overload_dropped_frames_total: timing(({ drops }) => drops),
    violin_machine_wait_seconds_total: timing(({ waitMs }) => waitMs / 1_000),
    violin_stolen_seconds_total: timing(({ stolenMs }) => stolenMs / 1_000),
    ...meshSamples(host),
    process_cpu_seconds_total: [[{}, host.cpuSeconds]],
    process_resident_memory_bytes: [[{}, host.memoryBytes]]
  }
}

function meshSamples({ traffic }: HostMetrics): Record<Extract<Family, `libp2p_${string}`>, Sample[]> {
  const protocols = (value: (one: ProtocolTraffic) => number): Sample[] =>
    traffic.protocols.map((one) => [{ protocol: one.protocol }, value(one)])
  return {
    libp2p_connections: [
      [{ direction: 'inbound' }, traffic.inbound],
      [{ direction: 'outbound' }, traffic.outbound]
    ],
    libp2p_streams: protocols(({ streams }) => streams),
    libp2p_receive_bytes_total: protocols(({ receivedBytes }) => receivedBytes),
    libp2p_transmit_bytes_total: protocols(({ sentBytes }) => sentBytes)
  }
}

function nicLabels({ entity, nic, lan }: SliceCounters['nics'][number]): Labels {
  return { lan, entity, nic }
}

function countStates(entities: readonly EntityStatus[]): Sample[] {
  const counts = new Map<string, number>()
  for (const { state } of entities) counts.set(state, (counts.get(state) ?? 0) + 1)
  return Array.from(counts, ([state, count]) => [{ state }, count])
}

/** Includes the codes without a problem, so that a series exists before its first problem. */
function countProblems(problems: readonly Problem[]): Sample[] {
  return daemonCodes().map((code) => [
    { code, severity: problemCodes[code].severity },
    problems.filter((problem) => problem.code === code).length
  ])
}

function formatLabels(labels: Labels): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escapeValue(value)}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function escapeValue(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}
