/** Cost of a host in traffic and CPU time, and of a large world in memory and run time. */
import type { Figure } from '../../figure.ts'
import type { Row } from '../rows.ts'
import { scenarioCommand, measureRetainedBytes, runSeed, valuesOf } from './runs.ts'
import type { Point } from '#plot/plot.ts'
import { type Section, exponent } from './section.ts'

const sizes = [100, 1_000, 10_000] as const
const traffic = ['elections’ bytes per host', 'gossip’s bytes per host', 'repair’s bytes per host'] as const
/**
 * Exponent that corresponds to logarithmic growth from 100 to 10,000 hosts: log 10,000 / log 100 = 2 ≈
 * 100^0.15.
 */
const flat = 0.15

export const cost: Section = {
  name: 'cost',
  title: 'Cost per host against the size of the mesh',
  about: 'An idle mesh with repair, beats and renewal. The cost must be constant or logarithmic to scale.',
  measure: (long) => {
    const figures = new Map<number, readonly Figure[]>()
    const cpu: Point[] = []
    for (const hosts of sizes) {
      const { figures: own, outcome, runTime } = runSeed('quiet', hosts, 1, long ? { restMs: 300_000 } : {})
      figures.set(hosts, own)
      cpu.push([hosts, (1_000 * runTime.cpuMs) / hosts / (outcome.settledMs / 1_000)])
    }
    const series = traffic
      .map((name) => ({
        name: name.replace('’s bytes per host', '').replace('’ bytes per host', ''),
        points: sizes.map((hosts): Point => [hosts, valuesOf(figures.get(hosts) ?? [], name)[0] ?? 0])
      }))
      .filter(({ points }) => points.some(([, bytes]) => bytes > 0))
    const rows: Row[] = [
      ...series.map((one) => ({ ...one, unit: 'B/s' })),
      { name: 'CPU', unit: 'µs/s', points: cpu }
    ].flatMap(({ name, unit, points }) => [
      ...points.map(([hosts, value]) => ({
        name: `${name} per host, ${hosts.toLocaleString('en')} hosts`,
        unit,
        values: [value],
        seed: 1,
        command: scenarioCommand('quiet', hosts, 1)
      })),
      {
        name: `${name} per host ~ N^b: b`,
        unit: '',
        values: [exponent(points)],
        goal: { atMost: flat },
        note: `least squares over N = ${sizes.join(', ')}; ${flat} corresponds to logarithmic growth there`,
        command: 'npm run sim -- report --only cost'
      }
    ])
    return {
      rows,
      plots: [
        {
          kind: 'lines',
          title: 'Traffic per host of an idle mesh',
          x: { label: 'hosts', log: true },
          y: { label: 'bytes sent per host and second', log: true },
          series
        },
        {
          kind: 'lines',
          title: 'CPU per host of an idle mesh',
          x: { label: 'hosts', log: true },
          y: { label: 'µs of CPU per host and second' },
          series: [{ name: 'records and repair', points: cpu }]
        }
      ]
    }
  }
}

export const size: Section = {
  name: 'size',
  title: 'Size and speed of the simulation',
  about:
    'A calm mesh with records, gossip, repair, liveness and elections: memory per host, and simulated time over ' +
    'run time, both after the initial connections of the first five seconds.',
  measure: () => {
    const rows: Row[] = []
    for (const { hosts, times } of [
      { hosts: 1_000, times: 20 },
      { hosts: 10_000, times: 2 }
    ] as const) {
      const shown = hosts.toLocaleString('en')
      const { made, bytes } = measureRetainedBytes(() => runSeed('calm', hosts, 1))
      const about = { seed: 1, command: scenarioCommand('calm', hosts, 1) }
      rows.push(
        {
          name: `${shown} hosts: memory per host`,
          unit: 'MB',
          values: [bytes / made.outcome.world.hosts.length / 1e6],
          goal: { atMost: 1 },
          ...about
        },
        {
          name: `${shown} hosts, calm: simulated time over CPU time`,
          unit: '×',
          values: [made.outcome.settledMs / made.runTime.cpuMs],
          goal: { atLeast: times },
          ...about
        },
        {
          name: `${shown} hosts, calm: simulated time over real time`,
          unit: '×',
          values: [made.outcome.settledMs / made.runTime.realMs],
          note: 'depends on the load of the machine',
          ...about
        }
      )
    }
    return { rows, plots: [] }
  }
}
