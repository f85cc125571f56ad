/** Checks whether this machine can run VIOLINs, by trying it. Temporary changes to the machine are undone at the end. */
import type { Check } from '#api/results.ts'
import type { NetnsPermission } from '#core/layout/own-namespaces.ts'
import { canFetchQemuKernel, fetchQemuKernel, hasQemuKernel } from '#images/qemu-kernel.ts'
import { findAcceleration } from '#process/qemu.ts'
import { failedBy, limited, passed } from './check.ts'
import {
  checkClock,
  checkDoors,
  checkFlowCache,
  checkKernel,
  checkKernelSettings,
  checkOptionalFeatures,
  checkPrograms,
  checkUsers
} from './features.ts'
import { checkFolder } from './folder.ts'
import { checkGuestSystem } from './guest-system.ts'
import { checkNeighbourTables } from './neighbour-tables.ts'
import { runTrial } from './trial.ts'
import { findDefaultNetns } from '../local/settings.ts'
import { findMissingDrivers, runsWithoutJail, withSettings } from '../peers/drivers.ts'

const endingSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const prerequisites: Readonly<Record<string, readonly string[]>> = {
  networks: ['slice'],
  jetways: ['slice'],
  portals: ['slice', 'networks']
}

/** Runs every check. A signal ends the process only after the trial's slice is removed. */
export async function doctor(dir: string, isFull: boolean): Promise<Check[]> {
  const interrupted = new AbortController()
  const { signal } = interrupted
  for (const name of endingSignals) process.on(name, () => interrupted.abort())
  // The user of the slice must read the copies of images.
  process.umask(0o022)
  const { checks, settings } = await checkFolder(dir)
  const permitted = settings?.limits ?? { netns: findDefaultNetns(), withoutJail: false }
  const missing = withSettings(findMissingDrivers(), permitted)
  const isUnjailed = runsWithoutJail(permitted)
  const download = isFull && !missing.has('qemu') ? await provideQemuKernel(signal) : []
  signal.throwIfAborted()
  // An emulated boot of Linux takes longer than all other checks.
  const bootsLinux = hasQemuKernel() && (isFull || findAcceleration() === 'kvm')
  const trial = await runTrial({
    dir,
    missing,
    limits: settings?.groupLimits(1) ?? null,
    bootsLinux,
    isUnjailed,
    signal
  })
  signal.throwIfAborted()
  const doors = await checkDoors(missing.get('tap'), (settings?.limits.jetways.length ?? 0) > 0)
  const optional = [
    ...(missing.has('netns')
      ? []
      : [
          await checkKernel(),
          await checkKernelSettings(),
          await checkNeighbourTables(),
          checkUsers(),
          await checkFlowCache()
        ]),
    ...(await checkOptionalFeatures())
  ]
  return withPrerequisites([
    ...checks,
    checkClock(),
    ...checkPrograms(isUnjailed),
    ...checkGuestSystem(),
    ...download,
    ...trial.map((check) => withNetnsOwners(check, permitted.netns)),
    ...doors,
    ...optional
  ])
}

/** Adds to the passed check of the driver `netns` whose machines can use it. */
function withNetnsOwners(check: Check, permission: NetnsPermission): Check {
  if (permission !== 'own' || check.name !== 'netns driver' || !check.ok || check.limited === true)
    return check
  return passed(check.name, `${check.detail}; other owners need the setting \`netns\``)
}

/** Replaces each passed check whose prerequisite has not passed. */
function withPrerequisites(checks: readonly Check[]): Check[] {
  const lacking = new Set(checks.flatMap((check) => (check.ok && check.limited !== true ? [] : check.name)))
  return checks.map((check) => {
    const cause = prerequisites[check.name]?.find((name) => lacking.has(name))
    if (cause === undefined || lacking.has(check.name)) return check
    return limited(check.name, `not available: see the check "${cause}"`)
  })
}

/** Returns a check only if the download fails. */
async function provideQemuKernel(signal: AbortSignal): Promise<Check[]> {
  try {
    if (!hasQemuKernel() && canFetchQemuKernel()) await fetchQemuKernel(signal)
    return []
  } catch (error: unknown) {
    return [failedBy('qemu kernel download', error)]
  }
}
