/**
 * Detects that this host is a virtual machine that was restored from a snapshot or cloned: the hypervisor changes its
 * generation id, and the kernel logs that (since Linux 5.18). Trunk keys are in the snapshot, so they must not be used
 * again. Without a generation id, slices detect a restore only when the clock is corrected
 * (slice/forwarder/crypto/clock-jumps.ts).
 */
import { KernelLog } from '#syscalls/kernel-log.ts'

const newGeneration = 'random: crng reseeded due to virtual machine fork'

/**
 * Calls `restored` after each restore until the result is disposed. Returns null if the kernel's log is not readable.
 */
export function watchForRestore(restored: () => void, path?: string): Disposable | null {
  try {
    return new KernelLog((message) => {
      if (message === newGeneration) restored()
    }, path)
  } catch {
    return null
  }
}
