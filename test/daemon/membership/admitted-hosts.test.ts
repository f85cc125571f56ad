import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { joinMesh } from '#daemon/membership/founding.ts'
import { hosts } from '#daemon/status/host-rows.ts'
import { meshOf, startHost, type TestHost, until } from '../hosts.ts'

const unstartedOn = async (host: TestHost): Promise<string[]> =>
  (await hosts(host)).flatMap(({ name, hasNotStarted }) => (hasNotStarted ? name : []))

test('a host whose daemon has not started is listed by all members, and revoked by its name', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['founder', 'member'], stack)) as [TestHost, TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  const folderOf = (name: string): string => join(founder.dir, '..', name)
  for (const name of ['late', 'never'])
    await joinMesh(folderOf(name), token, { name, listen: ['/ip4/127.0.0.1/tcp/0'] })
  assert.deepEqual(await unstartedOn(member), ['late', 'never'])
  stack.adopt(await startHost(folderOf('late')), (one) => one.close())
  await until([founder], () => founder.records.view.members.size === 3)
  await founder.invites.cancel(token)
  await founder.close()
  const back = stack.adopt(await startHost(founder.dir), (one) => one.close())
  assert.deepEqual(await unstartedOn(back), ['never'])
  assert.equal((await back.revocations.revoke('never')).isKnown, true)
  assert.deepEqual(await unstartedOn(back), [])
})
