/** The `qemu` driver runs an entity as a virtual machine of QEMU. */
import { ViolinError } from '#core/base/errors.ts'
import type { StartMachine } from '../contract.ts'

export const startQemu: StartMachine = () => {
  throw new ViolinError('boot-failed', 'this build cannot start QEMU', 'use `driver: uml`')
}
