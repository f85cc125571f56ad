/** Draws a plot as SVG: axes with ticks, lines, bars or steps, and goals. The style of the page defines the colours. */
import { type Axis, behindLabel, formatNumber, type Plot, type Point, type Series } from './plot.ts'

export const width = 680
export const height = 340
const left = 64
const right = 16
const top = 14
const bottom = 46
const ticks = 6
const seriesStyles = 7
/** The part of its room that a group of bars fills. */
const barsShare = 0.6
/** A logarithmic axis spans at least this ratio. */
const minRatio = 5
/** Room between the data and the frame, as a share of the range. */
const margin = 0.04

/** Maps values of one axis to pixels. */
interface Scale {
  at(value: number): number
  readonly ticks: readonly number[]
}

export function plotSvg(plot: Plot): string {
  const points = plot.series.flatMap((series) => series.points)
  if (points.length === 0) return ''
  const goals = plot.goals ?? []
  const x =
    plot.kind === 'bars'
      ? groupScale(plot.x.names ?? [])
      : scaleOf(
          plot.x,
          [...points.map(([x]) => x), ...goals.flatMap((goal) => (goal.axis === 'x' ? goal.at : []))],
          left,
          width - right
        )
  const upperEnds = plot.series.flatMap(({ points: own, spreads = [] }) =>
    spreads.map((spread, index) => (own[index] as Point)[1] + spread)
  )
  const values = plot.kind === 'cdf' ? [0, 1] : [...points.map(([, y]) => y), ...upperEnds]
  const y = scaleOf(
    plot.y,
    [...values, ...goals.flatMap((goal) => (goal.axis === 'y' ? goal.at : []))],
    height - bottom,
    top
  )
  return [
    `<svg viewBox="0 0 ${width} ${height}" role="img" aria-label="${escape(plot.title)}">`,
    ...axes(plot, x, y),
    ...goals.map(({ axis, at, label }) =>
      axis === 'x' ? upright(x.at(at), label) : across(y.at(at), label)
    ),
    ...plot.series.map((series, index) => seriesSvg(plot, series, index, x, y)),
    ...(plot.series.some(({ behind }) => behind?.includes(true))
      ? [`${cross(left + 5, height - 12)}<text x="${left + 16}" y="${height - 8}">${behindLabel}</text>`]
      : []),
    '</svg>'
  ].join('\n')
}

/** Returns the class of a series. The styles repeat. */
export function seriesClass(index: number): string {
  return `s${index % seriesStyles}`
}

function seriesSvg(plot: Plot, series: Series, index: number, x: Scale, y: Scale): string {
  const style = seriesClass(index)
  const name = escape(series.name)
  const line = (path: string): string =>
    `<path class="line ${style}" d="${path}"><title>${name}</title></path>`
  if (plot.kind === 'cdf') return line(steps(series.points, x, y))
  const isBar = plot.kind === 'bars'
  const barWidth = isBar ? (barsShare * (x.at(1) - x.at(0))) / plot.series.length : 0
  const shapes = series.points.map(([a, b], at) => {
    const middle = x.at(a) + (index - (plot.series.length - 1) / 2) * barWidth
    const end = y.at(b)
    const title = `<title>${name}: ${escape(plot.x.names?.[a] ?? formatNumber(a))}, ${formatNumber(b)}</title>`
    const spread = series.spreads?.[at] ?? 0
    return [
      isBar
        ? `<rect class="${style}" x="${px(middle - barWidth / 2)}" y="${px(Math.min(end, y.at(0)))}" width="${px(barWidth)}" height="${px(Math.abs(end - y.at(0)))}" opacity=".6">${title}</rect>`
        : `<circle class="${style}" cx="${px(middle)}" cy="${px(end)}" r="3.5">${title}</circle>`,
      spread > 0 ? line(`M${px(middle)} ${px(y.at(b - spread))}V${px(y.at(b + spread))}`) : '',
      series.behind?.[at] === true ? cross(middle, end) : ''
    ].join('')
  })
  return `${isBar ? '' : line(through(series.points, x, y))}${shapes.join('')}`
}

function cross(x: number, y: number): string {
  return `<path class="behind" d="M${px(x - 5)} ${px(y - 5)}l10 10m0 -10l-10 10"/>`
}

function groupScale(names: readonly string[]): Scale {
  return {
    at: (value) => left + ((value + 0.5) * (width - left - right)) / names.length,
    ticks: [...names.keys()]
  }
}

export function escape(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('"', '&quot;')
}

function axes(plot: Plot, x: Scale, y: Scale): string[] {
  const share = (value: number): string =>
    plot.kind === 'cdf' ? `${formatNumber(value * 100)} %` : formatNumber(value)
  return [
    ...y.ticks.map(
      (value) =>
        `<path class="grid" d="M${left} ${px(y.at(value))}H${width - right}"/><text x="${left - 8}" y="${px(y.at(value) + 4)}" text-anchor="end">${share(value)}</text>`
    ),
    ...x.ticks.map(
      (value) =>
        `<path class="grid" d="M${px(x.at(value))} ${top}V${height - bottom}"/><text x="${px(x.at(value))}" y="${height - bottom + 18}" text-anchor="middle">${escape(plot.x.names?.[value] ?? formatNumber(value))}</text>`
    ),
    `<path class="axis" d="M${left} ${top}V${height - bottom}H${width - right}"/>`,
    `<text class="label" x="${(left + width - right) / 2}" y="${height - 8}" text-anchor="middle">${escape(plot.x.label)}</text>`,
    `<text class="label" transform="translate(14 ${(top + height - bottom) / 2}) rotate(-90)" text-anchor="middle">${escape(plot.y.label)}</text>`
  ]
}

function upright(at: number, label: string): string {
  return `<path class="goal" d="M${px(at)} ${top}V${height - bottom}"/><text class="goal" x="${px(at + 5)}" y="${top + 12}">${escape(label)}</text>`
}

function across(at: number, label: string): string {
  return `<path class="goal" d="M${left} ${px(at)}H${width - right}"/><text class="goal" x="${width - right - 4}" y="${px(at - 5)}" text-anchor="end">${escape(label)}</text>`
}

function through(points: readonly Point[], x: Scale, y: Scale): string {
  return points.map(([a, b], at) => `${at === 0 ? 'M' : 'L'}${px(x.at(a))} ${px(y.at(b))}`).join('')
}

/** Returns the path of a cumulative distribution, from 0 to 1. */
function steps(points: readonly Point[], x: Scale, y: Scale): string {
  const [first] = points
  if (first === undefined) return ''
  return `M${px(x.at(first[0]))} ${px(y.at(0))}${points.map(([a, b]) => `H${px(x.at(a))}V${px(y.at(b))}`).join('')}`
}

function scaleOf(axis: Axis, values: readonly number[], from: number, to: number): Scale {
  const finite = values.filter(Number.isFinite)
  // A logarithmic axis would exaggerate small differences.
  const log = axis.log === true && Math.max(...finite) > minRatio * Math.min(...finite)
  const map = log ? Math.log10 : (value: number): number => value
  // Linear axes start at 0.
  const low = log ? map(Math.min(...finite)) : Math.min(0, ...finite)
  const high = map(Math.max(...finite))
  const range = high - low || Math.abs(high) || 1
  const begin = log ? low - margin * range : low
  const end = high + (high === 1 && !log ? 0 : margin * range)
  return {
    at: (value) => from + ((map(value) - begin) / (end - begin)) * (to - from),
    ticks: log ? logTicks(10 ** begin, 10 ** end) : linearTicks(begin, end)
  }
}

function linearTicks(from: number, to: number): number[] {
  const rough = (to - from) / ticks
  const power = 10 ** Math.floor(Math.log10(rough))
  const step = ([1, 2, 2.5, 5].find((factor) => factor * power >= rough) ?? 10) * power
  const first = Math.ceil(from / step)
  return Array.from({ length: Math.floor(to / step) - first + 1 }, (_, i) => (first + i) * step)
}

/** Returns powers of ten, and values between them if there are few. */
function logTicks(from: number, to: number): number[] {
  const decades = Math.log10(to / from)
  const factors = decades > 3 ? [1] : decades > 1.5 ? [1, 3] : [1, 2, 5]
  const powers = Array.from({ length: Math.ceil(decades) + 2 }, (_, i) => Math.floor(Math.log10(from)) + i)
  return powers
    .flatMap((power) => factors.map((factor) => factor * 10 ** power))
    .filter((value) => value >= from && value <= to)
}

function px(value: number): string {
  return value.toFixed(1)
}
