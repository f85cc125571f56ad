/** Changes this host's entry in a private network: through an owner if one is connected, otherwise by stating it. */
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { assertAddressFor } from '#core/networks/admissions.ts'
import { entryOf, offeredRoutes } from '#core/layout/networks.ts'
import { needsApproval } from '#core/networks/stated-entries.ts'
import type { ViolinView } from '#core/records/view.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec } from '#core/spec/spec.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { memberName, ownerAway } from './absent-owner.ts'
import type { Attachments, AttachmentsParts } from '../attach/attachments.ts'
import type { Admitted } from './joins/admission-queue.ts'
import type { NetworkAdmission, OfferedNetwork, WantedEntry } from './joins/network-admission.ts'
import type { OwnEntries } from './own-entries.ts'

const fetchTimeoutMs = 10_000
/** Attempts to state an entry, because hosts that join at the same moment choose the same address. */
const maxStatements = 8

interface Parts extends AttachmentsParts {
  readonly attachments: Attachments
  readonly admission: NetworkAdmission
  readonly entries: OwnEntries
}

/** Gets the records of a network that a member offers; null: an owner offers it, and sends them after the admission. */
export async function fetchNetwork(
  { records, mesh }: Parts,
  { id, owner, holder }: OfferedNetwork
): Promise<ViolinView | null> {
  if (holder === owner || holder === mesh.self) return null
  await records.sync.run(holder, [id], answerTimeout(fetchTimeoutMs))
  return records.view.violins.get(id) ?? null
}

/** Returns this host's entry, as it is wanted. `owners`: the hosts to ask; none: it is its own. Throws ViolinError. */
export async function enterNetwork(
  parts: Parts,
  id: ViolinId,
  wanted: WantedEntry,
  owners: readonly HostId[]
): Promise<Admitted> {
  const { admission, records, mesh, peers, entries } = parts
  const violin = records.view.violins.get(id)
  const { routes, ip } = wanted
  const entry = entryOf(violin?.spec ?? null, mesh.self)
  if (ip !== undefined && entry !== undefined) assertAddressFor(violin?.spec as Spec, mesh.self, ip)
  if (violin !== undefined && entry !== undefined && isDeepEqual(offeredRoutes(entry), routes))
    return { entity: entry.name, version: violin.version }
  const reason = reasonForOwner(parts, id, routes)
  const isPending = entries.pending(id) !== null
  const isOwnerThere = (): boolean => owners.length === 0 || owners.some((host) => mesh.isMember(host))
  if (reason === null && (isPending || !isOwnerThere())) return stateEntry(parts, id, wanted)
  if (isPending) {
    await Promise.allSettled(owners.map((host) => peers.connect(host)))
    const names = owners.map((host) => memberName(peers, violin, host))
    if (!isOwnerThere()) throw ownerAway(reason ?? '', names)
    // The former entry would undo what the owner signs.
    await entries.state(id, entry?.name ?? parts.host.identity.name, routes)
  }
  if (owners.length === 0) return admission.admit(id, mesh.self, wanted)
  try {
    return await admission.request(id, owners, wanted, reason ?? '')
  } catch (error: unknown) {
    if (reason !== null || !['nobody-reachable', 'timeout'].includes(errorData(error).code)) throw error
    return stateEntry(parts, id, wanted)
  }
}

/** Returns why only an owner can give this host these routes in a network; null: it can state its entry itself. */
function reasonForOwner({ entries, mesh }: Parts, id: ViolinId, routes: readonly string[]): string | null {
  const violin = entries.network(id)
  const isAdmitted =
    violin?.spec?.admit === 'members' || entryOf(violin?.network.signed ?? null, mesh.self) !== undefined
  if (violin === null || !isAdmitted) return 'only the owner of the private network can sign this'
  if (needsApproval(violin.network.signed, mesh.self, routes))
    return 'only the owner of the private network can approve a route'
  return null
}

async function stateEntry(
  { entries, host, peers, records }: Parts,
  id: ViolinId,
  { routes, ip }: WantedEntry
): Promise<Admitted> {
  const { identity } = host
  const own = (): string | undefined => entryOf(entries.network(id)?.spec ?? null, identity.id)?.name
  for (let attempt = 0; attempt < maxStatements; attempt++) {
    await entries.state(id, own() ?? identity.name, routes, ip)
    const entity = own()
    if (entity !== undefined) return { entity, version: entries.network(id)?.version ?? 0 }
  }
  const violin = records.view.violins.get(id)
  const owners = violin?.ownerHosts.map((one) => memberName(peers, violin, one)) ?? ['its owner']
  throw ownerAway('other hosts took every address that this host chose', owners)
}

/** Removes this host from a network, and waits until its interface is gone. Returns a warning; null: none. */
export async function exitNetwork(parts: Parts, violin: ViolinView, entity: string): Promise<string | null> {
  const { attachments, entries, peers, violins, reconciler, doors } = parts
  const { id, network } = violin
  const isOwnerThere =
    violins.isMine(violin) || violins.actingOwners(violin).some((host) => peers.isConnected(host))
  if (entries.pending(id) === null && (isOwnerThere || network === null))
    try {
      await attachments.remove(id, entity)
      return null
    } catch (error: unknown) {
      // The daemon removes the stale entry at its next start.
      if (network === null) return `the others still list this host: ${errorData(error).message}`
    }
  reconciler.reconcile()
  const isReceived = await entries.leave(id)
  await doors.waitIdle(id)
  if (!isReceived) return 'no other member is connected; they list this host until one of them reaches it'
  return null
}
