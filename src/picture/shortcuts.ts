/** The shortcuts of a VIOLIN, on which unicast frames bypass the vSwitch: their arcs in the picture, and their description. Pure. */
import type { ShowLan, ShowPath } from '#api/results.ts'
import type { Board } from './layout.ts'

/** Height of an arc for each density. It passes above a pill, and below the cards of the previous vLAN. */
const arcHeights = [19, 13, 8] as const

export interface Shortcut {
  readonly lan: string
  /** In the order of their names. */
  readonly hosts: readonly [string, string]
}

export interface Arc extends Shortcut {
  /** Path data of SVG. */
  readonly path: string
}

/** Returns each shortcut once, although both of its hosts report it. The order of the reports does not matter. */
export function shortcutsOf(paths: readonly Pick<ShowPath, 'hosts' | 'shortcuts'>[]): Shortcut[] {
  const all = paths.flatMap(({ hosts: [a, b], shortcuts = [] }) =>
    shortcuts.map((lan): Shortcut => ({ lan, hosts: a < b ? [a, b] : [b, a] }))
  )
  const byKey = new Map(all.map((one) => [shortcutKey(one), one]))
  return [...byKey].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one)
}

export function shortcutKey({ lan, hosts }: Shortcut): string {
  return [lan, ...hosts].join(' ')
}

/** Returns an arc for each shortcut, above the line of its vLAN from the column of one host to that of the other. */
export function arcsOf({ lines, columns, density, pillWidth }: Board, shortcuts: readonly Shortcut[]): Arc[] {
  const ys = new Map(lines.map(({ lan, y }) => [lan.name, y]))
  // An arc ends left of the place of a pill.
  const xs = new Map(
    columns.map(({ host, x, width }) => [host, x + Math.min(width / 2, width - pillWidth - 24)])
  )
  return shortcuts.flatMap((shortcut) => {
    const y = ys.get(shortcut.lan)
    const [from, to] = shortcut.hosts.map((host) => xs.get(host))
    if (y === undefined || from === undefined || to === undefined) return []
    return [{ ...shortcut, path: `M${from} ${y}A${(to - from) / 2} ${arcHeights[density]} 0 0 1 ${to} ${y}` }]
  })
}

/** Describes the way of the frames of a vLAN that take no shortcut. `shortcuts`: their number; null: it is not known. */
export function describeOtherFrames(
  { vswitch, switching, isWire }: ShowLan,
  shortcuts: number | null
): string {
  if (isWire === true) return 'All frames go straight to the other end, without a vSwitch.'
  const passes = `pass the vSwitch on ${vswitch.active}`
  if (vswitch.active === null)
    return switching !== undefined || shortcuts === 0
      ? 'No frames pass between hosts without a vSwitch.'
      : 'Without a vSwitch, only frames on shortcuts pass between hosts.'
  if (switching !== undefined) return `All ${passes}, because the vLAN has "switching: ${switching}".`
  if (shortcuts === null) return `Broadcast frames ${passes}. The shortcuts at this time are not known.`
  return shortcuts === 0
    ? `All ${passes} now. Unicast frames between two other hosts can start a shortcut.`
    : `Broadcast frames and all others ${passes}.`
}
