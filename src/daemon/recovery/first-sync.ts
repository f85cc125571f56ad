/** Fetches the last record of a restored host. One that it signed first could have the same version, and hide that one. */
import { setTimeout } from 'node:timers/promises'
import type { HostParts } from '../peers/host-parts.ts'
import type { Peers } from '../peers/peers.ts'
import { marksIn } from './stored-state.ts'

/** The daemon starts without the record after this time. */
const timeoutMs = 3_000
const askedMembers = 8

interface Parts extends HostParts<'host' | 'store' | 'records'> {
  readonly peers: Pick<Peers, 'connect'>
}

/** Synchronises a host that was just restored with the first member that answers. Never rejects. */
export async function syncAfterRestore({ host, store, records, peers }: Parts): Promise<void> {
  if (!marksIn(store).has('restored')) return
  const others = [...records.view.members.keys()].filter((member) => member !== host.identity.id)
  const synced = others.slice(0, askedMembers).map(async (member) => {
    await peers.connect(member)
    await records.sync.run(member, [], AbortSignal.timeout(timeoutMs))
  })
  await Promise.race([Promise.any(synced).catch(() => undefined), setTimeout(timeoutMs)])
}
