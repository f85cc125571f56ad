import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listenOf } from '#daemon/membership/founding.ts'

test('--listen accepts ADDRESS:PORT and multiaddrs', () => {
  assert.deepEqual(listenOf(['127.0.0.1:4786', '[::]:5000', '0.0.0.0', '/ip4/127.0.0.1/tcp/0']), [
    '/ip4/127.0.0.1/tcp/4786',
    '/ip6/::/tcp/5000',
    '/ip4/0.0.0.0/tcp/4780',
    '/ip4/127.0.0.1/tcp/0'
  ])
})

test('--listen rejects anything else, and suggests the default port', () => {
  for (const text of ['', '4786', 'example.org:4786', '127.0.0.1:65536', '/ip4/127.0.0.1/udp/1', '/ip4/x'])
    assert.throws(() => listenOf([text]), { code: 'usage', remedy: /4780/ }, text)
})
