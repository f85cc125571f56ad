import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  type Chain,
  earliestDate,
  isPermanent,
  issueFoundingChain,
  hasAncestor,
  isInvalidChain,
  maxPathLinks,
  issueOwnerChain,
  issueRenewedChain,
  slotOf,
  verifyChain
} from '#core/admission/chain.ts'
import { hostIdOf, isHostId, publicKeyOf } from '#core/admission/host-id.ts'
import { type CertLink, linksToWire } from '#core/admission/link.ts'
import { withSignatureCache } from '#core/admission/signature-cache.ts'
import { ViolinError } from '#core/base/errors.ts'
import { encodeCbor } from '#core/base/cbor.ts'
import {
  type TestHost,
  after,
  crypto,
  founder,
  hourMs,
  invite,
  join,
  root,
  signerFor,
  witnessOf,
  yearMs
} from './keys.ts'

const first = founder()
const admin = join(invite(first, 'admin token', { role: 'admin' }).token, 'admin', witnessOf(first))
const member = join(invite(admin, 'member token', { slots: 5 }).token, 'member', witnessOf(admin))

function good(chain: Uint8Array | readonly CertLink[]): Chain {
  const verified = verifyChain(chain, root.publicKey, crypto)
  assert.ok(!isInvalidChain(verified), isInvalidChain(verified) ? verified.reason : '')
  return verified
}

function refused(chain: Uint8Array | readonly CertLink[]): string {
  const verified = verifyChain(chain, root.publicKey, crypto)
  assert.ok(isInvalidChain(verified))
  return verified.reason
}

test('derives the same peer id as libp2p, and the key from the peer id', async () => {
  const { generateKeyPairFromSeed } = await import('@libp2p/crypto/keys')
  const { peerIdFromPrivateKey } = await import('@libp2p/peer-id')
  for (const label of ['a', 'b', 'c']) {
    const { publicKey, seed } = signerFor(label)
    const peer = peerIdFromPrivateKey(await generateKeyPairFromSeed('Ed25519', seed)).toString()
    assert.equal(hostIdOf(publicKey), peer)
    assert.equal(publicKeyOf(peer), publicKey)
  }
})

test('rejects any other text as a peer id', async () => {
  const id = hostIdOf(signerFor('a').publicKey)
  for (const text of [
    '',
    '1',
    id.slice(1),
    `1${id}`,
    `${id}1`,
    id.replace('K', '0'),
    'Q'.repeat(46),
    'z'.repeat(52)
  ]) {
    assert.equal(isHostId(text), false, text)
  }
  await fc.assert(fc.property(fc.string({ maxLength: 60 }), (text) => !isHostId(text)))
})

test('chains of hosts, invites and owner keys verify without other data', () => {
  const chain = good(member.chain.bytes)
  assert.equal(chain.kind, 'host')
  assert.equal(chain.role, 'member')
  assert.equal(chain.host, hostIdOf(member.signer.publicKey))
  assert.deepEqual(
    chain.path.map((link) => link.kind),
    ['founding', 'token', 'joined', 'token', 'joined']
  )
  assert.ok(chain.bytes.length < 800, `${chain.bytes.length} bytes`)
  const owner = good(member.ownerChain.bytes)
  assert.equal(owner.kind, 'owner')
  assert.equal(owner.host, chain.host)
  assert.equal(good(admin.chain.bytes).role, 'admin')
})

test('a chain expires with the first of its links, except the founding link', () => {
  const short = issueFoundingChain(root, first.signer.publicKey, after(hourMs), crypto)
  assert.deepEqual([isPermanent(short), earliestDate(short)], [true, after(hourMs)])
  assert.equal(
    issueOwnerChain(first.chain, first.signer, signerFor('o').publicKey, after(5000), crypto).endsAt,
    after(5000)
  )
})

test('a chain includes only the links that its countersigning member needs', () => {
  const { token } = invite(first, 'late token', { slots: 3 })
  const late = join(token, 'late', witnessOf(member))
  assert.equal(late.chain.path.length, 3)
  assert.equal(late.chain.links.length, 7)
  good(late.chain.bytes)
  const renewed = issueRenewedChain(
    first.chain,
    first.signer,
    late.chain,
    { role: 'member', notAfter: after(yearMs) },
    crypto
  )
  assert.equal(renewed.links.length, 2)
  assert.deepEqual(slotOf(renewed), slotOf(late.chain))
  assert.equal(slotOf(renewed)?.token, token.invite.subject)
})

test('ancestors of a key are the root key and the hosts above it only', () => {
  assert.ok(hasAncestor(member.chain, root.publicKey))
  assert.ok(hasAncestor(member.chain, first.signer.publicKey))
  assert.ok(hasAncestor(member.chain, admin.signer.publicKey))
  assert.ok(!hasAncestor(member.chain, member.signer.publicKey))
  assert.ok(!hasAncestor(member.chain, member.chain.path[1]?.subject ?? root.publicKey))
  assert.ok(!hasAncestor(admin.chain, member.signer.publicKey))
  assert.ok(hasAncestor(member.ownerChain, member.signer.publicKey))
})

test('rejects a chain with any single bit flipped', () => {
  const { bytes } = member.ownerChain
  for (let at = 0; at < bytes.length; at++) {
    const altered = Uint8Array.from(bytes)
    altered[at] = (altered[at] as number) ^ (1 << (at % 8))
    refused(altered)
  }
})

test('rejects a chain of another mesh', () => {
  const other = signerFor('other root')
  refused(issueFoundingChain(other, first.signer.publicKey, after(yearMs), crypto).bytes)
})

test('rejects arbitrary bytes as a chain without throwing', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 400, size: 'max' }), (bytes) =>
      isInvalidChain(verifyChain(bytes, root.publicKey, crypto))
    )
  )
  refused(new Uint8Array(5000).fill(0x81))
  refused(new Uint8Array(10_000))
})

test('rejects chains with unneeded, repeated, missing or reordered links', () => {
  const { links } = member.chain
  assert.match(
    refused([...links.slice(0, -1), ...first.ownerChain.links.slice(-1), ...links.slice(-1)]),
    /unused link/
  )
  refused([])
  refused(links.slice(1))
  refused([...links, ...links.slice(-1)])
  refused([...links.slice(0, 2).toReversed(), ...links.slice(2)])
  assert.throws(() => linksToWire(links.slice(1)), RangeError)
  refused(encodeCbor(linksToWire(links).toReversed()))
})

test('rejects a slot beyond the invite, and renewals signed by a plain member', () => {
  const forged = (change: (links: CertLink[]) => void): string => {
    const links = structuredClone(member.chain.links) as CertLink[]
    change(links)
    return refused(links)
  }
  assert.match(
    forged((links) => {
      links[4] = { ...(links[4] as Extract<CertLink, { kind: 'joined' }>), slot: 5 }
    }),
    /slot 5 of 5/
  )
  const options = { role: 'admin', notAfter: after(yearMs) } as const
  assert.throws(
    () => issueRenewedChain(member.chain, member.signer, admin.chain, options, crypto),
    ViolinError
  )
  assert.throws(
    () => issueRenewedChain(member.chain, member.signer, first.chain, options, crypto),
    /not signed by an admin/
  )
})

test('admins can invite admins until the chain reaches its maximum length', () => {
  let host: TestHost = first
  let generations = 0
  for (;;) {
    const from = host
    try {
      const { token } = invite(from, `generation ${generations}`, { role: 'admin' })
      host = join(token, `host ${generations}`, witnessOf(from))
      generations++
    } catch (error: unknown) {
      assert.ok(error instanceof ViolinError, String(error))
      assert.match(error.message, /too long/)
      break
    }
  }
  assert.equal(generations, 3)
  assert.equal(host.ownerChain.path.length, maxPathLinks)
  assert.ok(host.ownerChain.bytes.length < 1400)
  const options = { role: 'admin', notAfter: after(yearMs) } as const
  const renewed = issueRenewedChain(first.chain, first.signer, host.chain, options, crypto)
  assert.equal(renewed.path.length, 2)
})

test('caches the signatures of valid links only, up to a limit', () => {
  let verifications = 0
  const counting = {
    ...crypto,
    verify: (...args: Parameters<typeof crypto.verify>) => {
      verifications++
      return crypto.verify(...args)
    }
  }
  const remembering = withSignatureCache(counting)
  verifyChain(member.chain.bytes, root.publicKey, remembering)
  assert.equal(verifications, 7)
  verifyChain(member.ownerChain.bytes, root.publicKey, remembering)
  assert.equal(verifications, 8)
  const forged = Uint8Array.from(member.ownerChain.bytes)
  forged[forged.length - 1] = (forged.at(-1) as number) ^ 1
  for (let i = 0; i < 2; i++) assert.ok(isInvalidChain(verifyChain(forged, root.publicKey, remembering)))
  assert.equal(verifications, 10)
  const small = withSignatureCache(counting, 2)
  for (let i = 0; i < 2; i++) verifyChain(member.chain.bytes, root.publicKey, small)
  assert.equal(verifications, 24)
})
