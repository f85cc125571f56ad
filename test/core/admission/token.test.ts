import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import qrcode from 'qrcode-terminal'
import { hostIdOf } from '#core/admission/host-id.ts'
import { tokenPrefix } from '#core/admission/text.ts'
import { mintToken, parseToken as parse, type Token } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import { after, crypto, dayMs, founder, invite, join, signerFor, signerOf, start, witnessOf } from './keys.ts'

const first = founder()
const parseToken = (text: string): Token | ViolinError =>
  parse(text, crypto, (seed) => signerOf(seed).publicKey)
const addresses = [
  `/ip4/192.168.117.204/tcp/4780/p2p/${hostIdOf(first.signer.publicKey)}`,
  `/ip4/203.0.113.77/tcp/4780/p2p/${hostIdOf(signerFor('elsewhere').publicKey)}`,
  '/dns4/violin.example.org/tcp/4780'
]

test('parses a minted token to the same content', () => {
  const { text, token } = invite(first, 'token', { addresses, slots: 20, role: 'admin' })
  const parsed = parseToken(text)
  assert.ok(!(parsed instanceof ViolinError))
  assert.deepEqual(parsed.addresses, addresses)
  assert.deepEqual(Buffer.from(parsed.seed), Buffer.from(token.seed))
  assert.equal(parsed.root, token.root)
  assert.equal(parsed.invite.role, 'admin')
  assert.equal(parsed.invite.issuer, first.signer.publicKey)
  assert.equal(parsed.invite.slots, 20)
  assert.equal(parsed.invite.redeemBy, after(dayMs))
})

test('a token fits a QR code of 80 columns at any distance from the root', () => {
  const near = join(invite(first, 'near token', { role: 'admin' }).token, 'near', witnessOf(first))
  const far = join(invite(near, 'far token', { role: 'admin' }).token, 'far', witnessOf(near))
  for (const inviter of [first, far]) {
    const own = `/p2p/${hostIdOf(inviter.signer.publicKey)}`
    const places = ['192.168.117.204', '203.0.113.177', '203.0.113.178']
    const most = places.map((place, at) => `/ip4/${place}/tcp/47800${at < 2 ? own : ''}`)
    // One of each version of the inviter, and another member's.
    const ipv6 = '2001:db8:1234:5678:9abc:def0:1234'
    const mixed = [most[0] as string, `/ip6/${ipv6}:5678/tcp/47800${own}`, `/ip6/${ipv6}:5679/tcp/47800`]
    const bound = { for: hostIdOf(inviter.signer.publicKey) }
    const closed = { network: new Uint8Array(32).fill(7) }
    const all = [bound, closed].flatMap((one) =>
      [most, mixed].map((places) => ({ ...one, addresses: places }))
    )
    for (const options of all) {
      const { text } = invite(inviter, 'token', { slots: 9_999, ...options })
      let lines: readonly string[] = []
      qrcode.generate(text, { small: true }, (picture) => (lines = picture.split('\n')))
      assert.ok(lines.length >= 24 && lines.length <= 41, `${text.length} characters, ${lines.length} lines`)
      assert.ok(lines.every((line) => line.length <= 80))
    }
  }
})

test('parses a token that an e-mail program wrapped', () => {
  const { text } = invite(first, 'token', { addresses })
  const wrapped = `\n  ${text.match(/.{1,70}/g)?.join('\r\n') ?? ''}\n`
  assert.ok(!(parseToken(wrapped) instanceof ViolinError))
})

test('reports a token without its end as cut short', () => {
  const { text } = invite(first, 'token')
  for (let length = 0; length < text.length; length++) {
    const parsed = parseToken(text.slice(0, length))
    assert.ok(parsed instanceof ViolinError)
    assert.equal(parsed.code, 'token-malformed')
    assert.match(parsed.message, /is incomplete/, `at ${length} of ${text.length}`)
  }
})

test('rejects a token with any single bit flipped', () => {
  const { text } = invite(first, 'token', { addresses: addresses.slice(0, 1) })
  for (let at = 0; at < text.length; at++) {
    for (let bit = 0; bit < 7; bit++) {
      const altered = String.fromCharCode(text.charCodeAt(at) ^ (1 << bit))
      const parsed = parseToken(text.slice(0, at) + altered + text.slice(at + 1))
      assert.ok(parsed instanceof ViolinError, `character ${at}, bit ${bit}`)
      assert.equal(parsed.code, 'token-malformed')
    }
  }
})

test('the token parser rejects arbitrary text without throwing', async () => {
  await fc.assert(
    fc.property(fc.string(), fc.base64String(), (a, b) => {
      assert.ok(parseToken(a) instanceof ViolinError)
      assert.ok(parseToken(tokenPrefix + b) instanceof ViolinError)
    })
  )
})

test('plain members cannot create invites, and admins only within the limits', () => {
  const { token } = invite(first, 'token')
  const member = join(token, 'member', witnessOf(first))
  const key = signerFor('another token')
  const options = { role: 'member', redeemBy: after(dayMs), slots: 1, addresses: [] } as const
  const mint = (host: typeof member, change: object): unknown =>
    mintToken(host.chain, host.signer, key, { ...options, ...change }, start, crypto)
  assert.throws(() => mint(member, {}), /plain member/)
  assert.throws(() => mint(first, { slots: 0 }), ViolinError)
  assert.throws(() => mint(first, { slots: 1.5 }), ViolinError)
  assert.throws(() => mint(first, { redeemBy: start }), ViolinError)
  assert.throws(() => mint(first, { redeemBy: after(367 * dayMs) }), ViolinError)
  assert.throws(() => mint(first, { for: '12D3KooWnobody' }), ViolinError)
  assert.ok(mint(first, {}))
})
