/** Asks many members at once for the things that they store. */
import type { HostId } from '#core/base/ids.ts'
import type { Peers } from '../peers/peers.ts'

/** Members that one command asks, the connected ones first. */
const maxAskedHosts = 256

/** Returns all answers, and the members without one. Throws the error of this host. */
export async function askHosts<T>(
  { self, peers }: { readonly self: HostId; readonly peers: Peers },
  among: readonly HostId[],
  ask: (host: HostId) => Promise<readonly T[]>
): Promise<{ found: (T & { readonly host: HostId })[]; silent: HostId[] }> {
  const hosts = [...new Set(among)].filter((host) => host === self || !peers.isFormerMember(host))
  const answers = new Map<HostId, readonly T[]>()
  const asked = hosts
    .filter((host) => host !== self && peers.stateOf(host) !== 'dead')
    .toSorted((a, b) => Number(peers.isConnected(b)) - Number(peers.isConnected(a)))
    .slice(0, maxAskedHosts)
    .map(async (host) => {
      await peers.connect(host)
      answers.set(host, await ask(host))
    })
  const others = Promise.allSettled(asked)
  if (hosts.includes(self)) answers.set(self, await ask(self))
  await others
  return {
    found: [...answers].flatMap(([host, things]) => things.map((thing) => ({ ...thing, host }))),
    silent: hosts.filter((host) => !answers.has(host))
  }
}
