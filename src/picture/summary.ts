/** Describes the state of a VIOLIN in one sentence: the cause first, then its effects. Pure. */
import { describeFramesOnly } from '#core/status/frames-only.ts'
import type { Show, ShowEntity } from '#api/results.ts'
import { isCut } from './conditions.ts'
import { silentHosts } from './silence.ts'

export type Health = 'good' | 'starting' | 'broken'

export interface Summary {
  readonly health: Health
  readonly text: string
  readonly details: string
}

/** Returns how urgent the state of an entity is; stopped on purpose is fine. */
export function healthOf({ state }: Pick<ShowEntity, 'state'>): Health {
  if (state === 'failed' || state === 'refused' || state === 'unreachable') return 'broken'
  return state === 'pending' || state === 'booting' ? 'starting' : 'good'
}

export function summarize(show: Show): Summary {
  const { entities, lans, framesOnly = [] } = show
  const stale = silentHosts(show)
  const broken = entities.filter((entity) => healthOf(entity) === 'broken')
  const starting = entities.filter((entity) => healthOf(entity) === 'starting')
  const dark = lans.filter(({ vswitch, ports }) => vswitch.active === null && ports.length > 0)
  const names = (all: readonly { readonly name: string }[]): string => list(all.map(({ name }) => name))
  const lost = broken.filter(({ state }) => state === 'unreachable')
  if (stale.length > 0 && dark.length + lost.length > 0) {
    const effects = [
      ...(dark.length > 0 ? [`${names(dark)} without a vSwitch`] : []),
      ...(lost.length > 0 ? [`${names(lost)} ran there`] : [])
    ]
    return {
      health: 'broken',
      text: `${list(stale)} ${verb(stale, 'does', 'do')} not answer`,
      details: effects.join('; ')
    }
  }
  if (broken.length > 0) {
    const [first] = broken
    return { health: 'broken', text: `${names(broken)} failed`, details: first?.reason ?? '' }
  }
  if (starting.length > 0)
    return {
      health: 'starting',
      text: `${names(starting)} ${verb(starting, 'starts', 'start')}`,
      details: starting[0]?.reason ?? ''
    }
  if (dark.length > 0)
    return {
      health: 'starting',
      text: `${names(dark)} ${verb(dark, 'has', 'have')} no vSwitch yet`,
      details: ''
    }
  const stopped = entities.filter(({ state }) => state === 'stopped')
  const running = entities.length - stopped.length
  const cut = entities.flatMap(({ name, nics }) =>
    nics.flatMap((nic) => (isCut(nic.link) ? [`${name}:${nic.name}`] : []))
  )
  return {
    health: 'good',
    text: running === 1 ? '1 machine runs' : `${stopped.length === 0 ? 'All ' : ''}${running} machines run`,
    details: [
      ...(cut.length > 0 ? [`${list(cut)} ${verb(cut, 'is', 'are')} cut`] : []),
      ...(stopped.length > 0 ? [`${names(stopped)} ${verb(stopped, 'is', 'are')} stopped`] : []),
      ...(framesOnly.length > 0 ? [describeFramesOnly(list(framesOnly))] : []),
      ...(stale.length > 0
        ? [`${list(stale)} ${verb(stale, 'does', 'do')} not answer; this VIOLIN does not need it`]
        : [])
    ].join('; ')
  }
}

function verb(subjects: readonly unknown[], singular: string, plural: string): string {
  return subjects.length === 1 ? singular : plural
}

/** Lists up to four names. */
function list(names: readonly string[]): string {
  if (names.length > 4) return `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}
