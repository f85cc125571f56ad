/** Renames this host, in the mesh and in its private networks. */
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { isName, maxNameLength } from '#core/base/name.ts'
import { entryOf, offeredRoutes } from '#core/layout/networks.ts'
import { addressesOf, isEntryFree } from '#core/networks/stated-entries.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Progress } from '#api/results.ts'
import { type HostState, publishHostRecord } from '../peers/host.ts'
import { memberName } from './absent-owner.ts'
import type { Attachments, AttachmentsParts } from '../attach/attachments.ts'
import { knownNetworks } from './find-network.ts'
import type { JoinedNetworks } from './joined-networks.ts'
import type { NetworkMemberships } from './network-memberships.ts'
import type { OwnEntries } from './own-entries.ts'

export interface RenameParts extends Pick<
  AttachmentsParts,
  'host' | 'records' | 'mesh' | 'peers' | 'violins' | 'eventLog'
> {
  readonly departure: Pick<HostState, 'draining' | 'left'>
  readonly attachments: Attachments
  readonly memberships: NetworkMemberships
  readonly joined: JoinedNetworks
  readonly entries: OwnEntries
}

/** Changes nothing unless the name is free everywhere. Throws ViolinError. */
export async function* renameHost(parts: RenameParts, name: string): AsyncGenerator<Progress, void, void> {
  const { host, records, mesh, departure, entries, eventLog } = parts
  const former = host.identity.name
  assertFreeInMesh(parts, name)
  const networks = knownNetworks(parts).flatMap((violin) => {
    const entity = entryOf(violin.spec, mesh.self)
    return entity === undefined || entity.name === name ? [] : [{ violin, entity }]
  })
  for (const { violin, entity } of networks) assertCanRename(parts, violin, entity, name)
  await host.rename(name)
  await publishHostRecord(host, records, {
    addresses: mesh.addresses(),
    draining: departure.draining,
    left: departure.left
  })
  if (former !== name) eventLog.add('renamed', null, `this host was renamed from ${former} to ${name}`)
  for (const { violin, entity } of networks) {
    await entries.state(violin.id, name, offeredRoutes(entity))
    yield await reattach(parts, violin.id, violin.name)
  }
  yield { kind: 'done', text: `this host is named ${name}` }
}

function assertFreeInMesh({ records, mesh }: RenameParts, name: string): void {
  if (!isName(name))
    throw new ViolinError(
      'usage',
      `${JSON.stringify(name)} is not a valid host name`,
      `use letters a-z, digits and hyphens, at most ${maxNameLength}`
    )
  const hosts = records.membership.hostRecords()
  if (hosts.some(({ body }) => body.host !== mesh.self && body.name === name && !body.left))
    throw new ViolinError(
      'name-taken',
      `another host is named ${name}`,
      `choose another name, or remove that host for good: violin revoke ${name}`
    )
}

function assertCanRename(parts: RenameParts, violin: ViolinView, entity: SpecEntity, name: string): void {
  const { mesh, peers } = parts
  const { network, ownerHosts } = violin
  const owners = ownerHosts.map((owner) => memberName(peers, violin, owner)).join(' or ')
  // An upgraded owner adds to a stored record who may join.
  if (network === null)
    throw new ViolinError(
      'refused',
      `the older release on ${owners} would keep the name ${entity.name} in the private network ${violin.name}`,
      'upgrade violin there, or leave the private network first'
    )
  if (!isEntryFree(network, mesh.self, { name, addresses: addressesOf(entity), routes: [] }))
    throw new ViolinError(
      'name-taken',
      `${name} is in use in the private network ${violin.name}`,
      `choose another name; a name that a member has given up is free once ${owners} is reachable`
    )
}

/** Waits until the interface is open under the new name, unless this host was detached for another reason. */
async function reattach(parts: RenameParts, id: ViolinId, network: string): Promise<Progress> {
  const { attachments, joined, memberships } = parts
  await joined.updateNow()
  const entity = memberships.get(id)?.entity ?? null
  if (entity === null)
    return { kind: 'warning', text: `this host is not attached; run \`violin network join ${network}\`` }
  try {
    await attachments.waitAttached(id, entity, new AbortController().signal)
    await joined.updateNow()
    return { kind: 'step', text: `this host is ${entity} in the private network ${network}` }
  } catch (error: unknown) {
    if (!(error instanceof ViolinError)) throw error
    return { kind: 'warning', text: `${network}: ${error.message}` }
  }
}
