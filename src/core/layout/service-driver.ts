/** Chooses the driver and the root of a Compose service whose file names none. */
import { type DriverName, isMachine, type MachineDriver } from '../spec/drivers.ts'

/** A host that can get the service. */
export interface ServiceHost {
  readonly hasUsers: boolean
  readonly hasOnlyOwnNetns?: true
  readonly withoutJail?: true
  readonly cannotKeep?: readonly string[]
}

/**
 * An existing machine keeps its driver, because its kept files need that. A new one is a namespace if all of its hosts
 * have users for it. `isShared`: the project has another owner.
 */
export function serviceDriver(
  former: { readonly driver: DriverName } | undefined,
  hosts: readonly ServiceHost[],
  isShared: boolean
): MachineDriver {
  if (former !== undefined && isMachine(former)) return former.driver as MachineDriver
  const fits = ({ hasUsers, hasOnlyOwnNetns }: ServiceHost): boolean =>
    hasUsers && !(isShared && hasOnlyOwnNetns === true)
  return hosts.length > 0 && hosts.every(fits) ? 'netns' : 'uml'
}

/** Returns whether the root of a service can be on the disk. Otherwise it is in memory, so that the service still runs. */
export function canKeepRoot(driver: string, hosts: readonly ServiceHost[]): boolean {
  return hosts.every(
    ({ withoutJail, cannotKeep = [] }) => withoutJail !== true && !cannotKeep.includes(driver)
  )
}
