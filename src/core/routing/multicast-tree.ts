/**
 * Computes the tree of vLANs and routers along which IPv6 multicast is forwarded, so that each packet reaches a vLAN
 * once. The tree depends on the topology alone: all hosts compute the same one without a protocol. Pure.
 */
import { driverTraits } from '../spec/drivers.ts'
import { addressOf } from '../layout/addresses.ts'
import type { Spec, SpecEntity, SpecNic } from '../spec/spec.ts'

/** A router's vNICs on the tree; the first leads to the root. */
export type Branches = readonly SpecNic[]

/**
 * Returns whether a router can forward IPv6 multicast. The kernel of User-Mode Linux has no support for it, and with a
 * forwarding program (`click:`) the kernel forwards nothing.
 */
export function canForwardMulticast6(entity: SpecEntity): boolean {
  return (
    isMulticast6Router(entity) &&
    driverTraits[entity.driver].forwardsIpv6Multicast &&
    entity.click === undefined
  )
}

/** Returns the names of routers that should forward IPv6 multicast, but whose kernel cannot. */
export function withoutMulticast6({ entities }: Spec): string[] {
  return entities.flatMap((entity) =>
    isMulticast6Router(entity) && !driverTraits[entity.driver].forwardsIpv6Multicast ? [entity.name] : []
  )
}

function isMulticast6Router(entity: SpecEntity): boolean {
  return entity.kind === 'router' && entity.multicast !== undefined && ipv6Nics(entity).length > 1
}

/**
 * Returns the branches of each running router, by its name. The tree has the shortest paths from the rendezvous point,
 * the root of the shared tree in RFC 7761, to all vLANs. vLANs that it does not reach get trees of other routers. Among
 * equal paths, the order of the topology decides.
 */
export function multicastTree(spec: Spec): ReadonlyMap<string, Branches> {
  return trees.getOrInsertComputed(spec, () => treeOf(spec))
}

/** Trees of specs, which are immutable: each router needs the same one. */
const trees = new WeakMap<Spec, ReadonlyMap<string, Branches>>()

function treeOf(spec: Spec): ReadonlyMap<string, Branches> {
  const routers = spec.entities.filter((entity) => entity.stopped !== true && canForwardMulticast6(entity))
  const routersByLan = new Map<string, { readonly router: SpecEntity; readonly nic: SpecNic }[]>()
  for (const router of routers)
    for (const nic of ipv6Nics(router)) {
      routersByLan.getOrInsert(nic.lan, []).push({ router, nic })
    }
  const tree = new Map<string, SpecNic[]>()
  const reached = new Set<string>()
  const isRoot = ({ name }: SpecEntity): boolean => name === spec.rendezvous
  for (const root of [...routers.filter(isRoot), ...routers]) {
    if (tree.has(root.name)) continue
    const branches: SpecNic[] = []
    tree.set(root.name, branches)
    const queue = [{ router: root, branches }]
    for (const { router, branches: own } of queue)
      for (const nic of ipv6Nics(router)) {
        if (reached.has(nic.lan)) continue
        reached.add(nic.lan)
        own.push(nic)
        for (const next of routersByLan.get(nic.lan) ?? []) {
          if (tree.has(next.router.name)) continue
          const nextBranches = [next.nic]
          tree.set(next.router.name, nextBranches)
          queue.push({ router: next.router, branches: nextBranches })
        }
      }
  }
  return tree
}

/** Returns the vLANs with several forwarding routers: all multicast packets pass them. */
export function transitLans(tree: ReadonlyMap<string, Branches>): ReadonlySet<string> {
  const once = new Set<string>()
  const twice = new Set<string>()
  for (const branches of tree.values())
    if (branches.length > 1) for (const { lan } of branches) (once.has(lan) ? twice : once).add(lan)
  return twice
}

/** Returns the vNICs with IPv6, one per vLAN. */
function ipv6Nics({ nics }: SpecEntity): SpecNic[] {
  const withIpv6 = nics.filter((nic) => addressOf(nic, true) !== undefined)
  return withIpv6.filter((nic, at) => withIpv6.findIndex(({ lan }) => lan === nic.lan) === at)
}
