/** Writes a plot as a stand-alone SVG file with its style, title and legend. */
import { dashes, lightColours } from './page.ts'
import type { Plot } from './plot.ts'
import { escape, height, plotSvg, seriesClass, width } from './svg.ts'

const titleHeight = 26
const rowHeight = 18

const style = `text { font: 12px system-ui, sans-serif; fill: #5d6670 } text.title { font-weight: 600; font-size: 14px }
text.title, .label { fill: #1c2024 } .grid { stroke: #dfe3e8; fill: none } .axis { stroke: #5d6670; fill: none }
path.goal { stroke: #5d6670; stroke-dasharray: 4 4; fill: none } .line { fill: none; stroke-width: 2.2 }
.behind { stroke: #b3261e; stroke-width: 1.6 }
${lightColours.map((colour, i) => `path.s${i} { stroke: ${colour}; stroke-dasharray: ${dashes[i]} } circle.s${i}, rect.s${i} { fill: ${colour} }`).join('\n')}`

export function plotSvgFile(plot: Plot): string {
  const headHeight = titleHeight + plot.series.length * rowHeight
  const legend = plot.series.map(({ name }, i) => {
    const y = titleHeight + i * rowHeight + 8
    return `<path class="line ${seriesClass(i)}" d="M16 ${y}h34"/><text x="58" y="${y + 4}">${escape(name)}</text>`
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 ${-headHeight} ${width} ${height + headHeight}">`,
    `<style>${style}</style>`,
    `<rect y="${-headHeight}" width="100%" height="100%" fill="#fff"/>`,
    `<g transform="translate(0 ${-headHeight})"><text class="title" x="16" y="18">${escape(plot.title)}</text>`,
    ...legend,
    '</g>',
    // A nested SVG needs an explicit size.
    plotSvg(plot).replace('<svg ', `<svg width="${width}" height="${height}" `),
    '</svg>',
    ''
  ].join('\n')
}
