/** The addresses that a host publishes in its record. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { meshOf, type TestHost } from '../hosts.ts'

test('a host without a network keeps its last public addresses instead of loopback ones', async () => {
  await using stack = new AsyncDisposableStack()
  const [{ host, records }] = (await meshOf(['princeton'], stack)) as [TestHost]
  const { id } = host.identity
  const publish = async (
    listen: string,
    addresses: readonly string[]
  ): Promise<readonly string[] | undefined> => {
    const identity = { ...host.identity, listen: [listen] }
    await publishHostRecord({ ...host, identity }, records, { addresses, draining: false, left: false })
    return records.view.members.get(id)?.body.addresses
  }
  const wide = '/ip4/0.0.0.0/tcp/4780'
  const own = '/ip4/192.0.2.1/tcp/4780'
  const other = '/ip4/192.0.2.9/tcp/4780'
  const loopback = ['/ip4/127.0.0.1/tcp/4780', '/ip6/::1/tcp/4780']
  // The host has no former addresses, and other hosts of this machine can use loopback.
  assert.deepEqual(await publish(wide, loopback), loopback)
  assert.deepEqual(await publish(wide, [own]), [own])
  assert.deepEqual(await publish(wide, loopback), [own])
  assert.deepEqual(await publish(wide, [other]), [other])
  assert.deepEqual(await publish(wide, []), [])
  assert.deepEqual(await publish(wide, [other]), [other])
  // A host that listens on loopback only publishes loopback.
  assert.deepEqual(await publish('/ip4/127.0.0.1/tcp/4780', loopback), loopback)
})
