/** Runs a program in a machine of a slice, without input or output. */
import { doctorRemedy, ViolinError } from '#core/base/errors.ts'
import { readResult } from '#process/sessions/program-result.ts'
import type { Slice } from '../slices/slice.ts'

/** Returns the program's exit status. Throws ViolinError, or the reason of `signal`. */
export async function runInMachine(
  slice: Slice,
  entity: string,
  argv: readonly string[],
  signal: AbortSignal
): Promise<number> {
  const stream = await slice.session({ violin: slice.violin, entity, argv })
  const { status } = await readResult(stream, { signal })
  if (status !== null) return status
  signal.throwIfAborted()
  throw new ViolinError('boot-failed', 'the machine ended while it ran a program', doctorRemedy)
}
