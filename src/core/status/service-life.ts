/** Decides when `up` and the dependants of a service of Compose have waited enough. */
import { type Condition, isService } from '../spec/service-words.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { isProgramFault, type ProgramStatus } from './program.ts'

/** `working`: it is within its own time limits, so no default time-out applies. `reason` follows the name of the service. */
export type Verdict =
  | { readonly kind: 'met' | 'working' | 'waiting' }
  | { readonly kind: 'failed'; readonly reason: string }

const met: Verdict = { kind: 'met' }

/** Judges the program of a running machine. A machine that is no service has no health, and so is healthy. */
export function verdictOf(
  machine: SpecEntity,
  program: ProgramStatus | undefined,
  condition: Condition
): Verdict {
  if (condition === 'checked' || condition === 'ended') {
    const verdict = verdictOf(machine, program, condition === 'checked' ? 'healthy' : 'completed')
    return verdict.kind === 'failed' ? met : verdict
  }
  if (condition === 'started' || (condition === 'healthy' && !isService(machine))) return met
  if (program === undefined) return { kind: 'failed', reason: 'has no program' }
  const { state, exitStatus, health } = program
  if (state === 'exited')
    return condition === 'completed' && exitStatus === 0 ? met : { kind: 'failed', reason: endOf(program) }
  if (condition === 'completed') return unfinished(program)
  if (health === undefined) return { kind: 'failed', reason: 'has no health check' }
  if (health === 'unhealthy') return { kind: 'failed', reason: illnessOf(program) }
  return health === 'healthy' ? met : unfinished(program)
}

/** Judges a running service for a command. `awaited`: the conditions for which other machines wait. */
export function commandVerdict(
  machine: SpecEntity,
  program: ProgramStatus | undefined,
  awaited: ReadonlySet<Condition>
): Verdict {
  // Only `violin fault resume` ends a fault.
  if (program === undefined || !isService(machine) || isProgramFault(program.state)) return met
  const strongest = (['completed', 'healthy', 'ended', 'checked'] as const).find((one) => awaited.has(one))
  if (strongest !== undefined) return verdictOf(machine, program, strongest)
  if (program.isPending === true) return unfinished(program)
  const hasOwnCheck = (machine.container?.service?.healthcheck?.test?.length ?? 0) > 0
  const hasFailed = program.state === 'exited' ? program.exitStatus !== 0 : program.health === 'unhealthy'
  return hasOwnCheck && hasFailed ? verdictOf(machine, program, 'healthy') : met
}

/** Returns the conditions for which these machines wait, by the name of each awaited one. */
export function awaitedConditions(machines: readonly SpecEntity[]): Map<string, Set<Condition>> {
  const awaited = new Map<string, Set<Condition>>()
  for (const { dependsOn = {} } of machines)
    for (const [name, condition] of Object.entries(dependsOn))
      awaited.getOrInsert(name, new Set()).add(condition)
  return awaited
}

/** Returns the names of the jobs: the services for whose end another one waits. */
export function jobsAmong(machines: readonly SpecEntity[]): string[] {
  return [...awaitedConditions(machines)].flatMap(([name, conditions]) =>
    conditions.has('completed') || conditions.has('ended') ? name : []
  )
}

/** Describes a program that does not simply run, after the name of its machine; null: it does. */
export function describeProgram(
  program: ProgramStatus | undefined
): { text: string; isWarning: boolean } | null {
  switch (program?.state) {
    case undefined:
      return null
    case 'running':
      return program.health === 'unhealthy' ? { text: illnessOf(program), isWarning: true } : null
    case 'exited':
      return { text: endOf(program), isWarning: program.exitStatus !== 0 }
    case 'restarting':
      return { text: `${endOf(program)}, and restarts`, isWarning: true }
    case 'paused':
    case 'killed':
      return { text: `stays ${program.state} until \`violin fault resume\``, isWarning: true }
  }
}

/** Returns the machines in the groups in which they stop: each before those on which it depends. */
export function stopGroups<T extends Pick<SpecEntity, 'name' | 'dependsOn'>>(machines: readonly T[]): T[][] {
  const needed = new Set(machines.flatMap(({ dependsOn = {} }) => Object.keys(dependsOn)))
  const later = machines.filter(({ name }) => needed.has(name))
  if (later.length === 0 || later.length === machines.length) return [[...machines]]
  return [machines.filter(({ name }) => !needed.has(name)), ...stopGroups(later)]
}

function unfinished({ state }: ProgramStatus): Verdict {
  return { kind: state === 'running' ? 'working' : 'waiting' }
}

function endOf({ exitStatus }: ProgramStatus): string {
  return `has ended with status ${exitStatus}`
}

function illnessOf({ checkOutput = '' }: ProgramStatus): string {
  return checkOutput === '' ? 'is unhealthy' : `is unhealthy: ${checkOutput}`
}
