import { namesHost } from '#core/records/holders.ts'
import type { ViolinRecord } from '#core/records/record.ts'
import { supersedes } from '#core/records/set.ts'
import type { World } from '../contract.ts'
import type { Invariant } from './invariant.ts'
import { revokedIn } from './shut-out.ts'

/** After recovery the hosts of each VIOLIN hold its current version, and no other host holds an older one. */
export const settled: Invariant = {
  name: 'settled',
  why: 'a host with an outdated version runs entities that should run elsewhere, or not at all',
  createChecker: (world) => ({
    onEnd() {
      if (!world.scenario.records) return
      for (const index of world.scenario.violins.keys()) check(world, index)
    }
  })
}

function check(world: World, index: number): void {
  const { id, owner } = world.violin(index)
  const copies = world.scenario.violins[index]?.copies ?? []
  const isRevoked = revokedIn(world)
  const hosts = world.members.filter((host) => host.running && !isRevoked(host.daemon.chain))
  if (isRevoked(owner.daemon.owner.chain)) return
  const versions = hosts.map(({ daemon: { set } }) =>
    set.hasViolin(id)
      ? set.entries(id).find((record): record is ViolinRecord => record.kind === 'violin')
      : undefined
  )
  const current = versions.reduce(
    (a, b) => (a === undefined || (b !== undefined && supersedes(b, a)) ? b : a),
    undefined
  )
  if (current === undefined) return
  for (const [turn, host] of hosts.entries()) {
    const held = versions[turn]
    const isHolder = namesHost(current, host.id) || copies.includes(host.index)
    if (held?.hash === current.hash || (held === undefined && !isHolder)) continue
    const what = held === undefined ? 'no version' : `version ${held.version}`
    world.violate(
      'settled',
      `host ${host.index} holds ${what} of VIOLIN ${index}, whose current version is ${current.version}`
    )
    return
  }
}
