/** Names the owner of a private network in messages, and says what to do while it is away. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { entryOf } from '#core/layout/networks.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Peers } from '../peers/peers.ts'

/** Returns the name of a host. After its record has expired, the private network still has one. */
export function memberName(
  peers: Pick<Peers, 'nameOf'>,
  violin: ViolinView | undefined,
  host: HostId
): string {
  const name = peers.nameOf(host)
  return name === host ? (entryOf(violin?.spec ?? null, host)?.name ?? name) : name
}

/** Returns the error for a change that needs an owner. `reason` says why it does. */
export function ownerAway(reason: string, owners: readonly string[]): ViolinError {
  return new ViolinError(
    'nobody-reachable',
    `${reason}, and ${owners.join(' and ')} cannot be reached`,
    'start that host, or restore its keys on another one (docs/guides/keys.md)'
  )
}
