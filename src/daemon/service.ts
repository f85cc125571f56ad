/** Assembles the local API from the methods of the daemon's folders, and adds those that span several folders. */
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { Request } from '#api/methods.ts'
import type { About, CreatedInvite, Progress } from '#api/results.ts'
import type { DaemonParts } from './connect-parts.ts'
import { folderState } from './doctor/folder.ts'
import type { HostParts } from './peers/host-parts.ts'
import { localMembership, softwareVersion } from './peers/host.ts'
import { withRedirectErrors } from './redirect-errors.ts'
import { withAcceptance } from './share/named-changes.ts'
import type { ViolinId } from '#core/base/ids.ts'

export function createService(parts: DaemonParts, problems: Service['problems']): Service {
  const { basics, membership, hostImages, status, editing, rights, moving } = parts.plane
  const { attaching, devices, hostNetworks } = parts.entrances
  const { teaching, probing, recovery, reachability } = parts

  async function* leaveMesh(stop: boolean, usesTrash: boolean): AsyncGenerator<Progress, void, void> {
    if (stop) yield* hostNetworks.networks.leaveAll()
    yield* moving.departure.leave(stop, usesTrash)
  }

  async function* restoreTrash(request: Request<'restoreTrash'>): AsyncGenerator<Progress, void, void> {
    const { trash } = parts.plane.runtime
    const item = trash.all().find(({ id, kind }) => id === request.id && kind === 'class')
    if (item === undefined) return yield* editing.trash.restore(request)
    const target = request.violin ?? item.name
    await trash.restoreWith(item, ({ folder, name }) => teaching.classes.restore(join(folder, name), target))
    yield { kind: 'done', text: `restored the results; see \`violin class grade ${target} --use best\`` }
  }

  async function invite({ network: wanted, ...request }: Request<'invite'>): Promise<CreatedInvite> {
    if (wanted === undefined) return membership.invites.create(request)
    const { network, otherOpenNetworks } = await hostNetworks.inviteScope(wanted)
    return { ...(await membership.invites.create(request, network)), otherOpenNetworks }
  }

  async function* offer(request: Request<'offer'>): AsyncGenerator<Progress, void, void> {
    const refusal = request.withdraw === true ? await hostNetworks.receivedRequests.refuse(request) : null
    if (refusal === null) yield* attaching.api.offer(request)
    else yield { kind: 'done', text: refusal }
  }

  const methods: Service = {
    ...membership.api,
    ...hostImages.api,
    ...status.api,
    ...editing.api,
    ...rights.api,
    ...moving.api,
    ...attaching.api,
    ...devices.api,
    ...hostNetworks.api,
    ...teaching.api,
    ...probing.api,
    ...recovery.api,
    invite,
    offer,
    problems,
    restoreTrash,
    list: async () =>
      (await status.violins.list()).map((row) =>
        editing.topologies.labs.folderOf(row.id as ViolinId) === undefined ? row : { ...row, isLab: true }
      ),
    about: () => Promise.resolve(about(basics)),
    folder: async () => ({ dir: basics.dir, ...(await folderState(basics.dir)) }),
    checkNetwork: () => reachability.findings(),
    leave: ({ stop, trash = true }) => membership.unlessCloned(leaveMesh(stop, trash)),
    async reloadSettings() {
      await rights.reloadSettings()
      await hostNetworks.exits.upkeep.update()
      return {}
    }
  }
  return withRedirectErrors(withAcceptance(methods, rights.sharing), {
    findViolin: (name) => status.pointers.find(name),
    listAdmitted: () => membership.admittedHosts.list()
  })
}

function about({
  host,
  mesh,
  records,
  settings
}: HostParts<'host' | 'mesh' | 'records' | 'settings'>): About {
  const { identity } = host
  return {
    id: identity.id,
    name: identity.name,
    mesh: identity.mesh,
    version: softwareVersion,
    pid: process.pid,
    listen: mesh.addresses(),
    ...(localMembership(host, records) === 'revoked' && { isRevoked: true }),
    ...(settings.lendsByDefault && { lendsByDefault: true })
  }
}
