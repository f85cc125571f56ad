import assert from 'node:assert/strict'
import { appendFile, rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import { storeAddresses, withLastGood } from '#daemon/peers/known-peers.ts'
import { memoryStore } from '../../store/memory-store.ts'
import { meshOf, startHost, type TestHost, until } from '../hosts.ts'

/** Returns the peers whose addresses are stored in a host's identity, in their order. */
async function storedPeersOf({ dir }: TestHost): Promise<string[]> {
  const { addresses } = await loadIdentity(dir)
  return addresses.map((address) => address.split('/p2p/')[1] as string)
}

test('the identity stores the addresses of members, admins first, without revoked hosts', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as [TestHost, TestHost, TestHost]
  const [founder = '', member = '', other = ''] = hosts.map(({ host }): string => host.identity.id)
  await hosts[1].renewal.check()
  assert.deepEqual(await storedPeersOf(hosts[1]), [founder, other])
  await hosts[0].renewal.check()
  assert.deepEqual((await storedPeersOf(hosts[0])).toSorted(), [member, other].toSorted())
  await hosts[0].revocations.revoke('chicago')
  await until([hosts[1]], () => hosts[1].peers.isRevoked(hosts[2].host.identity.id))
  await hosts[1].renewal.check()
  assert.deepEqual(await storedPeersOf(hosts[1]), [founder])
})

test('stored addresses remain while no other member is known, and invalid lines are ignored', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { id } = founder.host.identity
  await member.renewal.check()
  await founder.close()
  await member.close()
  await rm(joinPath(member.dir, 'store'), { recursive: true })
  const lines = [
    '',
    'here',
    '/ip4/127.0.0.1/tcp/1',
    '/ip4/127.0.0.1/tcp/1/p2p/',
    `/${'x'.repeat(300)}/p2p/${id}`
  ]
  await appendFile(joinPath(member.dir, 'identity', 'addresses'), lines.join('\n'))
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  assert.deepEqual(await storedPeersOf(back), [id])
  await back.renewal.check()
  assert.deepEqual(await storedPeersOf(back), [id])
})

test('the address that answered last is dialled first, also after the peer dialled this host', async () => {
  const store = memoryStore()
  const peer = 'peer' as HostId
  const [dead, good, moved] = [1, 2, 3].map((n) => `/ip4/10.0.0.${n}/tcp/4780/p2p/peer`) as [
    string,
    string,
    string
  ]
  await storeAddresses(store, peer, [good], [dead, good])
  await storeAddresses(store, peer, [], [dead])
  assert.deepEqual(withLastGood(store, peer, [dead]), [good, dead])
  await storeAddresses(store, peer, [moved], [dead])
  assert.deepEqual(withLastGood(store, peer, [dead]), [moved, dead])
})
