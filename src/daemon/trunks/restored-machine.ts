/**
 * Detects that this host is a virtual machine that was restored from a snapshot or cloned: the hypervisor changes its
 * generation id, and the kernel logs that (since Linux 5.18). Trunk keys are in the snapshot, so they must not be used
 * again. Without a generation id, slices detect a restore only when the clock is corrected
 * (slice/forwarder/crypto/clock-jumps.ts).
 */
import { KernelLog } from '#syscalls/kernel-log.ts'

/** Interval of checks. For this long after a restore, datagrams can repeat a key and counter. */
const checkMs = 100
const newGeneration = 'random: crng reseeded due to virtual machine fork'

/**
 * Calls `restored` after each restore until the result is disposed. Returns null if the kernel's log is not readable.
 */
export function watchForRestore(restored: () => void, path?: string): Disposable | null {
  let kernel: KernelLog
  try {
    kernel = new KernelLog(path)
  } catch {
    return null
  }
  const timer = setInterval(() => {
    if (kernel.read().includes(newGeneration)) restored()
  }, checkMs)
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer)
      kernel[Symbol.dispose]()
    }
  }
}
