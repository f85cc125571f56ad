/** Byzantine members: each has its own key and membership, and can send any bytes. */
import { issueFoundingChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { verifyGrant, answerJoinRequest, encodeJoinRequest } from '#core/admission/join.ts'
import { mintToken } from '#core/admission/token.ts'
import { maxClaimOf } from '#core/run/claims.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { WallTime } from '#core/base/ids.ts'
import { maxLifetimeMs, signRecord } from '#core/records/record.ts'
import { hostBody } from './daemon.ts'
import type { ByzantineAct } from './faults.ts'
import type { Host, World } from './contract.ts'
import { unverifiedCrypto, signerNamed, signerFromSeed, virtualCrypto } from './keys.ts'

const dayMs = 24 * 3600_000
const yearMs = 365 * dayMs
/** Fictitious members created at once by an admin. */
const mintedPerAct = 100

/** Performs one byzantine act of a member. */
export function actByzantine(world: World, member: Host, what: ByzantineAct): void {
  if (!member.running || member.daemon.chain === null) return
  switch (what) {
    case 'forged-member':
      return forgeMember(world, member)
    case 'foreign-claim':
      return claimForeignEntities(world, member)
    case 'foreign-ports':
      // A suspended host acts only when it runs again, and its clock has left out the pause.
      return member.threads.worker.run('command', () => {
        for (const lan of member.slice.lans.values()) lan.claimAllPorts()
      })
    case 'replay':
      for (const record of world.replacedRecords) member.daemon.gossip.publish(record.bytes, null)
      return
    case 'future':
      return publishFutureRecord(world, member)
    case 'minting':
      return mintMembers(world, member)
  }
}

/** Gossips a host record whose admission by the root is forged. */
function forgeMember(world: World, member: Host): void {
  const stranger = signerNamed(`stranger ${world.clock.eventCount}`)
  const forged = { publicKey: world.root.publicKey, sign: () => new Uint8Array(64).fill(7) }
  const chain = issueFoundingChain(
    forged,
    stranger.publicKey,
    (world.wallNow + yearMs) as WallTime,
    unverifiedCrypto
  )
  const record = signRecord(
    {
      kind: 'host',
      version: 1,
      issuedAt: world.wallNow,
      expiresAt: (world.wallNow + dayMs) as WallTime,
      chain,
      body: hostBody(chain.host as Host['id'], 0)
    },
    world.root.publicKey,
    stranger,
    unverifiedCrypto
  )
  member.daemon.gossip.publish(record.bytes, null)
}

/** Sends the holders of each VIOLIN the highest possible claims for entities that do not list this host. */
function claimForeignEntities(world: World, member: Host): void {
  const { chain } = member.daemon
  for (const index of world.scenario.violins.keys()) {
    const { id } = world.violin(index)
    const holders = world.members.filter((host) => host.running && host.daemon.set.violins().includes(id))
    const spec = holders
      .map((host) => host.daemon.view.violins.get(id)?.spec ?? null)
      .find((one) => one !== null)
    // Entities that list this host are legitimate to claim.
    const foreign = spec?.entities.filter(({ hosts }) => !hosts.includes(member.id)) ?? []
    if (foreign.length === 0) continue
    const former = member.daemon.set.get('runs', member.signer.publicKey, id)
    const record = signRecord(
      {
        kind: 'runs',
        version: (former?.version ?? 0) + 1,
        issuedAt: member.wallNow,
        expiresAt: (member.wallNow + maxLifetimeMs.runs) as WallTime,
        chain,
        body: {
          violin: id,
          entities: foreign.map(({ name, generation }) => ({
            name,
            claim: maxClaimOf(generation),
            state: 'running',
            reason: ''
          })),
          switches: ['lan']
        }
      },
      world.root.publicKey,
      member.signer,
      virtualCrypto
    )
    for (const host of holders) host.daemon.merge(record.bytes)
  }
}

/** Gossips the host's own record, dated a day ahead and with a much higher version. */
function publishFutureRecord(world: World, member: Host): void {
  const record = signRecord(
    {
      kind: 'host',
      version: (member.daemon.published?.version ?? 0) + 1_000,
      issuedAt: (world.wallNow + dayMs) as WallTime,
      expiresAt: (world.wallNow + dayMs + maxLifetimeMs.host) as WallTime,
      chain: member.daemon.chain,
      body: hostBody(member.id, member.index)
    },
    world.root.publicKey,
    member.signer,
    virtualCrypto
  )
  member.daemon.gossip.publish(record.bytes, null)
}

/** Admits fictitious hosts and publishes records for each of them. */
function mintMembers(world: World, admin: Host): void {
  const { chain } = admin.daemon
  if (chain?.role !== 'admin') return
  const name = `minted ${world.mintedMembers}`
  const wish = {
    role: 'member',
    redeemBy: (world.wallNow + dayMs) as WallTime,
    slots: mintedPerAct,
    addresses: []
  } as const
  const { token } = mintToken(chain, admin.signer, signerNamed(name), wish, world.wallNow, virtualCrypto)
  const witness = {
    chain,
    signer: admin.signer,
    chainOf: () => chain,
    usedSlots: () => new Map(),
    usedNames: () => new Set<string>(),
    isRevoked: () => false
  }
  for (let slot = 0; slot < mintedPerAct; slot++) {
    const signer = signerNamed(`${name} ${slot}`)
    const request = encodeJoinRequest(token, signerFromSeed(token.seed), signer.publicKey, slot, 'minted')
    const host = hostBody(hostIdOf(signer.publicKey), 0)
    const answer = answerJoinRequest(request, host.host, witness, world.wallNow, virtualCrypto)
    if (answer.kind !== 'granted') throw new Error(`not minted: ${answer.kind}`)
    const own = verifyGrant(token, signer.publicKey, answer.chain, virtualCrypto)
    if (own instanceof ViolinError) throw own
    world.admitted.add(signer.publicKey)
    world.mintedMembers++
    const expiresAt = (world.wallNow + dayMs) as WallTime
    const draft = {
      kind: 'host',
      version: 1,
      issuedAt: world.wallNow,
      expiresAt,
      chain: own,
      body: host
    } as const
    const record = signRecord(draft, world.root.publicKey, signer, virtualCrypto)
    admin.daemon.gossip.publish(record.bytes, null)
  }
}
