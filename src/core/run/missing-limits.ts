/** Explains which limits the kernel of a host does not enforce, and why. Pure. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { type Controller, controllers, type GroupSupport, usableControllers } from './control-groups.ts'

export interface KernelFacts {
  readonly commandLine: string
  /** The host has swap space, and the kernel does not count it for each group. */
  readonly hasUncountedSwap: boolean
}

const consequences: Readonly<Record<Controller, string>> = {
  cpu: 'processor time is not shared equally, and `cpus` is rounded up',
  memory: 'memory is not limited',
  pids: 'the number of processes is not limited'
}
const buildOptions: Readonly<Record<Controller, string>> = {
  cpu: 'CONFIG_CGROUP_SCHED',
  memory: 'CONFIG_MEMCG',
  pids: 'CONFIG_CGROUP_PIDS'
}

/** Returns the limits that are missing; empty if the kernel enforces all. */
export function missingLimits(support: GroupSupport, kernel: KernelFacts): readonly Diagnosis[] {
  const nothing = 'processor time, memory and processes of VIOLINs are not limited'
  if (!support.isRoot) return [{ detail: `${nothing}: only root can create control groups`, remedy: '' }]
  const isVersion1 = support.version1.length > 0
  if (!isVersion1 && support.version2 === null)
    return [{ detail: `${nothing}: no control groups are mounted, or only read-only ones`, remedy: '' }]
  const usable = usableControllers(support)
  const missing = controllers
    .filter((one) => !usable.includes(one))
    .map((one) => missingController(one, support, kernel))
  if (!isVersion1 && !support.hasSystemd)
    missing.push({
      detail:
        'cgroups v2 without systemd: VIOLINs and machines have no limits of their own, only `cpus` and `memoryMiB` for all',
      remedy: ''
    })
  if (usable.includes('cpu') && !support.hasQuota)
    missing.push({
      detail: '`cpus` is rounded up: the kernel is built without CONFIG_CFS_BANDWIDTH',
      remedy: ''
    })
  // Version 1 keeps a group at its limit from swapping even then.
  if (!isVersion1 && usable.includes('memory') && kernel.hasUncountedSwap)
    missing.push({
      detail: 'programs can exceed their memory by swapping: the kernel has no swap accounting',
      remedy: 'boot with swapaccount=1, or run `swapoff -a`'
    })
  return missing
}

function missingController(
  controller: Controller,
  support: GroupSupport,
  { commandLine }: KernelFacts
): Diagnosis {
  const because = (cause: string, remedy: string): Diagnosis => ({
    detail: `${consequences[controller]}: ${cause}`,
    remedy
  })
  const option = commandLine
    .split(/\s+/)
    .find((word) => /^cgroup_disable=(.*)/.exec(word)?.[1]?.split(',').includes(controller) === true)
  if (option !== undefined) {
    // The firmware of a Raspberry Pi adds the option itself.
    const firmware =
      controller === 'memory'
        ? ' (Raspberry Pi OS: add cgroup_enable=memory to /boot/firmware/cmdline.txt)'
        : ''
    return because(`the kernel was booted with ${option}`, `boot without this option${firmware}`)
  }
  if (support.version1.length > 0)
    return because(
      `/sys/fs/cgroup/${controller} is not mounted, or read-only`,
      `mount the ${controller} controller there`
    )
  if (!support.hasSystemd)
    return because(
      `the ${controller} controller is not enabled`,
      `echo +${controller} > /sys/fs/cgroup/cgroup.subtree_control`
    )
  return because(
    `there is no ${controller} controller`,
    `boot a kernel with ${buildOptions[controller]}, or give this container the controller`
  )
}
