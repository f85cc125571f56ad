/** Writes the picture by host as an SVG file that needs nothing else. */
import type { Show } from '#api/results.ts'
import { light as colour } from './colours.ts'
import { arrange, type Board, columnHosts, shortAddress } from './layout.ts'
import { arcsOf, shortcutsOf } from './shortcuts.ts'
import { healthOf, summarize } from './summary.ts'
import { silentHosts } from './silence.ts'

/** Width of a column with room for names. */
const columnWidth = 210
const headHeight = 56
const footHeight = 44

const style = `text{font:13px system-ui,sans-serif;fill:${colour.text}}.dim{font-size:12px;fill:${colour.secondary}}
.bold{font-weight:600}.line{stroke:${colour.line};stroke-width:3}.wire{stroke:${colour.secondary};fill:none}
.card{fill:${colour.surface};stroke:#c9d1d8}.joint{stroke:${colour.line};stroke-width:1.5}
.broken{fill:${colour.brokenBack};stroke:${colour.broken};stroke-dasharray:4 3}text.broken{fill:${colour.broken};stroke:none}
.starting{fill:${colour.startingBack};stroke:${colour.starting}}.tap{fill:${colour.surface};stroke:${colour.line};stroke-width:2}
.shortcut{stroke:${colour.accent};stroke-width:1.5;fill:none}
.active{fill:${colour.accent}}.standby{fill:${colour.column};stroke:${colour.accent};stroke-width:1.5}`

export function networkSvg(show: Show): string {
  const hosts = columnHosts(show)
  const density = show.entities.length > 200 ? 1 : 0
  const board = arrange(show, Math.max(700, 150 + hosts.length * columnWidth), 0, density)
  const { text, details } = summarize(show)
  const total = headHeight + board.height + footHeight
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${board.width + 16}" height="${total}" viewBox="0 0 ${board.width + 16} ${total}">`,
    `<style>${style}</style><rect width="100%" height="100%" fill="${colour.canvas}"/>`,
    `<text x="16" y="30" class="bold" style="font-size:20px">${escape(show.name)}</text>`,
    `<text x="16" y="49" class="dim">${escape([text, details].filter(Boolean).join('; '))}</text>`,
    `<g transform="translate(0 ${headHeight})">`,
    ...columnsOf(show, board),
    ...arcsOf(board, shortcutsOf(show.paths ?? [])).map(({ path }) => `<path class="shortcut" d="${path}"/>`),
    ...linesOf(board),
    ...cardsOf(show, board),
    ...pillsOf(board),
    '</g></svg>',
    ''
  ].join('\n')
}

function columnsOf(show: Show, { columns, height }: Board): string[] {
  return columns.map(({ host, x, width }) => {
    const isSilent = silentHosts(show).includes(host)
    const foot = `<text x="${x + 14}" y="${height + 24}" class="bold${isSilent ? ' broken' : ''}">`
    const name = `${foot}${escape(host)}${isSilent ? ' does not answer' : ''}</text>`
    return `<rect x="${x + 4}" width="${width - 8}" height="${height + 34}" rx="8" fill="${colour.column}"/>${name}`
  })
}

function linesOf({ lines, width, labelWidth, wires, taps }: Board): string[] {
  return [
    ...lines.map(
      ({ lan, y }) =>
        `<path class="line" d="M${labelWidth} ${y}H${width}"/><text x="16" y="${y}" class="bold">${escape(lan.name)}</text>` +
        `<text x="16" y="${y + 17}" class="dim">${escape(lan.subnet ?? lan.ipv6 ?? '')}</text>`
    ),
    ...wires.map(({ path }) => `<path class="wire" d="${path}"/>`),
    ...taps.map(({ x, y }) => `<circle class="tap" cx="${x}" cy="${y}" r="5"/>`)
  ]
}

function cardsOf({ lans }: Show, { cards }: Board): string[] {
  return cards.map(({ entity, x, y, width, height, isJoint }) => {
    const health = healthOf(entity)
    const [nic] = entity.nics
    const subnet = lans.find(({ name }) => name === nic?.lan)?.subnet ?? null
    const address = isJoint || height < 24 ? '' : shortAddress(nic?.ips[0], subnet)
    const classes = ['card', ...(isJoint ? ['joint'] : []), ...(health === 'good' ? [] : [health])].join(' ')
    const middle = y + height / 2 + 4.5
    return (
      `<rect class="${classes}" x="${x}" y="${y}" width="${width}" height="${height}" rx="6"/>` +
      `<text x="${x + 9}" y="${middle}"${health === 'broken' ? ' class="broken"' : ''}>${escape(entity.name)}</text>` +
      `<text x="${x + width - 8}" y="${middle}" class="dim" text-anchor="end">${escape(address)}</text>`
    )
  })
}

function pillsOf({ pills, pillWidth }: Board): string[] {
  return pills.map(({ role, x, y }) => {
    const fill = role === 'active' ? '#fff' : colour.accent
    const label = role === 'active' ? 'vSwitch' : 'standby'
    return (
      `<rect class="${role}" x="${x}" y="${y - 11}" width="${pillWidth}" height="22" rx="11"/>` +
      `<text x="${x + pillWidth / 2}" y="${y + 4}" text-anchor="middle" class="bold" style="font-size:11px;fill:${fill}">${label}</text>`
    )
  })
}

function escape(text: string): string {
  return text.replaceAll(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`)
}
