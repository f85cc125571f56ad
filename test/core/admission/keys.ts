/** Provides real keys and a small mesh for tests, with node:crypto behind the core's ports. */
import { createHash, createPrivateKey, createPublicKey, sign, verify, type KeyObject } from 'node:crypto'
import { type Chain, issueFoundingChain, verifyInviteChain, issueOwnerChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import {
  type JoinAnswer,
  type Witness,
  verifyGrant,
  answerJoinRequest,
  preferredSlot,
  encodeJoinRequest
} from '#core/admission/join.ts'
import { type InviteOptions, type Token, mintToken } from '#core/admission/token.ts'
import { withSignatureCache } from '#core/admission/signature-cache.ts'
import { hex } from '#core/base/derive.ts'
import type { Crypto, PublicKey, Signer, WallTime } from '#core/base/ids.ts'

const privatePrefix = Buffer.from('302e020100300506032b657004220420', 'hex')
const publicPrefix = Buffer.from('302a300506032b6570032100', 'hex')
const imported = new Map<PublicKey, KeyObject>()

const platform: Crypto = {
  sha256: (bytes) => createHash('sha256').update(bytes).digest(),
  verify(key, bytes, signature) {
    const known = imported.get(key)
    const der = Buffer.concat([publicPrefix, Buffer.from(key, 'hex')])
    const object = known ?? createPublicKey({ key: der, format: 'der', type: 'spki' })
    imported.set(key, object)
    return signature.length === 64 && verify(null, bytes, object, signature)
  }
}

/** Caches verified signatures, since properties decode the same records many times. */
export const crypto: Crypto = withSignatureCache(platform, 1 << 20)

export interface TestSigner extends Signer {
  readonly seed: Uint8Array
}

export function signerOf(seed: Uint8Array): TestSigner {
  const key = createPrivateKey({ key: Buffer.concat([privatePrefix, seed]), format: 'der', type: 'pkcs8' })
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' })
  return { seed, publicKey: hex(spki.subarray(-32)) as PublicKey, sign: (bytes) => sign(null, bytes, key) }
}

/** Returns a key pair that is the same in every run. */
export function signerFor(label: string): TestSigner {
  return signerOf(new Uint8Array(createHash('sha256').update(`test key ${label}`).digest()))
}

export const start = 1_800_000_000_000 as WallTime
export const hourMs = 3_600_000
export const dayMs: number = 24 * hourMs
export const yearMs: number = 365 * dayMs

export function after(ms: number): WallTime {
  return (start + ms) as WallTime
}

/** One host of a test mesh with its keys and chains. */
export interface TestHost {
  readonly signer: TestSigner
  readonly owner: TestSigner
  readonly chain: Chain
  readonly ownerChain: Chain
}

export const root: TestSigner = signerFor('root')

/** Chains of all admitted hosts, as every member knows them. */
const known = new Map<PublicKey, Chain>()

export function hostFrom(label: string, chain: Chain): TestHost {
  const signer = signerFor(label)
  const owner = signerFor(`${label} owner`)
  return {
    signer,
    owner,
    chain,
    ownerChain: issueOwnerChain(chain, signer, owner.publicKey, after(yearMs), crypto)
  }
}

export function founder(label = 'founder'): TestHost {
  return knownAs(hostFrom(label, issueFoundingChain(root, signerFor(label).publicKey, after(yearMs), crypto)))
}

function knownAs(host: TestHost): TestHost {
  known.set(host.signer.publicKey, host.chain)
  return host
}

export function invite(
  host: TestHost,
  label: string,
  options: Partial<InviteOptions> = {}
): { readonly text: string; readonly token: Token; readonly chain: Chain } {
  const whole = { role: 'member', redeemBy: after(dayMs), slots: 1, addresses: [], ...options } as const
  const made = mintToken(host.chain, host.signer, signerFor(label), whole, start, crypto)
  return { ...made, chain: verifyInviteChain(host.chain, made.token.invite, crypto) as Chain }
}

export function witnessOf(host: TestHost, used: ReadonlyMap<number, PublicKey> = new Map()): Witness {
  return {
    chain: host.chain,
    signer: host.signer,
    chainOf: (key) => known.get(key) ?? null,
    usedSlots: () => used,
    usedNames: () => new Set(),
    isRevoked: () => false
  }
}

/** Sends one join request of `label` to a member. */
export function ask(
  token: Token,
  label: string,
  witness: Witness,
  slot?: number,
  now: WallTime = start
): JoinAnswer {
  const { publicKey } = signerFor(label)
  const at = slot ?? preferredSlot(token, publicKey, crypto)
  const request = encodeJoinRequest(token, signerOf(token.seed), publicKey, at, 'name')
  return answerJoinRequest(request, hostIdOf(publicKey), witness, now, crypto)
}

/** Admits `label`; throws if it is rejected. */
export function join(token: Token, label: string, witness: Witness, slot?: number): TestHost {
  const answer = ask(token, label, witness, slot)
  if (answer.kind !== 'granted') throw new Error(JSON.stringify(answer))
  const chain = verifyGrant(token, signerFor(label).publicKey, answer.chain, crypto)
  if (chain instanceof Error) throw chain
  return knownAs(hostFrom(label, chain))
}
