/** Finds a private network by its name: among the records of this host, or by asking the connected members. */
import { setTimeout } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { entryOf, mayJoin } from '#core/layout/networks.ts'
import type { Member, ViolinView } from '#core/records/view.ts'
import type { JoinNetworkRequest } from '#api/contract.ts'
import { memberName } from './absent-owner.ts'
import type { AttachmentsParts } from '../attach/attachments.ts'
import type { NetworkAdmission, OfferedNetwork } from './joins/network-admission.ts'
import type { NetworkMemberships } from './network-memberships.ts'

/**
 * Time limit for finding a network. It gives a daemon that has just started enough time to connect to other members.
 */
const findTimeoutMs = 15_000
const findAgainMs = 500

export interface FindNetworkParts extends Pick<
  AttachmentsParts,
  'host' | 'records' | 'violins' | 'peers' | 'mesh'
> {
  readonly admission: NetworkAdmission
  readonly memberships: NetworkMemberships
}

/**
 * Returns a network that this host has joined or its owner has, given by name or id. Without a name, returns the
 * network if there is only one. Any member can list this host in a network, so that alone does not count.
 */
export function joinedOrOwned(parts: FindNetworkParts, name: string | undefined): ViolinView | null {
  const { memberships, violins } = parts
  const named = knownNetworks(parts)
    .filter((violin) => memberships.get(violin.id) !== undefined || violins.isMine(violin))
    .filter((violin) => name === undefined || violin.name === name || violin.id === name)
  // A member that applies the file of its network creates a namesake, which it has not joined.
  const joined = named.filter(({ id }) => memberships.get(id)?.entity != null)
  const [only, other] = name !== undefined && joined.length > 0 ? joined : named
  return other === undefined ? (only ?? null) : null
}

/** Finds a network of a connected member, or one whose records are here. Throws `unknown-violin`, `ambiguous-name`. */
export async function findNetwork(
  parts: FindNetworkParts,
  { name: wanted, invitedTo }: JoinNetworkRequest
): Promise<OfferedNetwork> {
  const { admission, peers, mesh, records } = parts
  const [name, owner] = wanted?.split('@', 2) ?? []
  const isWanted = (one: OfferedNetwork): boolean => {
    if (invitedTo !== undefined) return one.id.startsWith(invitedTo)
    if (name === undefined) return one.open
    return (one.name === name || one.id === name) && (owner === undefined || one.ownerName === owner)
  }
  const end = performance.now() + findTimeoutMs
  for (;;) {
    const answered = new Set([mesh.self])
    const offered = await admission.offered(answered)
    const listing = [...records.view.violins.values()]
      .filter(
        ({ spec }) =>
          spec?.admit !== undefined && (mayJoin(spec, mesh.self) || entryOf(spec, mesh.self) !== undefined)
      )
      .filter(({ id }) => !offered.some((one) => one.id === id) && joinedOrOwned(parts, id) === null)
      .map((violin) => ({
        id: violin.id,
        name: violin.name,
        owner: violin.ownerHost,
        ownerName: memberName(peers, violin, violin.ownerHost),
        owners: [],
        holder: mesh.self,
        subnet: violin.spec?.lans[0]?.subnet ?? null,
        open: true
      }))
    const all = [...offered, ...listing]
    const isLate = performance.now() > end
    // A host that has just joined the mesh may not know the names of the other members yet.
    if (!isLate && all.some(({ holder }) => peers.nameOf(holder) === holder)) {
      await setTimeout(findAgainMs)
      continue
    }
    const named = all.filter(isWanted)
    if (named.length === 1) return named[0] as OfferedNetwork
    if (named.length > 1) throw severalNetworks(named)
    if (isLate || (all.length > 0 && mesh.members().length > 0)) {
      const isSilent = ({ host, body }: Member): boolean => !body.left && !answered.has(host)
      const isAnySilent = [...records.view.members.values()].some(isSilent)
      throw invitedTo === undefined ? noSuchNetwork(name, all, isAnySilent) : noInvitedNetwork(isAnySilent)
    }
    await setTimeout(findAgainMs)
  }
}

/** Returns the private networks that this host has joined, that its owner has, or whose record lists it. */
export function knownNetworks({
  records,
  memberships,
  violins,
  host
}: Pick<FindNetworkParts, 'records' | 'memberships' | 'violins' | 'host'>): ViolinView[] {
  return [...records.view.violins.values()].filter((violin) => {
    const { id, spec } = violin
    if (spec?.admit === undefined) return spec !== null && memberships.get(id) !== undefined
    return violins.isMine(violin) || entryOf(spec, host.identity.id) !== undefined
  })
}

/** Returns the error for a network that was not found. It is transient if only a silent member can have any network. */
function noSuchNetwork(
  name: string | undefined,
  all: readonly OfferedNetwork[],
  isAnySilent: boolean
): ViolinError {
  const names = nearestNames(name ?? '', all)
  return new ViolinError(
    'unknown-violin',
    `no connected member has ${name === undefined ? 'a private network' : `the private network ${name}`}`,
    all.length === 0
      ? 'start a host of its owner or of a member, or create one: violin network create NAME'
      : `choose one of ${names}, or start a host of its owner`,
    isAnySilent && all.length === 0 ? { cause: silentMember() } : {}
  )
}

/** Returns the error for the network of an invite. It is transient if a silent member can have that network. */
function noInvitedNetwork(isAnySilent: boolean): ViolinError {
  return new ViolinError(
    'unknown-violin',
    'no connected member has the private network of the invite',
    'start a host of its owner; if the network was deleted, choose one of `violin network list`',
    isAnySilent ? { cause: silentMember() } : {}
  )
}

function silentMember(): ViolinError {
  return new ViolinError('nobody-reachable', 'a member did not answer', 'start it')
}

/** Returns the error for several matching networks. Lists them with their owners if their names are not unique. */
function severalNetworks(networks: readonly OfferedNetwork[]): ViolinError {
  const isUnique = new Set(networks.map(({ name }) => name)).size === networks.length
  const choices = networks.map(({ name, ownerName }) => (isUnique ? name : `${name}@${ownerName}`))
  return new ViolinError(
    'ambiguous-name',
    `the members of this mesh have ${networks.length} such private networks`,
    `name one, as in \`violin network join ${choices[0]}\`: ${choices.join(', ')}`
  )
}
