import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withOutsideCandidates } from '#daemon/trunks/outside-candidates.ts'

const half = { publicKey: '00'.repeat(32), index: 1, candidates: [{ ip: '192.168.1.2', port: 4801 }] }

test('adds the announced and IPv6 addresses of a peer with the port of its trunk', () => {
  const record = [
    '/ip4/203.0.113.5/tcp/80',
    '/ip4/192.168.1.2/tcp/4780',
    '/ip4/127.0.0.1/tcp/4780',
    '/ip6/2001:db8::5/tcp/4780',
    '/ip6/fe80::5/tcp/4780',
    '/ip6/::1/tcp/4780',
    '/dns/office.example.org/tcp/4780'
  ]
  assert.deepEqual(withOutsideCandidates(half, record), {
    ...half,
    candidates: [...half.candidates, { ip: '203.0.113.5', port: 4801 }, { ip: '2001:db8::5', port: 4801 }]
  })
})

test('adds no more candidates than a slice takes', () => {
  const record = Array.from({ length: 16 }, (_, last) => `/ip4/203.0.113.${last}/tcp/4780`)
  assert.equal(withOutsideCandidates(half, record).candidates.length, 16)
})
