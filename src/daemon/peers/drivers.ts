/** Finds the drivers that this host can offer, and why it lacks the others. */
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'
import type { Limits } from '#core/layout/limits.ts'
import type { HostBody } from '#core/records/format/bodies.ts'
import { announces, hasCapability } from '#core/spec/capabilities.ts'
import {
  describeGap,
  describeLack,
  type DriverGap,
  driverGaps,
  isJailGap,
  isProgramGap,
  type ProgramGap
} from '#core/spec/driver-gaps.ts'
import { type Acceleration, type DriverName, drivers } from '#core/spec/drivers.ts'
import { findGuestSystem } from '#images/system.ts'
import { findJailGap, findJailProblem } from '#process/confinement/jail-gap.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { findProgram, installRemedy } from '#process/programs.ts'
import { qemuProgram } from '#process/qemu.ts'
import { canEnter, createNetwork } from '#syscalls/jails/enter.ts'

/** The drivers that a host lacks, each with the cause. */
export type MissingDrivers = ReadonlyMap<DriverName, DriverGap>

const findGap: Readonly<Record<DriverName, () => DriverGap | null>> = {
  uml: () => kernelGap() ?? findJailGap() ?? programGap('nice', 'setarch'),
  netns: () => (canEnter ? null : rootGap()) ?? findJailGap() ?? deviceGap() ?? programGap('nsenter'),
  qemu: () => qemuGap() ?? findJailGap() ?? programGap('nice'),
  tap: () => rootGap() ?? sliceJailGap() ?? deviceGap() ?? programGap()
}

/** Returns the drivers that this process cannot use. */
export function findMissingDrivers(): MissingDrivers {
  return collect(drivers, (driver) => (existsSync(busyboxPath) ? findGap[driver]() : 'guest-system'))
}

/**
 * Returns the drivers that are still missing, so that `modprobe tun` needs no restart. A driver is never withdrawn:
 * an upgrade of packages removes programs for a moment. The daemon copies the guest system only when it starts.
 */
export function stillMissing(missing: MissingDrivers): MissingDrivers {
  return collect([...missing.keys()], (driver) => {
    const gap = missing.get(driver)
    return gap === 'kernel' || gap === 'guest-system' ? gap : findGap[driver]()
  })
}

type DriverSettings = Pick<Limits, 'netns' | 'withoutJail'>

/** Returns whether slices that start now get no jail. The setting never applies where a jail is possible. */
export function runsWithoutJail({ withoutJail }: Pick<Limits, 'withoutJail'>): boolean {
  return withoutJail && findJailGap() !== null
}

/** Applies the operator's settings: `netns` can take a driver away, and `withoutJail` leaves only `uml`. */
export function withSettings(missing: MissingDrivers, settings: DriverSettings): MissingDrivers {
  const result = new Map(missing)
  // The advice to permit `netns` would not help a host without jails.
  if (settings.netns === false && !isJailGap(missing.get('netns'))) result.set('netns', 'off')
  const umlGap = missing.get('uml')
  if (settings.withoutJail && isJailGap(umlGap)) {
    result.delete('uml')
    result.set('tap', missing.get('tap') ?? umlGap)
  }
  return result
}

/** Returns the drivers that VIOLINs with another owner cannot use on this host. */
export function missingForOthers(missing: MissingDrivers, { netns }: Pick<Limits, 'netns'>): MissingDrivers {
  return netns === 'own' && !missing.has('netns') ? new Map(missing).set('netns', 'own-only') : missing
}

/** Throws ViolinError `needs-root` or `no-placement` if this host lacks a driver. */
export function assertHasDriver(host: { missingDrivers(): MissingDrivers }, driver: DriverName): void {
  assertNoGap(driver, host.missingDrivers().get(driver))
}

/** As {@link assertHasDriver}, for a machine in the VIOLIN of another owner. */
export function assertLendsDriver(host: { missingForOthers(): MissingDrivers }, driver: DriverName): void {
  assertNoGap(driver, host.missingForOthers().get(driver))
}

function assertNoGap(driver: DriverName, gap: DriverGap | undefined): void {
  if (gap === undefined) return
  const code = gap === 'root' && driver === 'tap' ? 'needs-root' : 'no-placement'
  throw new ViolinError(code, `this host ${describeLack(driver, gap)}`, localRemedy(gap))
}

/** Returns why this host cannot publish ports; null: it can. Unlike the other uses of the driver `tap`, they need no root. */
export function findPortsGap(tapGap: DriverGap | undefined): DriverGap | null {
  if (tapGap !== 'root') return tapGap ?? null
  return findJailGap() ?? deviceGap() ?? ownNetworkGap()
}

/** Throws ViolinError `no-placement` if this host cannot publish ports. */
export function assertCanPublishPorts(host: { missingDrivers(): MissingDrivers }): void {
  const gap = findPortsGap(host.missingDrivers().get('tap'))
  if (gap === null) return
  const what = `this host cannot publish ports, because ${describeGap(gap).cause}`
  throw new ViolinError('no-placement', what, localRemedy(gap))
}

/** Returns the remedy for a gap of this host, whose package manager is known. */
export function localRemedy(gap: DriverGap): string {
  if (gap === 'namespaces') return findJailProblem()?.remedy ?? describeGap(gap).remedy
  return isProgramGap(gap) ? installRemedy(gap) : describeGap(gap).remedy
}

/** Returns the entries of a host's record for its drivers. */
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

/** Returns the causes that a host's record names. */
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

function sliceJailGap(): DriverGap | null {
  return findJailProblem()?.canJailSlices === true ? null : findJailGap()
}

function rootGap(): DriverGap | null {
  return process.getuid?.() === 0 ? null : 'root'
}

/** A policy can permit namespaces to bubblewrap, but not to the daemon. */
function ownNetworkGap(): DriverGap | null {
  try {
    closeSync(createNetwork())
    return null
  } catch {
    return 'root'
  }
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
  const ofSlices: readonly ProgramGap[] = process.getuid?.() === 0 ? ['setpriv'] : []
  return [...ofSlices, ...own].find((name) => findProgram(name) === null) ?? null
}
