/** Describes briefly what led to a state, for the list of events. */
import type { ChangeEvent } from '#api/results.ts'
import type { Moment } from './history.ts'
import type { IconName } from '../base/icons.tsx'

export interface Story {
  readonly icon: IconName
  readonly health: 'good' | 'starting' | 'broken' | 'moved'
  readonly title: string
  readonly text: string
}

/**
 * Returns the description of a state; null if none of its events is worth showing. The title names the most serious
 * event.
 */
export function describeMoment({ events, show }: Moment): Story | null {
  const story =
    tellHosts(events, show.framesOnly ?? []) ??
    tellSwitches(events) ??
    tellEntities(events) ??
    tellMoves(events) ??
    tellLinks(events)
  if (story !== null) return story
  if (!events.some(({ kind }) => kind === 'version')) return null
  return { icon: 'good', health: 'good', title: `Version ${show.version}`, text: 'the topology changed' }
}

function tellHosts(events: readonly ChangeEvent[], framesOnly: readonly string[]): Story | null {
  const hosts = events.filter(({ kind }) => kind === 'host')
  const silent = hosts.filter(({ to }) => to === 'silent')
  if (silent.length > 0 && silent.every(({ host = '' }) => framesOnly.includes(host))) {
    const title = `No connection to the daemon of ${names(silent, 'host')}`
    return { icon: 'starting', health: 'starting', title, text: 'frames pass' }
  }
  if (silent.length > 0) {
    const lost = entitiesIn(events, 'unreachable')
    const text = lost.length === 0 ? 'this VIOLIN does not need it' : `${names(lost, 'entity')} ran there`
    return {
      icon: 'lost',
      health: 'broken',
      title: `${names(silent, 'host')} ${silent.length > 1 ? 'do' : 'does'} not answer`,
      text
    }
  }
  if (hosts.length === 0) return null
  return {
    icon: 'good',
    health: 'good',
    title: `${names(hosts, 'host')} ${hosts.length > 1 ? 'answer' : 'answers'} again`,
    text: ''
  }
}

function tellSwitches(events: readonly ChangeEvent[]): Story | null {
  const [first, ...others] = events.filter(({ kind, to }) => kind === 'vswitch' && to !== null)
  if (first === undefined) return null
  const sameHostEvents = [first, ...others.filter(({ to }) => to === first.to)]
  const text = first.from === null ? '' : `${first.from} did before`
  return {
    icon: 'moved',
    health: 'moved',
    title: `${first.to} switches ${names(sameHostEvents, 'lan')}`,
    text
  }
}

/** State changes of entities, the most serious first. */
const stateChanges = [
  { states: ['failed', 'refused'], icon: 'failed', health: 'broken', verb: 'failed', plural: 'failed' },
  {
    states: ['unreachable'],
    icon: 'lost',
    health: 'broken',
    verb: 'cannot be reached',
    plural: 'cannot be reached'
  },
  { states: ['running'], icon: 'good', health: 'good', verb: 'runs', plural: 'run' },
  { states: ['booting', 'pending'], icon: 'starting', health: 'starting', verb: 'starts', plural: 'start' },
  { states: ['stopped'], icon: 'stopped', health: 'good', verb: 'stopped', plural: 'stopped' }
] as const

function tellEntities(events: readonly ChangeEvent[]): Story | null {
  for (const { states, icon, health, verb, plural } of stateChanges) {
    const all = entitiesIn(events, ...states)
    const where = names(all, 'host')
    const text = all[0]?.reason ?? (where === '' ? '' : `on ${where}`)
    if (all.length > 0)
      return { icon, health, title: `${names(all, 'entity')} ${all.length > 1 ? plural : verb}`, text }
  }
  return null
}

function tellMoves(events: readonly ChangeEvent[]): Story | null {
  const [first, ...others] = events.filter(({ kind, to }) => kind === 'move' && to !== null)
  if (first === undefined) return null
  const sameHostEvents = [first, ...others.filter(({ to }) => to === first.to)]
  const text = first.from === null ? '' : `from ${first.from}`
  return {
    icon: 'moved',
    health: 'moved',
    title: `${names(sameHostEvents, 'entity')} moved to ${first.to}`,
    text
  }
}

function tellLinks(events: readonly ChangeEvent[]): Story | null {
  const link = events.find(({ kind }) => kind === 'link')
  if (link === undefined) return null
  const text =
    link.to === null || link.to === ''
      ? 'no impairments'
      : link.to.replace('down true', 'down').replace('carrier false', 'no carrier')
  return { icon: 'moved', health: 'moved', title: `Link of ${link.entity}:${link.nic}`, text }
}

function entitiesIn(events: readonly ChangeEvent[], ...states: readonly string[]): ChangeEvent[] {
  return events.filter(({ kind, to }) => kind === 'entity' && to !== null && states.includes(to))
}

/** Lists up to three names. */
function names(events: readonly ChangeEvent[], field: 'entity' | 'host' | 'lan'): string {
  const all = [...new Set(events.flatMap((event) => event[field] ?? []))]
  return all.length > 3 ? `${all.slice(0, 2).join(', ')} and ${all.length - 2} more` : all.join(', ')
}
