/** Finds this host's QEMU, and whether it can use KVM. */
import { closeSync, openSync } from 'node:fs'
import type { Acceleration } from '#core/spec/drivers.ts'

/** The program that runs machines of this host's own architecture. */
export const qemuProgram = 'qemu-system-x86_64'
export const kvmDevice = '/dev/kvm'

/** Returns `kvm` if this process may open the device. With VIOLIN_ACCEL=tcg, the device is never opened. */
export function findAcceleration(): Acceleration {
  if (process.env['VIOLIN_ACCEL'] === 'tcg') return 'tcg'
  try {
    closeSync(openSync(kvmDevice, 'r+'))
    return 'kvm'
  } catch {
    return 'tcg'
  }
}
