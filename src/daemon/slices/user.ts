/** Chooses a user id for each slice of a root daemon, from a range that no distribution assigns. */
import { randomInt } from 'node:crypto'
import { readFileSync, readdirSync, statSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'

/** Above the ids of users and containers (subuid(5)), below the special ones. */
const range = { first: 0x7000_0000, last: 0x7fff_0000 } as const
/** For containers that map few ids: Debian keeps these free for local use (policy 9.2.2). */
const smallRange = { first: 61_184, last: 64_999 } as const
const attempts = 100

/**
 * Returns an id that no process here has and `taken` does not contain. Throws ViolinError `refused` if there is none.
 */
export function allocateUser(taken: ReadonlySet<number>): number {
  const { first, last } = usedRange()
  const used = usersInUse()
  for (let attempt = 0; attempt < attempts; attempt++) {
    const id = randomInt(first, last + 1)
    if (!used.has(id) && !taken.has(id)) return id
  }
  throw new ViolinError('refused', 'no free user id for a slice', 'give this container more user ids')
}

/** Returns whether an id is one that {@link allocateUser} can return. */
export function isSliceUser(id: number): boolean {
  const { first, last } = usedRange()
  return id >= first && id <= last
}

function usedRange(): { readonly first: number; readonly last: number } {
  return isMapped(range) ? range : smallRange
}

/** Returns whether this user namespace maps a whole range. */
function isMapped(ids: { readonly first: number; readonly last: number }): boolean {
  return readFileSync('/proc/self/uid_map', 'utf8')
    .trim()
    .split('\n')
    .some((line) => {
      const [from, , count] = line.trim().split(/\s+/).map(Number)
      return from !== undefined && count !== undefined && from <= ids.first && from + count > ids.last
    })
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
