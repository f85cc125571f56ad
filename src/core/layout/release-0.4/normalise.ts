/** Release 0.4.0 stored no digests of inputs. So its machines are compared with their entries by their values. */
import type { MachineValues } from '../machine-values.ts'

/**
 * Returns the values that this release reads from the input of which release 0.4.0 read these. Both read all inputs alike.
 *
 * A change of a reader that fails test/upgrade/unchanged-files.test.ts adds its step here. A step may replace only what
 * release 0.4.0 generated: it would hide an edit if it changed text of the user. It must leave today's values as they are.
 */
export function normalise(values: MachineValues): MachineValues {
  return values
}
