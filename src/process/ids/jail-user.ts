/** Chooses a user id for each jail that root starts, from a range that no distribution assigns. */
import { randomInt } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'
import { blockOf, blockOwners, type IdRange, isMapped } from './subordinate-ids.ts'

/** For containers that map few ids: Debian keeps these free for local use (policy 9.2.2). */
const smallRange = { first: 61_184, last: 64_999 } as const
const attempts = 100

/**
 * Returns an id that no process here has and `taken` does not contain, and whose block is as free. Throws ViolinError
 * `refused` if there is none.
 */
export function allocateUser(taken: ReadonlySet<number>): number {
  const { first, last } = usedRange()
  const used = new Set([...usersInUse(), ...taken].map((id) => blockOf(id) ?? id))
  for (let attempt = 0; attempt < attempts; attempt++) {
    const id = randomInt(first, last + 1)
    if (!used.has(blockOf(id) ?? id)) return id
  }
  throw new ViolinError('refused', 'no free user id for a jail', 'give this container more user ids')
}

/** Returns whether an id is one that {@link allocateUser} can return. */
export function isSliceUser(id: number): boolean {
  const { first, last } = usedRange()
  return id >= first && id <= last
}

function usedRange(): IdRange {
  return isMapped(blockOwners, 'uid_map') ? blockOwners : smallRange
}

/** Returns the user ids of all running processes. */
function usersInUse(): Set<number> {
  const users = new Set<number>()
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue
    const uid = statSync(`/proc/${name}`, { throwIfNoEntry: false })?.uid
    if (uid !== undefined) users.add(uid)
  }
  return users
}
