/** Describes the state of a VIOLIN in one sentence: the cause first, then its effects. Pure. */
import { describeFramesOnly } from '#core/status/frames-only.ts'
import { counted } from '#core/base/list-first.ts'
import { describeFaults } from '#core/faults/machine-faults.ts'
import { isProgramFault, type ProgramStatus } from '#core/status/program.ts'
import { describePathRule } from '#core/spec/path-rules.ts'
import type { Show, ShowEntity } from '#api/results.ts'
import { isCut } from './conditions.ts'
import { silentHosts } from './silence.ts'

export type Health = 'good' | 'starting' | 'broken'

export type EntityState = Pick<ShowEntity, 'state' | 'program' | 'faults'>

export interface Summary {
  readonly health: Health
  readonly text: string
  readonly details: string
}

/** Returns how urgent the state of an entity is. A stop on purpose is fine, and so is a program that ended with status 0. */
export function healthOf(entity: EntityState): Health {
  const { state } = entity
  if (state === 'failed' || state === 'refused' || state === 'unreachable') return 'broken'
  const ended = endedProgramOf(entity)
  if (ended !== null && ended.exitStatus !== 0) return 'broken'
  return state === 'pending' || state === 'booting' || ended?.state === 'restarting' ? 'starting' : 'good'
}

/** Returns the program of a running machine if that program has ended without a fault; otherwise null. */
export function endedProgramOf({ state, program }: EntityState): ProgramStatus | null {
  return state === 'running' && (program?.state === 'exited' || program?.state === 'restarting')
    ? program
    : null
}

/** Describes a program without its subject, such as `exited with status 3`. */
export function programSummary({ state, exitStatus, restarts }: ProgramStatus): string {
  if (isProgramFault(state)) return `is ${state}`
  const status = exitStatus === null ? '' : ` with status ${exitStatus}`
  const count = restarts === 0 ? '' : ` after ${counted(restarts, 'restart')}`
  if (state === 'running') return `runs${count}${status === '' ? '' : `; last exited${status}`}`
  return `exited${status}${count}${state === 'restarting' ? ', and starts again' : ''}`
}

/** Returns why an entity is not healthy; empty: no reason is known. */
export function troubleOf(entity: ShowEntity): string {
  const ended = endedProgramOf(entity)
  return ended === null ? entity.reason : `its program ${programSummary(ended)}`
}

/** Describes a state for a tooltip, such as `a is running on h1; its program exited with status 3`. */
export function stateTitle(name: string, entity: EntityState, host: string | null): string {
  const ended = endedProgramOf(entity)
  const program = ended === null ? '' : `; its program ${programSummary(ended)}`
  const state = `${name} is ${entity.state}${host === null ? '' : ` on ${host}`}${program}`
  return [state, ...describeFaults(name, entity.faults)].join('; ')
}

/** The details name active partitions and delays in every state, because they can be its cause. */
export function summarize(show: Show): Summary {
  const summary = summarizeState(show)
  const [first, ...others] = show.faults ?? []
  if (first === undefined) return summary
  const faults =
    describePathRule(first) + (others.length > 0 ? `, and ${counted(others.length, 'more fault')}` : '')
  return { ...summary, details: [summary.details, faults].filter(Boolean).join('; ') }
}

function summarizeState(show: Show): Summary {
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
  if (broken[0] !== undefined)
    return { health: 'broken', text: `${names(broken)} failed`, details: troubleOf(broken[0]) }
  if (starting[0] !== undefined)
    return {
      health: 'starting',
      text: `${names(starting)} ${verb(starting, 'starts', 'start')}`,
      details: troubleOf(starting[0])
    }
  if (dark.length > 0)
    return {
      health: 'starting',
      text: `${names(dark)} ${verb(dark, 'has', 'have')} no vSwitch yet`,
      details: ''
    }
  const stopped = entities.filter(({ state }) => state === 'stopped')
  const faulty = entities.filter(({ faults }) => faults !== undefined)
  const running = entities.length - stopped.length
  const cut = entities.flatMap(({ name, nics }) =>
    nics.flatMap((nic) => (isCut(nic.link) ? [`${name}:${nic.name}`] : []))
  )
  return {
    health: 'good',
    text: running === 1 ? '1 machine runs' : `${stopped.length === 0 ? 'All ' : ''}${running} machines run`,
    details: [
      ...(faulty.length > 0 ? [`${names(faulty)} ${verb(faulty, 'has', 'have')} an injected fault`] : []),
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
