/**
 * Configures the network and /sys of a new jail by system calls. A script there would start ten programs, which take longer
 * than the jail itself.
 */
import { closeSync, openSync } from 'node:fs'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { attachMount, openNetlinkSocket, writeNetworkSetting } from '#syscalls/jails/enter.ts'
import { addAddress, addRoute, setLinkUp } from '#syscalls/jails/rtnetlink.ts'
import { type NetworkStep, networkSteps } from '../guest-setup.ts'
import type { Jail } from './inside.ts'

/** Applies the steps of an entity, and attaches the detached mount `sysfs`. Throws ViolinError `boot-failed`. */
export function configureNetwork(jail: Jail, entity: SpecEntity, sysfs: number | undefined): void {
  try {
    if (sysfs !== undefined) attachMount(jail.pid, sysfs, '/sys')
  } catch {
    // A machine with `keep:` may have removed the mount point.
  }
  // `jail.network` is closed when the jail ends, and its number may then be that of another jail.
  const network = openSync(`/proc/${jail.pid}/ns/net`, 'r')
  let socket: number | null = null
  try {
    socket = openNetlinkSocket(network)
    for (const step of networkSteps(entity)) apply(network, socket, step)
  } catch (error: unknown) {
    throw new ViolinError(
      'boot-failed',
      `its network cannot be configured: ${errorData(error).message}`,
      'correct the topology file and run `violin up FILE` again',
      { cause: error }
    )
  } finally {
    if (socket !== null) closeSync(socket)
    closeSync(network)
  }
}

function apply(network: number, socket: number, step: NetworkStep): void {
  switch (step.kind) {
    case 'up':
      return setLinkUp(socket, step.device)
    case 'address':
      return addAddress(socket, step.device, step.address)
    case 'route':
      return addRoute(socket, step.to, step.via)
    case 'setting':
      return writeNetworkSetting(network, step.path, step.value)
  }
}
