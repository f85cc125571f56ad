/** Determines which private networks the hosts of a new invite can join. */
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { memberName } from '../absent-owner.ts'
import { type FindNetworkParts, joinedOrOwned, knownNetworks } from '../find-network.ts'

export interface InviteScope {
  readonly network: ViolinId
  /** The other networks that admit every member, as NAME@OWNER. */
  readonly otherOpenNetworks: readonly string[]
}

/** A plain name means only a network that this host has joined or owns. Throws ViolinError `unknown-violin`. */
export async function inviteScope(parts: FindNetworkParts, wanted: string): Promise<InviteScope> {
  const { admission, peers, records } = parts
  const known = knownNetworks(parts).map((violin) => ({
    id: violin.id,
    label: `${violin.name}@${memberName(peers, violin, violin.ownerHost)}`,
    isOpen: violin.spec?.admit === 'members'
  }))
  const offered = (await admission.offered())
    .filter(({ id }) => !known.some((one) => one.id === id))
    .map(({ id, name, ownerName, open }) => ({
      id,
      label: `${name}@${ownerName}`,
      // A network that has approved this host is open only to this host.
      isOpen: open && records.view.violins.get(id)?.spec?.admit !== 'approved'
    }))
  const all = [...known, ...offered]
  const [named, namesake] = all.filter(({ id, label }) => id === wanted || label === wanted)
  const network = joinedOrOwned(parts, wanted)?.id ?? (namesake === undefined ? named?.id : undefined)
  if (network === undefined)
    throw new ViolinError(
      'unknown-violin',
      `${wanted} does not name one private network of this host`,
      'see `violin network list`, and write NAME@OWNER or the id'
    )
  const others = all.filter(({ id, isOpen }) => isOpen && id !== network)
  return { network, otherOpenNetworks: others.map(({ label }) => label).toSorted() }
}
