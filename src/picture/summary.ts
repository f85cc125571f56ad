/** Describes the state of a VIOLIN in one sentence: the cause first, then its effects. Pure. */
import { describeFramesOnly } from '#core/status/frames-only.ts'
import { counted } from '#core/base/list-first.ts'
import { listFaults } from '#core/faults/active.ts'
import { describeFaults } from '#core/faults/machine-faults.ts'
import { isProgramFault, type ProgramStatus } from '#core/status/program.ts'
import { describeState } from '#core/status/state-words.ts'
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

/**
 * Returns how urgent the state of an entity is. A stop on purpose is fine, and so is a program that ended with status 0. An
 * injected fault needs attention, but is no failure.
 */
export function healthOf(entity: EntityState): Health {
  const { state, faults } = entity
  if (state === 'failed' || state === 'refused' || state === 'unreachable') return 'broken'
  const ended = endedProgramOf(entity)
  if ((ended !== null && ended.exitStatus !== 0) || isUnhealthy(entity)) return 'broken'
  return faults !== undefined || isStarting(entity) ? 'starting' : 'good'
}

function isUnhealthy({ state, program }: EntityState): boolean {
  return state === 'running' && program?.state === 'running' && program.health === 'unhealthy'
}

/** A crashed machine is `pending`, but does not start. */
function isStarting({ state, program, faults }: EntityState): boolean {
  if (state !== 'running') return (state === 'pending' && faults?.isCrashed !== true) || state === 'booting'
  return program?.state === 'restarting' || (program?.state === 'running' && program.isPending === true)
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

/** Describes a program that has ended or is not healthy; empty: neither applies. */
function programTrouble(entity: EntityState): string {
  const ended = endedProgramOf(entity)
  if (ended !== null) return `its program ${programSummary(ended)}`
  if (isUnhealthy(entity)) return 'its health check fails'
  return entity.state === 'running' && isStarting(entity) ? 'its health check has not passed yet' : ''
}

/** Returns why an entity is not healthy; empty: no reason is known. */
export function troubleOf(entity: ShowEntity): string {
  return programTrouble(entity) || entity.reason || describeFaults(entity.name, entity.faults).join('; ')
}

/** Describes a state for a tooltip, such as `a is running on h1; its program exited with status 3`. */
export function stateTitle(name: string, entity: EntityState, host: string | null): string {
  const state = `${name} ${describeState(entity.state)}${host === null ? '' : ` on ${host}`}`
  return [state, programTrouble(entity), ...describeFaults(name, entity.faults)].filter(Boolean).join('; ')
}

/** Names the injected faults in every state, because they can be its cause. */
export function summarize(show: Show): Summary {
  const summary = summarizeState(show)
  const [first, ...others] = listFaults(show)
  if (first === undefined) return summary
  const faults =
    first.description + (others.length > 0 ? `, and ${counted(others.length, 'more fault')}` : '')
  if (summary.health === 'good') return { health: 'starting', text: faults, details: summary.details }
  return { ...summary, details: [summary.details, faults].filter(Boolean).join('; ') }
}

function summarizeState(show: Show): Summary {
  const { entities, lans } = show
  const stale = silentHosts(show)
  const broken = entities.filter((entity) => healthOf(entity) === 'broken')
  const starting = entities.filter(isStarting)
  const dark = lans.filter(({ vswitch, ports }) => vswitch.active === null && ports.length > 0)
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
  const failed = broken.filter((entity) => !isUnhealthy(entity))
  if (failed[0] !== undefined)
    return { health: 'broken', text: `${names(failed)} failed`, details: troubleOf(failed[0]) }
  if (broken.length > 0)
    return { health: 'broken', text: `${names(broken)} ${verb(broken, 'is', 'are')} unhealthy`, details: '' }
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
  return summarizeRunning(show)
}

function summarizeRunning(show: Show): Summary {
  const { entities, framesOnly = [] } = show
  const stale = silentHosts(show)
  const stopped = entities.filter(({ state }) => state === 'stopped')
  const ended = entities.filter((entity) => endedProgramOf(entity) !== null)
  const running = entities.length - stopped.length
  const cut = entities.flatMap(({ name, nics }) =>
    nics.flatMap((nic) => (isCut(nic.link) ? [`${name}:${nic.name}`] : []))
  )
  return {
    health: 'good',
    text: running === 1 ? '1 machine runs' : `${stopped.length === 0 ? 'All ' : ''}${running} machines run`,
    details: [
      ...(ended.length > 0 ? [`the ${verb(ended, 'program', 'programs')} of ${names(ended)} ended`] : []),
      ...(cut.length > 0 ? [`${list(cut)} ${verb(cut, 'is', 'are')} cut`] : []),
      ...(stopped.length > 0 ? [`${names(stopped)} ${verb(stopped, 'is', 'are')} stopped`] : []),
      ...(framesOnly.length > 0 ? [describeFramesOnly(list(framesOnly))] : []),
      ...(stale.length > 0
        ? [`${list(stale)} ${verb(stale, 'does', 'do')} not answer; this VIOLIN does not need it`]
        : [])
    ].join('; ')
  }
}

function names(all: readonly { readonly name: string }[]): string {
  return list(all.map(({ name }) => name))
}

function verb(subjects: readonly unknown[], singular: string, plural: string): string {
  return subjects.length === 1 ? singular : plural
}

/** Lists up to four names. */
function list(names: readonly string[]): string {
  if (names.length > 4) return `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}
