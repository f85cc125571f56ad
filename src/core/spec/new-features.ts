/** Finds the settings of a machine that the previous release would ignore (releases.ts). */
import { isService } from './service-words.ts'
import { hasMounts, type Mounting } from './volumes.ts'

/** Completes a sentence about the previous release; null: that release can run the machine. */
export function lackOfPreviousRelease(machine: Mounting): string | null {
  if (hasMounts(machine)) return 'has no volumes and mounts'
  const { readyLimitSeconds, afterReady } = machine.container ?? {}
  if ((readyLimitSeconds ?? afterReady) !== undefined)
    return 'lacks `readyLimit:` and `afterReady:`, as for the `healthcheck` of a lab'
  return isService(machine) ? 'has no health checks and jobs of Compose' : null
}
