/** Finds the running machines whose program has failed, or whose disk is full. */
import { counted, listFirst } from '../../base/list-first.ts'
import { isProgramFault, loopRestarts, type ProgramStatus } from '../program.ts'
import type { Facts, MachineFacts, ViolinFacts } from './facts.ts'
import { type Problem, problemOf } from './problem.ts'

/** Machines that one problem names. */
const maxNamed = 3

export function machineProblems({ violins }: Facts): Problem[] {
  return violins.flatMap((violin) => [...programProblems(violin), ...diskProblems(violin)])
}

interface Finding {
  readonly code: 'program-failed' | 'program-looping' | 'program-restarted' | 'program-unhealthy'
  /** Follows the name of the program. */
  readonly text: string
}

function findingOf(program: ProgramStatus): Finding | null {
  const { state, exitStatus, restarts, recentRestarts = 0, health, checkOutput } = program
  if (isProgramFault(state)) return null
  const ended = `ended with status ${exitStatus}`
  if (state === 'exited') return exitStatus === 0 ? null : { code: 'program-failed', text: ended }
  if (recentRestarts >= loopRestarts) {
    const text = `keeps ending, last with status ${exitStatus} (${counted(restarts, 'restart')})`
    return { code: 'program-looping', text }
  }
  if (state === 'restarting') return { code: 'program-restarted', text: `${ended}, and restarts` }
  if (health === 'unhealthy')
    return { code: 'program-unhealthy', text: `is unhealthy${checkOutput ? ` (${checkOutput})` : ''}` }
  return recentRestarts === 0 ? null : { code: 'program-restarted', text: `${ended}, and was restarted` }
}

function programProblems({ name: violin, entities }: ViolinFacts): Problem[] {
  const findings = entities.flatMap(({ name, state, program }) => {
    const hasStarted = state === 'running' || program?.cannotStart === true
    const finding = hasStarted && program !== undefined ? findingOf(program) : null
    return finding === null ? [] : [{ machine: name, ...finding }]
  })
  return Array.from(
    Map.groupBy(findings, ({ code }) => code),
    ([code, group]) => {
      const details = group.slice(0, maxNamed).map(({ machine, text }) => `the program of ${machine} ${text}`)
      if (group.length > maxNamed) details.push(`and ${group.length - maxNamed} more`)
      const remedy = `violin logs ${violin}/${group[0]?.machine}`
      return problemOf(code, violin, { detail: details.join('; '), remedy })
    }
  )
}

function diskProblems({ name: violin, entities }: ViolinFacts): Problem[] {
  const full = entities.filter(({ isDiskFull }) => isDiskFull === true)
  return Array.from(Map.groupBy(full, diskRemedy), ([remedy, machines]) => {
    const names = machines.map(({ name }) => name)
    const detail = `${listFirst(names, maxNamed)} ran out of space for files`
    return problemOf('machine-disk-full', violin, { detail, remedy })
  })
}

function diskRemedy({ keep }: MachineFacts): string {
  return keep === true
    ? 'delete files in the machine, or free space on the disk of its host'
    : 'add `keep: true`, or raise `memory:`, of which files can fill half'
}
