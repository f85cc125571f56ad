/** Starts a slice with one machine of each driver, by the code that `apply` uses, and runs programs in them. */
import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { doctorRemedy, errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { hostGroupName, type GroupLimits } from '#core/run/control-groups.ts'
import { missingLimits } from '#core/run/missing-limits.ts'
import { describeGap, type DriverGap } from '#core/spec/driver-gaps.ts'
import { driverTraits, type MachineDriver, machineDrivers } from '#core/spec/drivers.ts'
import { tinyImage } from '#core/spec/image.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { withoutRetryNotice } from '#core/status/reasons.ts'
import { localJailRemedy } from '#process/confinement/jail-gap.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { stallTimer } from '#process/stall.ts'
import type { SliceSpec } from '#slice/contract.ts'
import type { EntityStatus } from '#slice/status.ts'
import { localRemedy, type MissingDrivers } from '../peers/drivers.ts'
import { groupSupport, lacksFile } from '../slices/control-groups.ts'
import type { Slice } from '../slices/slice.ts'
import type { SlicesEvent } from '../slices/slices.ts'
import { failed, limited, passed } from './check.ts'
import type { Check } from '#api/results.ts'
import { withQemuFeatures } from './features.ts'
import { runInMachine } from './run-in-machine.ts'
import { addTestDisk, untilTestDiskRuns } from './test-disk.ts'
import { TrialHost } from './trial-host.ts'

/** Time without progress after which the trial ends. The drivers report a machine that hangs earlier. */
const trialTimeoutMs = 120_000
const machineMemoryMiB: Readonly<Record<MachineDriver, number>> = { uml: 64, netns: 64, qemu: 192 }
/** Memory of the trial's control groups, which is enough for all machines. */
const trialMemoryMiB = 1_024
/** The first pings can precede the election of the vSwitch. */
const pingScript = 'for try in $(seq 30); do ping -c 1 -W 2 "$1" >/dev/null && exit; done; exit 1'
const reportRemedy = 'report this, with the file that `violin bugreport` writes'
/** Gaps that no operator has to mend. */
const limitations: ReadonlySet<DriverGap> = new Set(['root', 'off', 'processor', 'nested'])

export interface TrialOptions {
  readonly dir: string
  readonly missing: MissingDrivers
  /** The operator's limits; null: the settings are invalid. */
  readonly limits: GroupLimits | null
  /** Whether QEMU boots Linux. Otherwise it boots only a boot sector. */
  readonly bootsLinux: boolean
  /** Whether slices of this host start without a jail. */
  readonly isUnjailed: boolean
  /** Ends the trial early. */
  readonly signal: AbortSignal
}

/** Returns the checks of the slice, of each driver and of the limits. Leaves no process, file or group behind. */
export async function runTrial(options: TrialOptions): Promise<readonly Check[]> {
  const { dir, missing, limits, bootsLinux, isUnjailed, signal } = options
  const drivers = machineDrivers.filter((driver) => !missing.has(driver))
  const gaps = machineDrivers.flatMap((driver) =>
    isUnjailed && driverTraits[driver].needsJail
      ? limited(driverName(driver), 'it needs a jail')
      : gapCheck(driver, missing.get(driver))
  )
  const withLinux = drivers.filter((driver) => driver !== 'qemu' || bootsLinux)
  await using stack = new AsyncDisposableStack()
  const reports = new Reports()
  let host: TrialHost
  let slice: Slice
  try {
    host = stack.use(await TrialHost.create(dir, trialLimits(limits)))
    slice = await host.startSlice(dir, isUnjailed, (event) => reports.add(event))
    const disk = withLinux.length < drivers.length ? await addTestDisk(host.images) : null
    await slice.configure(trialSpec(host.id, drivers, disk))
  } catch (error: unknown) {
    const untried = [...drivers.map(driverName), 'limits'].map((name) =>
      limited(name, 'not tried without a slice')
    )
    return [startFailure('slice', error), ...gaps, ...untried]
  }
  const groups = checkLimits(host.id, slice)
  const stalled = new AbortController()
  stack.use(
    stallTimer(
      trialTimeoutMs,
      () => [slice.pid],
      (waitedMs) => stalled.abort(new ViolinError('timeout', `no answer in ${waitedMs} ms`, reportRemedy))
    )
  )
  const ends = AbortSignal.any([signal, stalled.signal])
  const machines = await Promise.all(
    drivers.map((driver) =>
      (withLinux.includes(driver) ? checkMachine : checkTestDisk)(slice, driver, reports, ends)
    )
  )
  const lan =
    withLinux.length > 1 && machines.every(({ ok }) => ok) ? [await checkLan(slice, withLinux, ends)] : []
  const results = machines.map((check) =>
    check.name === driverName('qemu') ? withQemuFeatures(check) : check
  )
  return [
    passed('slice', isUnjailed ? 'started without a jail' : 'started in its jail'),
    ...results,
    ...gaps,
    ...lan,
    ...groups
  ]
}

/** The states of the trial's machines, as the slice reports them. */
class Reports {
  readonly #changes = new EventEmitter()
  readonly #ended = new Map<string, EntityStatus>()
  #death: string | null = null

  add(event: SlicesEvent): void {
    if (event.kind === 'died') this.#death = event.reason
    else if (event.kind === 'slice' && event.event.kind === 'entity') {
      const { entity } = event.event
      if (entity.state === 'running' || entity.state === 'failed') this.#ended.set(entity.name, entity)
    }
    this.#changes.emit('change')
  }

  /** Resolves when a machine runs. Throws ViolinError `boot-failed`, or the signal's reason. */
  async booted(name: string, signal: AbortSignal): Promise<EntityStatus> {
    for (;;) {
      signal.throwIfAborted()
      const status = this.#ended.get(name)
      if (status?.state === 'running') return status
      if (status?.failure !== undefined)
        throw new ViolinError('boot-failed', status.failure.detail, status.failure.remedy)
      const reason =
        (status && withoutRetryNotice(status.reason)) ??
        (this.#death === null ? null : `the slice ended: ${this.#death}`)
      if (reason !== null) throw new ViolinError('boot-failed', reason, reportRemedy)
      await once(this.#changes, 'change', { signal }).catch(() => undefined)
    }
  }
}

/** Returns limits of the same kinds as the operator's, but large enough for the trial. */
function trialLimits(limits: GroupLimits | null): GroupLimits {
  return {
    violins: 1,
    cpus: limits?.cpus == null ? null : Math.max(1, limits.cpus),
    memoryMiB: limits?.memoryMiB == null ? null : trialMemoryMiB,
    ownerMemoryMiB: trialMemoryMiB
  }
}

/** Returns one vLAN with a machine of each driver, which has the driver's name. QEMU boots `disk`, if there is one. */
function trialSpec(
  host: HostId,
  drivers: readonly MachineDriver[],
  disk: SpecEntity['image'] | null
): SliceSpec {
  const names = drivers.map((name, index) => ({ name, ip: `10.0.0.${index + 1}` }))
  const entities = names.map(({ name, ip }) => ({
    name,
    kind: 'host' as const,
    driver: name,
    image: tinyImage,
    memoryMiB: machineMemoryMiB[name],
    ...(driverTraits[name].bootsDiskImages && disk !== null ? ({ image: disk, seed: 'none' } as const) : {}),
    nics: [{ name: 'eth0', lan: 'lan', ips: [`${ip}/24`] }],
    routes: [],
    env: {},
    files: [],
    run: '',
    hosts: [host],
    pinned: true,
    restart: 'never' as const,
    generation: 0,
    claim: 1
  }))
  return {
    name: 'doctor',
    version: 1,
    lans: [{ name: 'lan', subnet: '10.0.0.0/24', hosts: [host] }],
    entities,
    names,
    peers: []
  }
}

function driverName(driver: MachineDriver): string {
  return `${driver} driver`
}

function gapCheck(driver: MachineDriver, gap: DriverGap | undefined): Check[] {
  if (gap === undefined) return []
  // QEMU is optional.
  if (driver === 'qemu') return [limited(driverName(driver), describeGap(gap).cause, localRemedy(gap))]
  return [
    (limitations.has(gap) ? limited : failed)(
      driverName(driver),
      gap === 'root' ? 'it needs root' : describeGap(gap).cause,
      gap === 'root' ? '' : localRemedy(gap)
    )
  ]
}

async function checkMachine(
  slice: Slice,
  driver: MachineDriver,
  reports: Reports,
  signal: AbortSignal
): Promise<Check> {
  try {
    const { bootMs } = await reports.booted(driver, signal)
    if ((await runInMachine(slice, driver, ['uname'], signal)) !== 0)
      return failed(driverName(driver), 'a machine booted, but a program failed in it', reportRemedy)
    return passed(
      driverName(driver),
      `a machine booted in ${((bootMs ?? 0) / 1_000).toFixed(1)} s and ran a program`
    )
  } catch (error: unknown) {
    return startFailure(driverName(driver), error)
  }
}

async function checkTestDisk(
  slice: Slice,
  driver: MachineDriver,
  reports: Reports,
  signal: AbortSignal
): Promise<Check> {
  try {
    await reports.booted(driver, signal)
    await untilTestDiskRuns(slice, driver, signal)
    return passed(driverName(driver), 'a machine ran a boot sector (--full boots Linux)')
  } catch (error: unknown) {
    return startFailure(driverName(driver), signal.aborted ? signal.reason : error)
  }
}

async function checkLan(
  slice: Slice,
  [first = '', ...others]: readonly string[],
  signal: AbortSignal
): Promise<Check> {
  try {
    for (const other of others)
      if ((await runInMachine(slice, other, ['sh', '-c', pingScript, 'sh', first], signal)) !== 0)
        return failed(
          'vLAN',
          `the ${other} machine got no answer to its pings from the ${first} machine`,
          reportRemedy
        )
    return passed(
      'vLAN',
      others.length === 1 ? 'one machine pinged the other' : 'the machines pinged each other'
    )
  } catch (error: unknown) {
    return startFailure('vLAN', error)
  }
}

/** Returns the failed check with a remedy other than to run `doctor`. */
function startFailure(name: string, error: unknown): Check {
  const { code, message, remedy } = errorData(error)
  const usual = code === 'internal' || remedy === doctorRemedy ? reportRemedy : remedy
  return failed(name, message, localJailRemedy(message) ?? usual)
}

/** Never fails, because a host can run trusted VIOLINs without limits. */
function checkLimits(host: HostId, slice: Slice): readonly Check[] {
  const missing = missingLimits(groupSupport(), {
    commandLine: readKernel('cmdline'),
    hasUncountedSwap: readKernel('swaps').includes('\n') && lacksFile('memory.max', 'memory.swap.max')
  })
  if (missing.length > 0) return missing.map(({ detail, remedy }) => limited('limits', detail, remedy))
  if (!readKernel(`${slice.pid}/cgroup`).includes(hostGroupName(host)))
    return [
      limited(
        'limits',
        'VIOLINs are not limited: the kernel refuses new groups in /sys/fs/cgroup',
        'give the daemon a writable control group, or run only VIOLINs of owners whom you trust'
      )
    ]
  return [passed('limits', 'the kernel limits processor time, memory and processes of each VIOLIN')]
}

/** Returns a file of /proc; empty: this kernel does not have it. */
function readKernel(path: string): string {
  return readOrEmpty(join('/proc', path)).trim()
}
