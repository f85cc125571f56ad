/**
 * Decides how much the elections of a VIOLIN are slowed (election/slow-clock.ts). Each vLAN has its own heartbeats, so those
 * of hundreds would need whole processors.
 */
import { formerLimits } from '../spec/limits.ts'

/** vLANs of one host whose elections run at full speed. */
export const maxFastLans = 64
/** The limit for a VIOLIN with at most `formerLimits.lans` vLANs. All its hosts must compute the same slowdown. */
const maxSmallSlowdown = 8
const maxSlowdown = 64

/** Returns by how much the elections of a VIOLIN are slowed, given the hosts of each vLAN with a vSwitch. It is a power of two. */
export function slowdownOf<T>(members: readonly (readonly T[])[]): number {
  const lansByHost = new Map<T, number>()
  for (const host of members.flat()) lansByHost.set(host, (lansByHost.get(host) ?? 0) + 1)
  const most = Math.max(maxFastLans, ...lansByHost.values())
  const limit = members.length > formerLimits.lans ? maxSlowdown : maxSmallSlowdown
  return Math.min(limit, 2 ** Math.ceil(Math.log2(most / maxFastLans)))
}
