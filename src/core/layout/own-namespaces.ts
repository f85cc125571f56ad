/** Decides whose `netns` machines a host runs. They share its kernel, and without root nothing limits their memory. */
import type { HostId } from '../base/ids.ts'

/** True: those of every owner that the host admits. `own`: only those of its own VIOLINs. */
export type NetnsPermission = boolean | 'own'

/** Returns the permission of a host whose settings do not state `netns`. */
export function defaultNetns(daemon: {
  readonly isRoot: boolean
  readonly hasSubordinateIds: boolean
}): NetnsPermission {
  if (daemon.isRoot) return true
  return daemon.hasSubordinateIds ? 'own' : false
}

/** The owners of a VIOLIN, as the host `self` sees them. */
interface Ownership {
  readonly ownerHost: HostId
  readonly others?: readonly unknown[]
  readonly self?: HostId
}

/** Returns whether this host is the only owner of a VIOLIN. Any further owner could choose what its machines run. */
export function isSoleOwner({ ownerHost, others = [], self }: Ownership): boolean {
  return ownerHost === self && others.length === 0
}

/** Returns why a host refuses the `netns` machines of a VIOLIN; null: it runs them. */
export function netnsRefusal(owners: Ownership, permission: NetnsPermission): string | null {
  if (permission === false) return 'the operator of this host allows no `netns` machines'
  return permission === true || isSoleOwner(owners)
    ? null
    : 'the operator of this host allows no `netns` machines of other owners (setting `netns`)'
}
