/** Checks the membership of this host, the admins of its mesh, its clock and its network key. */
import { endDay } from '../../admission/never.ts'
import { soleAdminWarning } from '../../admission/sole-host.ts'
import { maxClockErrorMs } from '../../records/clock.ts'
import { revokedHostProblem } from '../revoked-host.ts'
import { type Check, found, passed } from './check.ts'
import type { Facts, HostFacts } from './facts.ts'

export function membershipChecks({ hosts, keyMismatch }: Facts): Check[] {
  const own = hosts.find(({ self }) => self)
  if (own === undefined) return []
  const checks = [membershipCheck(own), ...adminChecks(hosts)]
  // A connected member proves that the network key is right.
  if (hosts.some(({ self, state }) => !self && state === 'alive'))
    return [...checks, clockCheck(own.clockAheadMs)]
  return keyMismatch === null
    ? checks
    : [...checks, found('network-key-mismatch', 'network key', keyMismatch)]
}

function membershipCheck({ state, membershipEndsAt }: HostFacts): Check {
  const name = 'membership'
  if (state === 'revoked') return found('host-revoked', name, revokedHostProblem)
  if (state === 'displaced')
    return found('host-displaced', name, {
      detail: 'another host holds the invite slot of this host',
      remedy: revokedHostProblem.remedy
    })
  return passed(name, `until ${endDay(membershipEndsAt ?? '') ?? 'it is revoked'}`)
}

function adminChecks(hosts: readonly HostFacts[]): Check[] {
  const members = hosts.filter(({ state }) => state !== 'left')
  if (members.length < 2) return []
  const admins = members.filter(({ role }) => role === 'admin')
  const warning = soleAdminWarning(admins, members.length)
  if (warning !== null) return [found('too-few-admins', 'admins', warning)]
  const names = admins.map(({ name, hasBackup }) => (hasBackup ? `${name} (with a recovery file)` : name))
  return [passed('admins', names.join(', '))]
}

/** Compares the clock with those of the neighbours. */
function clockCheck(aheadMs: number): Check {
  const name = 'clock in the mesh'
  const differenceSeconds = (Math.abs(aheadMs) / 1000).toFixed(1)
  const detail = `${differenceSeconds} s ${aheadMs < 0 ? 'behind' : 'ahead of'} the neighbours’ median`
  if (Math.abs(aheadMs) <= maxClockErrorMs) return passed(name, detail)
  return found('clock-wrong', name, { detail, remedy: 'set the clock: timedatectl set-ntp true' })
}
