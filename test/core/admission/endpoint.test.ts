import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inviteAddresses, parseEndpoint } from '#core/admission/endpoint.ts'

test('reads addresses as people write them', () => {
  const expected: Readonly<Record<string, string | null>> = {
    '203.0.113.5': '/ip4/203.0.113.5/tcp/4780',
    '203.0.113.5:80': '/ip4/203.0.113.5/tcp/80',
    '2001:db8::5': '/ip6/2001:db8::5/tcp/4780',
    '[2001:DB8::5]': '/ip6/2001:db8::5/tcp/4780',
    '[2001:db8::5]:443': '/ip6/2001:db8::5/tcp/443',
    '/ip4/203.0.113.5/tcp/4790': '/ip4/203.0.113.5/tcp/4790',
    '/ip6/2001:db8::5/tcp/4790': '/ip6/2001:db8::5/tcp/4790',
    '203.0.113.5:0': null,
    '203.0.113.5:65536': null,
    '203.0.113': null,
    '/ip4/203.0.113.5/udp/4790': null,
    'Office.Example.org': '/dns/office.example.org/tcp/4780',
    'office.example.org:443': '/dns/office.example.org/tcp/443',
    '/dns4/office.example.org/tcp/443': '/dns/office.example.org/tcp/443',
    'a b.example.org': null,
    'http://example.org': null,
    '': null
  }
  for (const [text, address] of Object.entries(expected)) assert.equal(parseEndpoint(text), address, text)
})

test('an invite names both IP versions of the inviter, then members that other sites can dial', () => {
  const own = ['/ip4/192.168.1.2/tcp/4780', '/ip4/10.0.0.2/tcp/4780', '/ip6/2001:db8::2/tcp/4780']
  const others = ['/ip4/192.168.1.3/tcp/4780', '/ip4/203.0.113.5/tcp/4780']
  assert.deepEqual(inviteAddresses(own, others, 3), [own[0], own[2], others[1]])
  assert.deepEqual(inviteAddresses(own.slice(0, 2), others, 3), [own[0], others[1], others[0]])
  assert.deepEqual(inviteAddresses(own.slice(0, 2), [], 3), own.slice(0, 2))
  assert.deepEqual(inviteAddresses([], [], 3), [])
})

test('an invite of a host with public addresses keeps its address in the LAN, whose hosts may have no other route', () => {
  const own = ['/ip4/44.1.2.1', '/ip6/2a02:44::1', '/ip6/2a02:44::2', '/ip4/10.0.0.1'].map(
    (ip) => `${ip}/tcp/4780`
  )
  assert.deepEqual(inviteAddresses(own, ['/ip4/44.1.9.9/tcp/4780'], 3), [own[0], own[3], own[1]])
})
