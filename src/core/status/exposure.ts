/** What users must know about the machines of other members, and machines without a jail. */
import { someOf } from '../base/suggest.ts'

export const lendingNotice = 'every member of the mesh can run programs in machines on this host'

/** Returns the warning about this host, whose machines run as `user`. */
export function describeOwnExposure(user: string): string {
  return `machines on this host run without a jail, and can reach the files and the network of ${user}`
}

/** Returns the warning about other hosts. */
export function describeExposure(hosts: readonly string[]): string {
  return `machines on ${someOf(hosts)} run without a jail, and can reach the files and the network of their user there`
}
