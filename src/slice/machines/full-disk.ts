/** The rule by which a machine has run out of space for its files. Each driver applies it in its own way. */
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'

/** A disk is full if less is free than both of these. */
export const leastFree = { bytes: 1_048_576, percent: 2 } as const

/** Only the user's sessions write files in other machines, and these show their errors. */
export function needsDiskWatch({ run }: SpecEntity, program: ImageProgram | null): boolean {
  return run !== '' || program !== null
}
