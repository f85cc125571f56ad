import assert from 'node:assert/strict'
import { rename, rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { rootKeyFile } from '#daemon/local/identity.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { type RecordChange, RecordStore } from '#daemon/records/record-store.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'

type Three = [TestHost, TestHost, TestHost]
const names = ['princeton', 'purdue', 'chicago']

function isOut(at: TestHost, { host }: TestHost): boolean {
  return at.records.set.isRevoked(host.chain)
}

function connected(a: TestHost, b: TestHost): boolean {
  return a.mesh.isMember(b.host.identity.id) && a.records.view.members.has(b.host.identity.id)
}

test('a promoted member retires the lost founder, and then invites, promotes and revokes', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, admin, member] = (await meshOf(names, stack)) as Three
  await collect(founder.topologies.apply(oneLan('net', ['purdue']), true, 20_000))
  await assert.rejects(member.admins.promote('purdue'), {
    remedy: /^run this on princeton; if it is lost, run `violin restore/
  })
  const admins = await founder.admins.promote('purdue')
  assert.deepEqual(
    admins.map(({ name }) => name),
    ['princeton', 'purdue']
  )
  await founder.close()
  assert.match(
    (await admin.revocations.revoke('princeton', false, true)).warnings?.[0] ?? '',
    /^this ends net of princeton/
  )
  await assert.rejects(admin.revocations.revoke('princeton', true), { message: /would be revoked with it/ })
  assert.deepEqual((await admin.revocations.revoke('princeton')).others, [])
  await until([member], () => member.records.set.tree('handovers') !== null && isOut(member, founder))
  const { token } = await admin.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  const dir = joinPath(founder.dir, '..', 'new')
  await joinMesh(dir, token, { name: 'new', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const newcomer = stack.adopt(await startHost(dir), (one) => one.close())
  await until([member, admin], () => connected(member, newcomer) && connected(admin, newcomer))
  await admin.admins.promote('new')
  await until([newcomer], () => newcomer.records.view.members.size === 3)
  await newcomer.revocations.revoke('chicago')
  await until([admin], () => isOut(admin, member))
})

test('the senior admin returns after it revokes the admin that revoked it, and the root key overrules it', async () => {
  await using stack = new AsyncDisposableStack()
  const [senior, junior, member] = (await meshOf(names, stack)) as Three
  await senior.admins.promote('purdue')
  await collect(senior.topologies.apply(oneLan('net', ['chicago']), true, 20_000))
  const stick = joinPath(senior.dir, '..', 'root.key')
  await rename(rootKeyFile(senior.dir), stick)
  const holds = async (winner: TestHost, loser: TestHost): Promise<void> => {
    await until(
      [member],
      () => isOut(member, loser) && !connected(member, loser) && connected(member, winner)
    )
    // The loser may have been cut off before the revocation reached it.
    if (!isOut(loser, loser))
      await loser.mesh.dial(member.mesh.addresses(), AbortSignal.timeout(5_000)).catch(() => null)
    await until([loser], () => isOut(loser, loser))
  }
  await junior.revocations.revoke('princeton')
  await holds(junior, senior)
  assert.equal(member.records.view.violins.size, 0)
  await senior.revocations.revoke('purdue')
  await holds(senior, junior)
  await until([member], () => member.records.view.violins.size === 1)
  await assert.rejects(junior.revocations.revoke('princeton'), { code: 'revoked' })
  await rename(stick, rootKeyFile(junior.dir))
  await junior.revocations.revoke('princeton')
  await rm(rootKeyFile(junior.dir))
  await holds(junior, senior)
})

test('the revocation of an admin names the hosts that it revoked, and with `undo` they return', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, thief, member] = (await meshOf(names, stack)) as Three
  await founder.admins.promote('purdue')
  await thief.revocations.revoke('chicago')
  await until([founder], () => isOut(founder, member) && !connected(founder, member))
  const { warnings } = await founder.revocations.revoke('purdue', false, true)
  assert.deepEqual(warnings, ['purdue revoked chicago; that stays in force, unless you add --undo'])
  await founder.revocations.revoke('purdue', false, false, true)
  await until(
    [founder, member],
    () => connected(founder, member) && isOut(member, thief) && !isOut(member, member)
  )
})

test('a revocation and its handover take effect together, or not at all', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(names.slice(0, 2), stack)) as [TestHost, TestHost]
  // The disk has room for the revocation, but not for the handover.
  t.mock.method(RecordStore.prototype, 'writeDurably', (changes: readonly RecordChange[]) =>
    changes.some(({ key }) => key.startsWith('handover '))
      ? Promise.reject(new Error('no space'))
      : Promise.resolve()
  )
  await assert.rejects(founder.revocations.revoke('purdue'), /no space/)
  assert.ok(!isOut(founder, member))
})
