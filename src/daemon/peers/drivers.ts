/** Finds the drivers that this host can offer, and why it lacks the others. */
import { closeSync, openSync, readFileSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'
import type { HostBody } from '#core/records/format/bodies.ts'
import { announces, hasCapability } from '#core/spec/capabilities.ts'
import {
  describeGap,
  describeLack,
  type DriverGap,
  driverGaps,
  isProgramGap,
  type ProgramGap
} from '#core/spec/driver-gaps.ts'
import { type Acceleration, type DriverName, drivers } from '#core/spec/drivers.ts'
import { findGuestSystem } from '#images/system.ts'
import { findProgram, installRemedy } from '#process/programs.ts'
import { qemuProgram } from '#process/qemu.ts'
import { canEnter } from '#syscalls/jails/enter.ts'

/** The drivers that a host lacks, each with the cause. */
export type MissingDrivers = ReadonlyMap<DriverName, DriverGap>

const findGap: Readonly<Record<DriverName, () => DriverGap | null>> = {
  uml: () => kernelGap() ?? programGap('nice', 'setarch'),
  netns: () => (canEnter ? null : rootGap()) ?? deviceGap() ?? programGap('nsenter'),
  qemu: () => qemuGap() ?? programGap('nice'),
  tap: () => rootGap() ?? deviceGap() ?? programGap()
}

/** Returns the drivers that this process cannot use. */
export function findMissingDrivers(): MissingDrivers {
  return collect(drivers, (driver) => findGap[driver]())
}

/**
 * Returns the drivers that are still missing, so that `modprobe tun` needs no restart. A driver is never withdrawn:
 * an upgrade of packages removes programs for a moment. The daemon copies the kernel only when it starts.
 */
export function stillMissing(missing: MissingDrivers): MissingDrivers {
  return collect([...missing.keys()], (driver) =>
    missing.get(driver) === 'kernel' ? 'kernel' : findGap[driver]()
  )
}

/** Adds the driver that the operator has not allowed. */
export function withSettings(missing: MissingDrivers, allowsNetns: boolean): MissingDrivers {
  return allowsNetns ? missing : new Map([...missing, ['netns', 'off']])
}

/** Throws ViolinError `needs-root` or `no-placement` if this host lacks a driver. */
export function assertHasDriver(host: { missingDrivers(): MissingDrivers }, driver: DriverName): void {
  const gap = host.missingDrivers().get(driver)
  if (gap === undefined) return
  const code = gap === 'root' && driver === 'tap' ? 'needs-root' : 'no-placement'
  throw new ViolinError(code, `this host ${describeLack(driver, gap)}`, localRemedy(gap))
}

/** Returns the remedy for a gap of this host, whose package manager is known. */
export function localRemedy(gap: DriverGap): string {
  return isProgramGap(gap) ? installRemedy(gap) : describeGap(gap).remedy
}

/** Returns the entries of a host's record for its drivers. Older releases ignore those of missing drivers. */
export function driverProtocols(missing: MissingDrivers): HostBody['protocols'] {
  return drivers.map((driver) => ({ name: protocolOf(driver, missing.get(driver) ?? null), versions: [1] }))
}

/** Returns the drivers that a host's record names. */
export function driversOf(body: HostBody): DriverName[] {
  return drivers.filter((driver) => announces(body, protocolOf(driver, null)))
}

/** Returns how the QEMU of a host runs machines; null: it has none. */
export function accelerationOf(body: HostBody): Acceleration | null {
  if (!driversOf(body).includes('qemu')) return null
  return hasCapability(body, 'kvm') ? 'kvm' : 'tcg'
}

/** Returns the causes that a host's record names; older releases name none. */
export function missingDriversOf(body: HostBody): MissingDrivers {
  return collect(
    drivers,
    (driver) => driverGaps.find((gap) => announces(body, protocolOf(driver, gap))) ?? null
  )
}

function protocolOf(driver: DriverName, gap: DriverGap | null): string {
  return gap === null ? `driver-${driver}` : `no-${driver}-${gap}`
}

function collect(
  names: readonly DriverName[],
  gapOf: (driver: DriverName) => DriverGap | null
): MissingDrivers {
  const missing = new Map<DriverName, DriverGap>()
  for (const driver of names) {
    const gap = gapOf(driver)
    if (gap !== null) missing.set(driver, gap)
  }
  return missing
}

function kernelGap(): DriverGap | null {
  if (process.arch !== 'x64') return 'processor'
  if (/^vendor_id\s*: User Mode Linux$/m.test(readFileSync('/proc/cpuinfo', 'utf8'))) return 'nested'
  return findGuestSystem().kernel === null ? 'kernel' : null
}

function qemuGap(): DriverGap | null {
  return findProgram(qemuProgram) === null || findProgram('qemu-img') === null ? 'qemu' : null
}

function rootGap(): DriverGap | null {
  return process.getuid?.() === 0 ? null : 'root'
}

function deviceGap(): DriverGap | null {
  try {
    // The file can exist without the module. Opening it loads the module, if the kernel has it.
    closeSync(openSync('/dev/net/tun', 'r+'))
    return null
  } catch (error: unknown) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' && rootGap() !== null ? 'tun-closed' : 'tun'
  }
}

/** Returns the first missing program of those that every slice needs, and of a driver's own. */
function programGap(...own: readonly ProgramGap[]): DriverGap | null {
  const ofSlices: readonly ProgramGap[] = process.getuid?.() === 0 ? ['bwrap', 'setpriv'] : ['bwrap']
  return [...ofSlices, ...own].find((name) => findProgram(name) === null) ?? null
}
