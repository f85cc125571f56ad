/** What all faults of a machine have in common. */
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import type { ProgramResult } from '#process/sessions/program-result.ts'
import type { EntityEntry, MachineRun } from './entity-state.ts'
import type { Hold } from './machines/hold.ts'

export const scriptTimeoutMs = 25_000
const maxOutputLength = 200

export interface FaultParts {
  readonly hold: Hold
  /** Cuts or restores the power of the machine, and returns before the machine has ended or booted. */
  readonly setCrashed: (isCrashed: boolean) => void
  /** Reports the status of the machine. */
  readonly report: () => void
}

/** One request, with the time after which it fails. */
export interface Turn extends FaultParts {
  readonly entry: EntityEntry
  readonly late: AbortSignal
}

export function assertNotCopied({ entry, hold }: Turn, run: MachineRun): void {
  if (hold.isPaused(run) || hold.includes(entry))
    throw new ViolinError('refused', `the files of ${entry.name} are being copied`, 'try again')
}

export function failure({ entry, late }: Turn, action: string, { stderr }: ProgramResult): ViolinError {
  const reason = late.aborted
    ? `no answer within ${scriptTimeoutMs / 1_000} s`
    : printable(stderr.trim(), maxOutputLength) || 'it was interrupted'
  return new ViolinError(
    'refused',
    `\`${action}\` failed in ${entry.name}: ${reason}`,
    'see `violin show`, and try again'
  )
}
