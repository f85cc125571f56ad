/**
 * Finds the addresses of known members in records, in the store and in the identity folder. The identity folder is
 * included because a host may be restored from a copy of this folder alone. A host that answers at a remembered address
 * must prove its identity.
 */
import * as z from 'zod'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { isHostId } from '#core/admission/host-id.ts'
import type { HostId } from '#core/base/ids.ts'
import { peerOfAddress } from '#mesh/addresses.ts'
import { asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'
import type { Host } from './host.ts'
import type { Records } from '../records/records.ts'

/** Maximum number of members whose addresses are stored with the identity. */
const maxBootstrapPeers = 8
const maxAddressesPerPeer = 3
const maxStoredAddresses = 8

const addressList: z.ZodType<string[]> = z.array(z.string().max(256)).max(16)
const codec = asJson(addressList.catch([]))
const peersIn = (store: Store): Table<HostId, string[]> => new Table(store, 'peers', codec)

export interface KnownPeer {
  readonly id: HostId
  /** Each with `/p2p/ID`. */
  readonly addresses: readonly string[]
}

/** Returns known peers, except those known to be revoked or to have left. A peer's last good address comes first. */
export function knownPeers(
  { identity, addresses: kept }: Pick<Host, 'identity' | 'addresses'>,
  records: Records,
  store: Store
): readonly KnownPeer[] {
  const addressesByPeer = new Map<HostId, Set<string>>()
  const { members } = records.view
  const add = (id: HostId, addresses: readonly string[]): void => {
    if (records.membership.hasLeft(id)) return
    const all = addressesByPeer.getOrInsert(id, new Set())
    for (const address of addresses) all.add(address.includes('/p2p/') ? address : `${address}/p2p/${id}`)
  }
  const stored = peersIn(store).all()
  for (const [id, addresses] of stored) add(id, addresses.slice(0, 1))
  for (const { host, body } of members.values()) add(host, body.addresses)
  for (const [id, addresses] of stored) add(id, addresses)
  for (const { id, addresses } of groupByPeer(kept)) add(id, addresses)
  addressesByPeer.delete(identity.id)
  for (const revoked of records.membership.revokedAmong(addressesByPeer.keys()))
    addressesByPeer.delete(revoked)
  return [...addressesByPeer].map(([id, addresses]) => ({ id, addresses: [...addresses] }))
}

/** Returns the addresses at which to dial a peer: the one that answered last, then `addresses`. */
export function withLastGood(store: Store, peer: HostId, addresses: readonly string[]): readonly string[] {
  return [...lastGoodAddress(store, peer), ...addresses].map((address) => withPeerId(peer, address))
}

/**
 * Stores the addresses of a peer that has just connected. `dialled` has the address at which it answered. It is empty
 * if the peer dialled this host; the former good address then stays.
 */
export async function storeAddresses(
  store: Store,
  peer: HostId,
  dialled: readonly string[],
  others: readonly string[]
): Promise<void> {
  const all = [...dialled, ...lastGoodAddress(store, peer), ...others].map((one) => withPeerId(peer, one))
  const parsed = addressList.safeParse([...new Set(all)].slice(0, maxStoredAddresses))
  if (parsed.success && parsed.data.length > 0) await peersIn(store).set(peer, parsed.data, { sync: false })
}

/** Forgets the addresses of hosts that have left. They would be dialled again when the last records are gone. */
export async function dropAddressesOfLeft(store: Store, records: Records): Promise<void> {
  const table = peersIn(store)
  const left = [...table.all()].filter(([id]) => records.membership.hasLeft(id))
  if (left.length > 0) await store.write(left.map(([id]) => table.change(id, undefined)))
}

function lastGoodAddress(store: Store, peer: HostId): readonly string[] {
  return peersIn(store).get(peer)?.slice(0, 1) ?? []
}

/**
 * Returns the addresses to store with the identity. Admins come first, in the order of their distance from the root,
 * because they renew memberships. Other members follow, because they forward requests. Stored addresses of hosts
 * without a record come last.
 */
export function bootstrapAddresses(host: Pick<Host, 'identity' | 'addresses'>, records: Records): string[] {
  const { members } = records.view
  const rank = (role: string, links: number): number => (role === 'admin' ? links : Infinity)
  const others = [...members.values()]
    .filter(({ host: id, body }) => id !== host.identity.id && !body.left && body.addresses.length > 0)
    .filter(({ record }) => !isEphemeral(record.chain))
    .map(({ host: id, body, role, record }) => ({
      id,
      addresses: body.addresses.map((address) => withPeerId(id, address)),
      rank: rank(role, record.chain?.path.length ?? 0)
    }))
    .toSorted((a, b) => a.rank - b.rank || (a.id < b.id ? -1 : 1))
  const revoked = records.membership.revokedAmong(groupByPeer(host.addresses).map(({ id }) => id))
  const formerPeers = groupByPeer(host.addresses).filter(({ id }) => !members.has(id) && !revoked.has(id))
  return [...others, ...formerPeers]
    .slice(0, maxBootstrapPeers)
    .flatMap(({ addresses }) => addresses.slice(0, maxAddressesPerPeer))
}

/** Appends the peer's id to an address, in place of any id that it already contains. */
export function withPeerId(peer: HostId, address: string): string {
  return `${address.replace(/\/p2p\/[^/]+$/, '')}/p2p/${peer}`
}

/** Returns the addresses that contain a peer id. */
export function addressesWithPeerId(addresses: readonly string[]): readonly string[] {
  return groupByPeer(addresses).flatMap((peer) => peer.addresses)
}

/** Groups addresses by the peer id that they contain; skips addresses without one. */
function groupByPeer(addresses: readonly string[]): readonly KnownPeer[] {
  const addressesByPeer = new Map<HostId, string[]>()
  for (const address of addresses) {
    const id = peerOfAddress(address) ?? ''
    if (isHostId(id)) addressesByPeer.getOrInsert(id, []).push(address)
  }
  return Array.from(addressesByPeer, ([id, peerAddresses]) => ({ id, addresses: peerAddresses }))
}
