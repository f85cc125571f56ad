/** The sizes that map.css gives to labels, in DejaVu Sans, the widest usual font of a system. Pure. */
import { describeLink, isCut } from '../conditions.ts'
import type { MapLink, MapNode, Point, Port } from './graph.ts'
import { shortHostName } from './hosts.ts'

const smallFont = 10.5
const nameFont = 13
const bold = 1.14
/** A rate changes too often to be measured, so each link has room for the widest one. */
const widestRate = '1000 Mbit/s'
/** The coloured dot before the name of a host. */
const dotWidth = 10
export const dropText = 'dropped here'

/** Returns the lines that describe the cut of a link, or else the conditions of each of its vNICs. */
export function statesOf({ ports }: MapLink): string[] {
  const cut = ports.find(({ link }) => isCut(link))
  return (cut === undefined ? ports : [cut])
    .map(({ link }) => describeLink(link))
    .filter((text) => text !== '')
    .flatMap((text, index) => `${index === 0 ? '' : '+ '}${text}`.split(', '))
}

/** Returns the room for the widest name of a host, so that a failover moves no label. */
export function hostSize(hosts: readonly string[]): Point {
  if (hosts.length === 0) return { x: 0, y: 0 }
  const sizes = hosts.map((name) => small(shortHostName(name)))
  return { x: Math.max(...sizes.map(({ x }) => x)) + dotWidth, y: small('host').y }
}

export function nameSize({ name, detail }: MapNode, host: Point, growth: number, isDrop: boolean): Point {
  const font = nameFont * growth
  const title = { x: widthOf(name) * font * bold + 4, y: font * 1.2 }
  return stack([title, small(detail), host, warning(isDrop ? [dropText] : [], growth)])
}

export function portSize({ nic, address }: Port): Point {
  const { x, y } = small(nic)
  return stack([{ x: x + widthOf(address && ` ${address}`) * smallFont * bold, y }])
}

export function middleSize(link: MapLink, host: Point, growth: number, isDrop: boolean): Point {
  const warnings = [statesOf(link), isDrop ? [dropText] : []].map((lines) => warning(lines, growth))
  return stack([small(link.subnet), ...(link.hasVswitch ? [host] : []), ...warnings, small(widestRate)])
}

function small(text: string): Point {
  return { x: widthOf(text) * smallFont + 4, y: text === '' ? 0 : 14 }
}

function warning(lines: readonly string[], growth: number): Point {
  if (lines.length === 0) return { x: 0, y: 0 }
  const font = smallFont * growth
  return { x: Math.max(...lines.map(widthOf)) * font * bold + 12, y: lines.length * font * 1.35 + 2 }
}

/** Returns the size of rows below each other, with a gap to other labels. */
function stack(rows: readonly Point[]): Point {
  return { x: Math.max(...rows.map(({ x }) => x)) + 4, y: rows.reduce((sum, { y }) => sum + y, 2) }
}

/** Returns the width of a text in units of the size of its font. */
function widthOf(text: string): number {
  let width = 0
  for (const letter of text)
    width += ' .:/-fijl'.includes(letter)
      ? 0.37
      : 'rt'.includes(letter)
        ? 0.44
        : /[\da-ln-vx-z]/.test(letter)
          ? 0.64
          : 1
  return width
}
