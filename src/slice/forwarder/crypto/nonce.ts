import { randomFillSync } from 'node:crypto'
import { probeBytes } from '#frame/trunk/control.ts'

/** Returns the body of a probe, which nobody can guess. */
export function randomNonce(): Uint8Array {
  return randomFillSync(new Uint8Array(probeBytes))
}
