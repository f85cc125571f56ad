/** Members minted in large numbers with the compromised key of an admin. */
import { setImmediate } from 'node:timers/promises'
import { type Chain, issueJoinedChain, verifyChain } from '#core/admission/chain.ts'
import { type JoinedLink, slotProofBytes, wholeSeconds } from '#core/admission/link.ts'
import { mintToken } from '#core/admission/token.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '#daemon/local/crypto.ts'
import type { Host } from '#daemon/peers/host.ts'
import { type Rogue, type RogueOptions, rogueMember, reportConnected } from './member.ts'
import { type Attack, ask, syncMessageWith, dayMs, hostBody, meshTopic, signUnchecked } from './records.ts'

/** Number of minted members, each with a host record of the maximum size. */
const many = 300
/** Number of records in one sync message. */
const batch = 20

/** A member that an admin created by itself. */
export interface Minted {
  readonly seed: Uint8Array
  readonly key: PublicKey
  readonly chain: Chain
}

/** Creates an invite of this admin; returns a function that redeems it for a slot and a seed. */
export function mint(self: Host, slots: number): (slot: number, seed: Uint8Array) => Minted {
  const now = Date.now() as WallTime
  const { mesh: root, host: admin } = self.identity
  const tokenSeed = freshSeed()
  const options = { role: 'member', redeemBy: (now + 3600_000) as WallTime, slots, addresses: [] } as const
  const tokenKey = { seed: tokenSeed, publicKey: publicKeyOfSeed(tokenSeed) }
  const { token } = mintToken(self.chain, admin, tokenKey, options, now, crypto)
  const tokenChain = verifyChain([...self.chain.links, token.invite], root, crypto) as Chain
  return (slot, seed) => {
    const { publicKey: subject } = signerOf(seed)
    const link = {
      kind: 'joined',
      issuer: tokenChain.subject,
      subject,
      slot,
      notAfter: wholeSeconds(tokenChain.endsAt),
      proof: signerOf(tokenSeed).sign(slotProofBytes(root, tokenChain.subject, slot, subject)),
      witness: self.chain.subject
    } as const satisfies Omit<JoinedLink, 'signature'>
    return { seed, key: subject, chain: issueJoinedChain(tokenChain, self.chain, admin, link, crypto) }
  }
}

/** Returns the host record of a minted member. */
export function mintedRecord(
  self: Host,
  { seed, chain }: Minted,
  name: string,
  addresses: readonly string[] = []
): Uint8Array {
  const now = Date.now() as WallTime
  const body = hostBody(self, { host: chain.host as HostId, name, addresses })
  const times = { issuedAt: now, expiresAt: (now + dayMs) as WallTime }
  const draft = { kind: 'host', version: 1, ...times, chain, body } as const
  return signUnchecked(draft, signerOf(seed), self.identity.mesh)
}

/** Mints hundreds of members and publishes their records. */
export async function mintMembers({ self, rogue }: Attack): Promise<Record<string, number>> {
  const member = mint(self, many)
  const addresses = Array.from({ length: 16 }, () => `/dns4/${'a'.repeat(200)}/tcp/1`)
  const records: Uint8Array[] = []
  for (let slot = 0; slot < many; slot++) {
    records.push(mintedRecord(self, member(slot, freshSeed()), `minted${slot}`, addresses))
    // Lets the process answer pings, or the host would consider it lost.
    await setImmediate()
  }
  let refused = 0
  for (let at = 0; at < records.length; at += batch) {
    await ask(rogue, 'sync', syncMessageWith(records.slice(at, at + batch))).catch(() => refused++)
  }
  const sent = await rogue.gossip(
    records.map((data) => ({ subscriptions: [], messages: [{ topic: meshTopic, data }] }))
  )
  return { minted: records.length, refused, sent }
}

/** Connects a minted member and publishes its record. */
export async function connectMinted(
  self: Host,
  minted: Minted,
  name: string,
  options: Pick<RogueOptions, 'address' | 'handlers'>
): Promise<Rogue> {
  const { seed, chain } = minted
  const rogue = await rogueMember({
    seed,
    meshId: self.identity.mesh,
    presentation: chain.bytes,
    ...options
  })
  await ask(rogue, 'sync', syncMessageWith([mintedRecord(self, minted, name)]))
  return rogue
}

const sitters = 3

/** Connects minted members to two hosts until those disconnect them, and then tries once more. */
export async function stayConnected({
  self,
  words,
  until,
  target
}: Omit<Attack, 'rogue'>): Promise<Record<string, number>> {
  const addresses = [target.ip, ...words].map((ip) => `/ip4/${ip}/tcp/${target.port}`)
  const member = mint(self, sitters)
  const all = Array.from({ length: sitters }, (_, slot) => member(slot, freshSeed()))
  const come = all.flatMap((minted, slot) =>
    addresses.map(
      (address) => async (): Promise<Rogue> => connectMinted(self, minted, `sitting${slot}`, { address })
    )
  )
  const rogues = await Promise.all(come.map((one) => one()))
  reportConnected()
  const cut = await Promise.all(rogues.map(async (rogue) => isCut(rogue, until)))
  const again = await Promise.allSettled(come.map((one) => one()))
  return {
    sitting: rogues.length,
    cut: cut.filter((one) => one).length,
    again: again.filter(({ status }) => status === 'fulfilled').length
  }
}

/** Resolves with true when the other side has closed the connection, or with false after the time. */
async function isCut({ node, connection }: Rogue, until: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = setTimeout(resolve, until - performance.now())
  node.addEventListener('connection:close', () => resolve())
  if (connection.status === 'open') await promise
  clearTimeout(timer)
  return connection.status !== 'open'
}
