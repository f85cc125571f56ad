/** Initial state of a world: trunks, admitted members, and records that all members share. */
import { type Chain, issueFoundingChain } from '#core/admission/chain.ts'
import { verifyGrant, answerJoinRequest, encodeJoinRequest } from '#core/admission/join.ts'
import { maxSlots } from '#core/admission/link.ts'
import { type Token, mintToken } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { WallTime } from '#core/base/ids.ts'
import type { Host, World } from './contract.ts'
import { signerNamed, signerFromSeed, virtualCrypto } from './keys.ts'

const yearMs = 365 * 24 * 3600_000
const dayMs = 24 * 3600_000

/** Admits the initial members and creates the scenario's invites. */
export function admitInitialMembers(world: World): void {
  const { hosts, invites } = world.scenario
  const founder = world.host(0)
  const end = (world.wallNow + yearMs) as WallTime
  const chain = issueFoundingChain(world.root, founder.signer.publicKey, end, virtualCrypto)
  const chains: Chain[] = [chain]
  let token: Token | null = null
  for (let hostIndex = 1; hostIndex < hosts; hostIndex++) {
    const slot = (hostIndex - 1) % maxSlots
    if (slot === 0)
      token = createInvite(world, chain, `members ${hostIndex}`, Math.min(maxSlots, hosts - hostIndex))
    chains.push(admit(world, chain, token as Token, slot, world.host(hostIndex)))
  }
  for (const [index, slots] of invites.entries())
    world.tokens.push(createInvite(world, chain, `invite ${index}`, slots))
  for (const hostIndex of chains.keys()) world.admitted.add(world.host(hostIndex).signer.publicKey)
  if (!world.scenario.records) return
  linkInitialMembers(world)
  const speakAgain = world.suspendGossip()
  for (const [hostIndex, one] of chains.entries())
    founder.daemon.set.merge(world.host(hostIndex).daemon.becomeFirstMember(one).bytes, world.wallNow)
  for (const host of world.hosts.slice(0, hosts)) host.daemon.copyRecords(founder.daemon)
  for (const [index, { owner, hosts }] of world.scenario.violins.entries())
    if (hosts.length > 0) createViolin(world, index, owner, hosts)
  speakAgain()
}

/** Creates a VIOLIN whose first version is on all its hosts. */
function createViolin(world: World, index: number, owner: number, hosts: readonly number[]): void {
  const { daemon } = world.host(owner)
  daemon.owner.publishVersion(
    index,
    hosts.map((hostIndex) => world.host(hostIndex).id)
  )
  for (const record of daemon.set.entries(world.violin(index).id))
    for (const hostIndex of hosts) world.host(hostIndex).daemon.merge(record.bytes)
}

function createInvite(world: World, chain: Chain, label: string, slots: number): Token {
  const wish = {
    role: 'member',
    redeemBy: (world.wallNow + dayMs) as WallTime,
    slots,
    addresses: []
  } as const
  return mintToken(chain, world.host(0).signer, signerNamed(label), wish, world.wallNow, virtualCrypto).token
}

function admit(world: World, founder: Chain, token: Token, slot: number, host: Host): Chain {
  const proof = signerFromSeed(token.seed)
  const request = encodeJoinRequest(token, proof, host.signer.publicKey, slot, `host-${host.index}`)
  const witness = {
    chain: founder,
    signer: world.host(0).signer,
    chainOf: () => founder,
    usedSlots: () => new Map(),
    usedNames: () => new Set<string>(),
    isRevoked: () => false
  }
  const answer = answerJoinRequest(request, host.id, witness, world.wallNow, virtualCrypto)
  if (answer.kind !== 'granted') throw new Error(`${host.index} is not let in: ${JSON.stringify(answer)}`)
  const chain = verifyGrant(token, host.signer.publicKey, answer.chain, virtualCrypto)
  if (chain instanceof ViolinError) throw chain
  return chain
}

/** Links members in a ring, which connects all of them, and adds random links up to the degree. */
function linkInitialMembers(world: World): void {
  const { degree, hosts } = world.scenario
  for (let hostIndex = 0; hostIndex < hosts; hostIndex++) {
    if (hosts - 1 <= degree) {
      for (let other = 0; other < hostIndex; other++) makeNeighbours(world, hostIndex, other)
      continue
    }
    makeNeighbours(world, hostIndex, (hostIndex + 1) % hosts)
    for (let i = 2; i < degree / 2 + 1; i++) makeNeighbours(world, hostIndex, world.random.mesh.below(hosts))
  }
}

/** Links a newcomer to the member that admitted it and to random others. */
export function linkNewcomer(world: World, host: Host, via: number): void {
  makeNeighbours(world, host.index, via)
  const members = world.members.map((member) => member.index)
  for (const hostIndex of world.random.mesh.sample(members, world.scenario.degree / 2))
    makeNeighbours(world, host.index, hostIndex)
}

function makeNeighbours(world: World, a: number, b: number): void {
  if (a === b) return
  world.host(a).daemon.connections.neighbours.add(b)
  world.host(b).daemon.connections.neighbours.add(a)
  world.host(b).daemon.connections.refresh()
}
