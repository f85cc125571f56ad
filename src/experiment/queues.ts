/** Turns the counters of a link's queues into series: length, sojourn time, rate, drops and marks over time. */
import type { QueueCounters } from '#api/results.ts'
import type { Plot } from '#plot/plot.ts'
import type { Value } from './measured.ts'

/** The length of a queue at a time, and what happened since the sample before. */
export interface QueueSample extends Omit<QueueCounters, 'sojournUs'> {
  /** Mean over the frames that left the queue; null: none did. */
  readonly sojournMs: number | null
}

export type TimedSample = QueueSample & { readonly atMs: number; readonly step: string }

const columns = ['frames', 'bytes', 'sojournMs', 'sentFrames', 'sentBytes', 'drops', 'marks'] as const
export const queueCsvHead: string = `seconds,direction,${columns.join(',')}\n`

/** Counters start again when a machine restarts or moves. */
export function sampleBetween(before: QueueCounters | undefined, now: QueueCounters): QueueSample {
  const counters = ['sentFrames', 'sentBytes', 'sojournUs', 'drops', 'marks'] as const
  const former = counters.some((name) => now[name] < (before?.[name] ?? 0)) ? undefined : before
  const added = (name: (typeof counters)[number]): number => now[name] - (former?.[name] ?? 0)
  const sentFrames = added('sentFrames')
  return {
    direction: now.direction,
    frames: now.frames,
    bytes: now.bytes,
    sojournMs: sentFrames === 0 ? null : Math.round(added('sojournUs') / sentFrames) / 1_000,
    sentFrames,
    sentBytes: added('sentBytes'),
    drops: added('drops'),
    marks: added('marks')
  }
}

export function queueCsvRow(sample: TimedSample): string {
  const cells = [
    (sample.atMs / 1_000).toFixed(3),
    sample.direction,
    ...columns.map((name) => sample[name] ?? '')
  ]
  return `${cells.join(',')}\n`
}

/** Returns the means and totals of each step and direction. */
export function queueValues(samples: readonly TimedSample[]): Value[] {
  return [...byQueue(samples).values()].flatMap((own) => {
    const { step, direction } = own[0] as TimedSample
    const sum = (value: (sample: TimedSample) => number): number =>
      own.reduce((total, sample) => total + value(sample), 0)
    const values = {
      'queue length, frames': sum(({ frames }) => frames) / own.length,
      'sojourn time, ms': sum((one) => (one.sojournMs ?? 0) * one.sentFrames) / sum((one) => one.sentFrames),
      'queue drops': sum(({ drops }) => drops),
      'queue marks': sum(({ marks }) => marks)
    }
    return Object.entries(values).flatMap(([quantity, value]) =>
      Number.isNaN(value) ? [] : [{ step, quantity: `${direction} ${quantity}`, value }]
    )
  })
}

/** Returns the title, the axis and the series of each plot. */
export function queuePlots(samples: readonly TimedSample[]): Pick<Plot, 'title' | 'y' | 'series'>[] {
  const seriesOf = (field: (typeof columns)[number], isTotal = false): Plot['series'] =>
    Array.from(byQueue(samples), ([name, own]) => {
      let total = 0
      const points = own.flatMap(({ atMs, [field]: value }) =>
        value === null ? [] : [[atMs / 1_000, isTotal ? (total += value) : value] as const]
      )
      return { name, points }
    }).filter(({ points }) => points.length > 0)
  const marks = samples.some((sample) => sample.marks > 0) ? seriesOf('marks', true) : []
  return [
    { title: 'Queue lengths', y: { label: 'frames' }, series: seriesOf('frames') },
    { title: 'Sojourn times', y: { label: 'ms' }, series: seriesOf('sojournMs') },
    { title: 'Queue drops', y: { label: 'frames in total' }, series: seriesOf('drops', true) },
    { title: 'Queue marks', y: { label: 'frames in total' }, series: marks }
  ]
}

function byQueue(samples: readonly TimedSample[]): Map<string, TimedSample[]> {
  return Map.groupBy(samples, ({ step, direction }) => `${step}, ${direction}`)
}
