/**
 * The gate between releases. Hosts of {@link oldestPeer} share membership, gossip, tunnels and private networks with this
 * release, and their machines keep running. A request that needs this release names the host to upgrade, or the VIOLIN to renew.
 *
 * A still older host stays a member and keeps what it runs, but this release places nothing there, and moves nothing to it or
 * from it. Its trunks are not cut: without them, an upgrade would make other hosts take over its machines.
 */
import type { Diagnosis } from '../base/diagnosis.ts'
import { oldestPeer } from './capabilities.ts'

/** Compares versions such as `0.10.2` by their numbers. */
export function compareVersions(a: string, b: string): number {
  const numbersOf = (version: string): number[] => version.split('.').map((part) => parseInt(part, 10) || 0)
  const first = numbersOf(a)
  const second = numbersOf(b)
  const differences = [0, 1, 2].map((index) => (first[index] ?? 0) - (second[index] ?? 0))
  return differences.find((difference) => difference !== 0) ?? 0
}

export function isOlderRelease(version: string): boolean {
  return compareVersions(version, oldestPeer) < 0
}

/** Describes a host of the previous release. `lacks` completes "which", such as "stores no logs". */
export function upgradeNeeded(host: string, lacks: string): Diagnosis {
  return {
    detail: `${host} runs release ${oldestPeer}, which ${lacks}`,
    remedy: `upgrade ${host} (docs/guides/upgrade.md)`
  }
}

/** Describes a VIOLIN whose slice on an upgraded host is from the previous release. `lacks`: as for {@link upgradeNeeded}. */
export function renewalNeeded(violin: string, host: string, lacks: string): Diagnosis {
  return {
    detail: `${violin} still runs with release ${oldestPeer} on ${host}, which ${lacks}`,
    remedy: 'run `violin up --update` with its file; its machines restart with their files'
  }
}

/** The end of a sentence that begins with the name of an older host. */
export const runsOlderRelease: string = `runs code of a release before ${oldestPeer}`

/** Returns the newest release whose daemon adopts the slices of `version`. Release 0.4.0 adopts those of all before it. */
export function adoptingRelease(version: string): string {
  const minor = parseInt(version.split('.')[1] ?? '', 10) || 0
  return `0.${Math.max(4, minor + 1)}.0`
}

/** Returns what to do on an older host whose daemon has `version`. VIOLINs keep the code that started them. */
export function olderHostRemedy(name: string, version: string): string {
  const next = adoptingRelease(version)
  const further = isOlderRelease(next) ? `, and repeat that with each release up to ${oldestPeer}` : ''
  return `save the files of its machines, then upgrade ${name} to ${next} and reboot it${further} (docs/guides/upgrade.md)`
}
