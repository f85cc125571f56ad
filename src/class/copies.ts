/** Finds, stops and starts the copies of a class. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import type { Show, ViolinState } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { ownMachines } from '#client/input/names.ts'
import { Lifecycle, type PowerRequest } from '#client/lifecycle/lifecycle.ts'

/** Copies that are worked on at once. More would only slow each other down until they time out. */
export const parallelCopies = 6
const bootPollMs = 250

/** Returns the copy of a student; null: it does not exist. Throws ViolinError. */
export async function findCopy(service: Service, { violin }: Student): Promise<Show | null> {
  if (violin === null) return null
  return service.show({ name: violin, here: true }).catch((error: unknown) => {
    if (errorData(error).code === 'unknown-violin') return null
    throw error
  })
}

/** As {@link findCopy}, but throws ViolinError `unknown-violin` for a copy that does not exist. */
export async function getCopy(service: Service, student: Student): Promise<Show> {
  const copy = await findCopy(service, student)
  if (copy !== null) return copy
  throw new ViolinError('unknown-violin', 'the copy is missing', 'run `violin class start` again')
}

/** Stops or starts all machines of a copy. Throws ViolinError. */
export async function powerCopy(
  service: Service,
  copy: Show,
  action: 'start' | 'stop',
  options: Pick<PowerRequest, 'reset' | 'timeoutMs'>
): Promise<void> {
  const entity = ownMachines(copy).map(({ name }) => name)
  if (entity.length > 0)
    await new Lifecycle({ service, isCopy: true })[action]({ violin: copy.id, entity, ...options })
}

/** Returns the copy when no machine boots, or after the time limit. Throws ViolinError. */
export async function waitForBoots(service: Service, student: Student, timeoutMs: number): Promise<Show> {
  const deadline = AbortSignal.timeout(timeoutMs)
  for (;;) {
    const copy = await getCopy(service, student)
    if (deadline.aborted || !copy.entities.some(({ state }) => state === 'booting')) return copy
    await sleep(bootPollMs)
  }
}

export interface CopyState {
  readonly state: ViolinState | 'paused' | 'missing'
  readonly runsOn: readonly string[]
}

export function stateOf(copy: Show | null): CopyState {
  if (copy === null) return { state: 'missing', runsOn: [] }
  const machines = ownMachines(copy)
  const isPaused = machines.length > 0 && machines.every(({ state }) => state === 'stopped')
  const runsOn = [...new Set(machines.flatMap(({ host }) => host ?? []))]
  return { state: isPaused ? 'paused' : copy.state, runsOn }
}

export type Warn = (text: string) => void

/** An error whose text a student may read. Other errors can name hosts, owners and files. */
export class StudentError extends ViolinError {
  constructor(message: string, remedy: string) {
    super('refused', message, remedy)
  }
}

/** Its text is in the past tense, because a page can show it after the resume. */
export class PausedError extends StudentError {
  constructor() {
    super('the copy was paused', 'try again when it runs')
  }
}
