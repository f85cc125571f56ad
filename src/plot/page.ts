/** An HTML page without external resources: style, and plots with legends. */
import type { Plot } from './plot.ts'
import { escape, plotSvg, seriesClass } from './svg.ts'

/** Colours by Okabe and Ito, which colour-blind people can distinguish; lines also differ in their dashes. */
export const lightColours: readonly string[] = [
  '#0072b2',
  '#d55e00',
  '#009e73',
  '#b05a8c',
  '#9a6a00',
  '#3a8fc4',
  '#5a5a5a'
]
const darkColours = ['#5ab4f0', '#ff8a4c', '#35c99a', '#e79cc8', '#f0b73a', '#9fd6ff', '#b8b8b8']
export const dashes: readonly string[] = ['none', '7 3', '2 3', '9 3 2 3', '4 2', '12 4', '1 2']

const style = `
:root { color-scheme: light dark; --ink: #1c2024; --dim: #5d6670; --paper: #fff; --card: #f7f8fa; --rule: #dfe3e8; --good: #14743b; --bad: #b3261e;
${lightColours.map((colour, i) => `--s${i}: ${colour};`).join(' ')} }
@media (prefers-color-scheme: dark) { :root { --ink: #e8eaed; --dim: #9aa4af; --paper: #14171a; --card: #1c2024; --rule: #333a42; --good: #58c98a; --bad: #ff8178;
${darkColours.map((colour, i) => `--s${i}: ${colour};`).join(' ')} } }
* { box-sizing: border-box }
body { margin: 0 auto; max-width: 76rem; padding: 1.5rem; background: var(--paper); color: var(--ink); font: 15px/1.45 system-ui, sans-serif }
h1 { font-size: 1.6rem; margin: 0 } h2 { font-size: 1.2rem; margin: 2.5rem 0 0 } h3 { font-size: .95rem; margin: 0 0 .3rem }
p { margin: .3rem 0 1rem; color: var(--dim) }
.scroll { overflow-x: auto }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums }
th { text-align: left; font-weight: 600; color: var(--dim); font-size: .85rem }
th, td { padding: .3rem .7rem .3rem 0; border-bottom: 1px solid var(--rule); vertical-align: top; white-space: nowrap }
td.name { white-space: normal; min-width: 18rem } td small { display: block; color: var(--dim); white-space: normal }
.number { text-align: right } .good { color: var(--good) } .bad { color: var(--bad); font-weight: 600 }
.timeline td { padding-block: .1rem; border: 0 } .timeline .text { white-space: pre-wrap; overflow-wrap: anywhere; width: 100% }
.timeline .step { background: var(--card); font-weight: 600 } .timeline .log, .timeline .output { color: var(--dim) }
.timeline .log .text, .timeline .output .text { font: .8rem/1.7 ui-monospace, monospace }
.timeline tr { scroll-margin-top: 80vh } .timeline tr:target { outline: 2px solid var(--bad); outline-offset: -2px } a { color: inherit }
code { font: .8rem ui-monospace, monospace; color: var(--dim); white-space: pre-wrap }
.plots { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(30rem, 100%), 1fr)); gap: 1rem; margin-top: 1rem }
figure { margin: 0; padding: 1rem; background: var(--card); border: 1px solid var(--rule); border-radius: .5rem }
svg { display: block; width: 100%; height: auto } svg text { font: 12px system-ui, sans-serif; fill: var(--dim) }
svg .label { fill: var(--ink) } svg .grid { stroke: var(--rule); fill: none } svg .axis { stroke: var(--dim); fill: none }
svg path.goal { stroke: var(--dim); stroke-dasharray: 4 4; fill: none } svg text.goal { fill: var(--dim); font-style: italic }
svg .line { fill: none; stroke-width: 2.2 } svg .behind { stroke: var(--bad); stroke-width: 1.6 }
.legend { display: flex; flex-wrap: wrap; gap: .1rem 1.1rem; margin: 0 0 .4rem; font-size: .85rem } .legend svg { display: inline-block; width: 28px; height: 10px; margin-right: .4rem }
${lightColours.map((_, i) => `path.s${i} { stroke: var(--s${i}); stroke-dasharray: ${dashes[i]} } circle.s${i}, rect.s${i} { fill: var(--s${i}) }`).join('\n')}
`

/** Returns an HTML page; `body` is HTML. */
export function pageOf(title: string, body: string): string {
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${escape(title)}</title><style>${style}</style></head><body>
<h1>${escape(title)}</h1>
${body}
</body></html>
`
}

export function warningsOf(warnings: readonly string[]): string {
  return warnings.map((text) => `<p class="bad">${escape(text)}</p>`).join('')
}

export function figureOf(plot: Plot): string {
  const legend = plot.series.map(
    ({ name }, i) =>
      `<span><svg viewBox="0 0 28 10"><path class="line ${seriesClass(i)}" d="M0 5H28"/></svg>${escape(name)}</span>`
  )
  return `<figure><h3>${escape(plot.title)}</h3><div class="legend">${legend.join('')}</div>${plotSvg(plot)}</figure>`
}
