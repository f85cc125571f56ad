/** Derives the starts, ends and changes of health of a machine's program from two of its reports. */
import { hasEnded, loopRestarts, type ProgramStatus } from './program.ts'

const programEventKinds = [
  'program-started',
  'program-ended',
  'program-looping',
  'program-healthy',
  'program-unhealthy'
] as const

export interface ProgramEvent {
  readonly kind: (typeof programEventKinds)[number]
  /** Follows the name of the program. */
  readonly text: string
}

const started: ProgramEvent = { kind: 'program-started', text: 'started' }

export function isProgramEvent({ kind }: { readonly kind: string }): boolean {
  return programEventKinds.some((one) => one === kind)
}

/** `before` undefined: this is the first report since the machine started. All restarts of a loop are one event. */
export function programEvents(before: ProgramStatus | undefined, after: ProgramStatus): ProgramEvent[] {
  return [...runEvents(before, after), ...healthEvents(before, after)]
}

function healthEvents(before: ProgramStatus | undefined, { health }: ProgramStatus): ProgramEvent[] {
  if (health === undefined || health === 'starting' || health === before?.health) return []
  return [{ kind: `program-${health}`, text: `is ${health}` }]
}

function runEvents(before: ProgramStatus | undefined, after: ProgramStatus): ProgramEvent[] {
  const ended: ProgramEvent = { kind: 'program-ended', text: `ended with status ${after.exitStatus}` }
  if (isLooping(after)) {
    const text = `keeps ending, last with status ${after.exitStatus}`
    return isLooping(before) ? [] : [{ kind: 'program-looping', text }]
  }
  if (isLooping(before))
    return [hasEnded(after) ? ended : { kind: 'program-started', text: 'stays up again' }]
  // A short run can begin and end between two reports.
  const hasStarted = before === undefined || after.restarts > before.restarts
  const events: ProgramEvent[] = []
  if (hasStarted && before !== undefined && !hasEnded(before)) events.push(ended)
  if (hasStarted) events.push(started)
  if (hasEnded(after) && (hasStarted || !hasEnded(before))) events.push(ended)
  return events
}

function isLooping(status: ProgramStatus | undefined): boolean {
  return status?.state !== 'exited' && (status?.recentRestarts ?? 0) >= loopRestarts
}
