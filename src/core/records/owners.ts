/**
 * Determines which hosts have an owner key. Each host names its owner keys in its own record, with a signature by each
 * key. So a host cannot learn about another owner's VIOLINs by naming that owner's key. All of these hosts can change
 * and delete what the key signed.
 */
import type { HostId, PublicKey } from '../base/ids.ts'
import { announcedOwners } from './format/bodies.ts'
import type { Tree } from './tree.ts'

/**
 * Returns the hosts in a tree of host records that have an owner key, in order of their keys; hosts that left do not
 * count.
 */
export function hostsOfOwner(hosts: Tree | null, owner: PublicKey): readonly HostId[] {
  if (hosts === null) return none
  if (hosts.children === null) return ownersIn(hosts).get(owner) ?? none
  const cached = branches.getOrInsertComputed(hosts, () => new Map<PublicKey, readonly HostId[]>())
  const cachedHosts = cached.get(owner)
  if (cachedHosts !== undefined) return cachedHosts
  const owningHosts = hosts.children.flatMap((child) => hostsOfOwner(child, owner))
  if (cached.size >= maxAsked) cached.clear()
  cached.set(owner, owningHosts.length === 0 ? none : owningHosts)
  return owningHosts
}

const none: readonly HostId[] = []
/**
 * Cached owners of a branch: enough for the VIOLINs that a host holds, but not for all VIOLINs whose records it
 * receives.
 */
const maxAsked = 256
/** Cached results of branches and leaves. Both are immutable and shared by all sets with the same content. */
const branches = new WeakMap<Tree, Map<PublicKey, readonly HostId[]>>()
const leaves = new WeakMap<Tree, ReadonlyMap<PublicKey, readonly HostId[]>>()

function ownersIn(leaf: Tree): ReadonlyMap<PublicKey, readonly HostId[]> {
  const cached = leaves.get(leaf)
  if (cached !== undefined) return cached
  const created = new Map<PublicKey, readonly HostId[]>()
  for (const record of leaf.records) {
    if (record.kind !== 'host' || record.body.left) continue
    for (const key of new Set(announcedOwners(record.body).map((owner) => owner.key)))
      created.set(key, [...(created.get(key) ?? []), record.body.host])
  }
  leaves.set(leaf, created)
  return created
}
