import type { Host } from '../contract.ts'
import type { Invariant } from './invariant.ts'
import { revokedIn } from './shut-out.ts'

/** After recovery all members hold the same mesh records. */
export const converged: Invariant = {
  name: 'converged',
  why: 'all decisions depend on records: repair must restore lost ones on every host',
  createChecker: (world) => ({
    onEnd() {
      if (!world.scenario.records) return
      const isRevoked = revokedIn(world)
      const hosts = world.members.filter((host) => host.running && !isRevoked(host.daemon.chain))
      const [first, ...others] = hosts
      if (first === undefined) return
      const wanted = hashes(first)
      for (const host of others) {
        const held = hashes(host)
        if (held === wanted) continue
        const lacks = first.daemon.set.entries('mesh').filter((one) => !holds(host, one.hash)).length
        const more = host.daemon.set.entries('mesh').filter((one) => !holds(first, one.hash)).length
        world.violate(
          'converged',
          `host ${host.index} lacks ${lacks} records of host ${first.index} and has ${more} others`
        )
        return
      }
      for (const host of hosts) {
        const { published } = host.daemon
        const held = first.daemon.set.get('host', host.signer.publicKey, '')
        if (published === null || held?.hash === published.hash) continue
        world.violate(
          'converged',
          `the last record published by host ${host.index} did not reach all members`
        )
        return
      }
    }
  })
}

function hashes(host: Host): string {
  const { set } = host.daemon
  return `${set.tree('revocations')?.sum ?? 0n} ${set.tree('hosts')?.sum ?? 0n}`
}

function holds(host: Host, hash: string): boolean {
  return host.daemon.set.entries('mesh').some((record) => record.hash === hash)
}
