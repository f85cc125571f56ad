import assert from 'node:assert/strict'
import { copyFile, readFile, rm, writeFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Chain, issueOwnerChain, issueRenewedChain, verifyChain } from '#core/admission/chain.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { crypto } from '#daemon/local/crypto.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { loadIdentity, rootKeyFile, saveAddresses } from '#daemon/local/identity.ts'
import { missingRenewal } from '#core/records/renewal.ts'
import { never } from '#core/admission/never.ts'
import type { ViolinView } from '#core/records/view.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'

type Three = [TestHost, TestHost, TestHost]

const dayMs = 24 * 3600 * 1000
const inDays = (days: number): WallTime => (Date.now() + days * dayMs) as WallTime

async function storeMembership(host: TestHost, chain: Chain): Promise<void> {
  await writeFile(joinPath(host.dir, 'identity', 'membership'), chain.bytes)
}

/** Gives a stopped host a membership that ends in a number of days, as releases before 0.3.0 do. */
async function setMembershipEnd(days: number, member: TestHost, founder: TestHost): Promise<void> {
  const { chain, identity } = founder.host
  const options = { role: member.host.chain.role, notAfter: inDays(days) } as const
  await storeMembership(member, issueRenewedChain(chain, identity.host, member.host.chain, options, crypto))
}

test('an admin makes a membership of an earlier release permanent, without interrupting its VIOLINs', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(member.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  const { id } = await member.violins.show('net')
  await member.close()
  await setMembershipEnd(300, member, founder)
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  await until([back, founder], () => back.mesh.members().length === 1 && founder.mesh.members().length === 1)
  const self = back.host.identity.id
  const ends = (at: TestHost): number => at.records.view.members.get(self)?.membershipEndsAt ?? 0
  back.renewal.watchAdmins()
  await until([founder, back], () => back.host.chain.endsAt === never && ends(founder) === never)
  assert.equal(back.host.chain.path.length, 2)
  assert.ok(founder.records.view.violins.get(id as ViolinId)?.spec)
  // The new membership is stored for the next start.
  const stored = verifyChain((await loadIdentity(back.dir)).membership, back.host.identity.mesh, crypto)
  assert.ok(!('reason' in stored) && stored.endsAt === back.host.chain.endsAt)
})

test('an expired host is renewed at its start, and does not start if no admin answers', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await member.close()
  await setMembershipEnd(-1, member, founder)
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  assert.ok(back.host.chain.endsAt > inDays(364))
  await until([back, founder], () => founder.mesh.members().includes(back.host.identity.id))
  await back.close()
  await setMembershipEnd(-1, member, founder)
  await founder.close()
  const gone = (error: unknown): boolean =>
    error instanceof ViolinError && error.code === 'not-a-member' && /no admin renewed it/.test(error.message)
  await assert.rejects(startHost(member.dir), gone)
})

/** Returns a function that sets the clock of all hosts ahead by days; their connections do not notice. */
function shiftClock(t: TestContext): (days: number) => void {
  const real = Date.now.bind(Date)
  let shiftMs = 0
  t.mock.method(Date, 'now', () => real() + shiftMs)
  return (days) => (shiftMs = days * dayMs)
}

/** Publishes the host record and checks the renewal, as a daemon does every minute. */
async function publishAndRenew(host: TestHost): Promise<void> {
  const state = { addresses: host.mesh.addresses(), draining: false, left: false }
  await publishHostRecord(host.host, host.records, state)
  await host.renewal.check()
}

test('a host whose clock is years off publishes its record, with the largest difference that a record can state', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['princeton'], stack)) as [TestHost]
  Object.defineProperty(host.records, 'clockAheadMs', { value: -500 * dayMs })
  await publishAndRenew(host)
  const { body } = host.records.view.members.get(host.host.identity.id) ?? {}
  assert.equal(body?.clockAheadMs, -2_147_460_000)
})

/** Makes a host listen on its current addresses after its next start. */
async function keepAddresses({ dir, mesh }: TestHost): Promise<void> {
  const path = joinPath(dir, 'identity', 'host.json')
  const settings = JSON.parse(await readFile(path, 'utf8')) as object
  const listen = mesh.addresses().map((address) => address.replace(/\/p2p\/.*$/, ''))
  await writeFile(path, JSON.stringify({ ...settings, listen }))
}

function fullyConnected(hosts: readonly TestHost[]): Promise<void> {
  const all = ({ records, mesh }: TestHost): boolean =>
    records.view.members.size === hosts.length && mesh.members().length === hosts.length - 1
  return until(hosts, () => hosts.every(all))
}

test('a host that was off for over a year is renewed, even from a copy of its identity only', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await member.renewal.check()
  await member.close()
  await setMembershipEnd(365, member, founder)
  pass(400)
  await publishAndRenew(founder)
  // All records that name an admin have expired.
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  await fullyConnected([founder, back])
  assert.ok(back.host.chain.endsAt > inDays(364))
  await back.close()
  await setMembershipEnd(-35, member, founder)
  await rm(joinPath(member.dir, 'store'), { recursive: true })
  const restored = await startHost(member.dir)
  stack.defer(() => restored.close())
  await fullyConnected([founder, restored])
})

test('a copy of the identity made right after the join is enough to return after a year', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder] = (await meshOf(['princeton'], stack)) as [TestHost]
  const dir = joinPath(founder.dir, '..', 'purdue')
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  await joinMesh(dir, token, { name: 'purdue', listen: ['/ip4/127.0.0.1/tcp/0'] })
  pass(400)
  await publishAndRenew(founder)
  const back = await startHost(dir)
  stack.defer(() => back.close())
  await fullyConnected([founder, back])
})

/** Starts an expired host. Repeats that, as systemd does, if the asked member did not reach an admin in time. */
async function startExpired(dir: string): Promise<TestHost> {
  for (let left = 5; ; left--) {
    try {
      return await startHost(dir)
    } catch (error: unknown) {
      if (left === 0 || !(error instanceof ViolinError) || error.code !== 'not-a-member') throw error
    }
  }
}

test('a plain member forwards the renewal request of an expired host to an admin', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, member, lapsed] = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as Three
  await until([lapsed], () =>
    [...lapsed.records.view.members.values()].every(({ body }) => body.addresses.length > 0)
  )
  await lapsed.close()
  // The records with these addresses expire, and the host may have closed before it stored them.
  await saveAddresses(lapsed.dir, [...founder.mesh.addresses(), ...member.mesh.addresses()])
  await setMembershipEnd(365, lapsed, founder)
  pass(400)
  // The expired host does not know the new addresses of the founder.
  await founder.close()
  const moved = await startHost(founder.dir)
  stack.defer(() => moved.close())
  await publishAndRenew(member)
  await fullyConnected([moved, member])
  for (const { mesh } of [moved, member]) mesh.stopDialling()
  await member.mesh.hangUp(moved.host.identity.id)
  await until([moved, member], () => moved.mesh.members().length + member.mesh.members().length === 0)
  const back = await startExpired(lapsed.dir)
  stack.defer(() => back.close())
  assert.ok(back.host.chain.endsAt > inDays(364))
  // The founder signed the new membership itself.
  assert.equal(back.host.chain.path.length, 2)
})

test('a host that expired while alone is renewed when a known admin returns', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await keepAddresses(founder)
  await founder.close()
  await until([member], () => member.mesh.members().length === 0)
  const yearly = { role: 'member', notAfter: inDays(365) } as const
  await member.host.setMembership(
    issueRenewedChain(founder.host.chain, founder.host.identity.host, member.host.chain, yearly, crypto)
  )
  pass(400)
  await member.renewal.check()
  assert.ok(member.host.chain.endsAt < inDays(0))
  const back = await startHost(founder.dir)
  stack.defer(() => back.close())
  await member.renewal.check()
  assert.ok(member.host.chain.endsAt > inDays(364))
})

test('members that were off for years reconnect without the founder, keep its VIOLIN, and still list it', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const all = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as Three
  const [founder, ...members] = all
  await collect(founder.topologies.apply(oneLan('net', ['purdue', 'chicago']), true, 20_000))
  for (const host of all) await keepAddresses(host)
  for (const host of all) await host.close()
  for (const day of [400, 2_000]) {
    pass(day)
    await using running = new AsyncDisposableStack()
    const again: TestHost[] = []
    for (const { dir } of members) again.push(running.adopt(await startHost(dir), (one) => one.close()))
    await fullyConnected(again)
    for (const host of again) {
      await host.reconciled(() => host.slices.specs.size === 1)
      host.records.tick()
      assert.deepEqual(
        host.admins.list().map(({ name, state }) => [name, state]),
        [['princeton', 'dead']]
      )
    }
  }
})

test('an owner signs its VIOLIN of an earlier release again, even after the record expired', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder] = (await meshOf(['princeton'], stack)) as [TestHost]
  const { identity } = founder.host
  await collect(founder.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  const [{ record }] = [...founder.records.view.violins.values()] as [ViolinView]
  const chain = issueOwnerChain(
    founder.host.chain,
    identity.host,
    identity.owner.publicKey,
    inDays(365),
    crypto
  )
  await founder.records.publish({ ...record, version: record.version + 1, chain }, identity.owner)
  await founder.close()
  pass(370)
  const back = stack.adopt(await startHost(founder.dir), (one) => one.close())
  assert.equal(back.records.view.violins.size, 0)
  await back.renewal.check()
  const renewed = back.records.view.violins.get(record.key as ViolinId)?.record
  assert.deepEqual([renewed?.version, renewed?.endsAt], [record.version + 2, never])
})

test('an admin of an earlier release warns without the founder, until the root key renews it and its members', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, admin, member] = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as Three
  await founder.admins.promote('purdue')
  for (const host of [founder, admin, member]) await keepAddresses(host)
  for (const host of [founder, admin, member]) await host.close()
  for (const host of [admin, member]) await setMembershipEnd(20, host, founder)
  const again: TestHost[] = []
  for (const { dir } of [admin, member]) again.push(stack.adopt(await startHost(dir), (one) => one.close()))
  const [successor, other] = again as [TestHost, TestHost]
  await successor.renewal.check()
  await successor.renewal.check()
  assert.match(missingRenewal(successor.host.chain, inDays(0))?.detail ?? '', /ends in 20 days/)
  const kinds: string[] = []
  for await (const { kind } of successor.eventLog.read(false)) kinds.push(kind)
  assert.equal(kinds.filter((kind) => kind === 'membership-ends').length, 1)
  other.renewal.watchAdmins()
  await copyFile(rootKeyFile(founder.dir), rootKeyFile(admin.dir))
  await successor.renewal.check()
  await until(again, () => other.host.chain.endsAt === never)
  assert.equal(missingRenewal(successor.host.chain, inDays(0)), null)
})

test('an admin revokes by name a host that has been off for years, and the revocation lasts without the admin', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, lost, member] = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as Three
  await lost.close()
  pass(1_000)
  for (const host of [founder, member]) await publishAndRenew(host)
  founder.records.tick()
  assert.equal(founder.records.set.get('host', lost.host.chain.subject, ''), null)
  assert.equal((await founder.revocations.revoke('purdue')).isKnown, true)
  await until([member], () => member.records.set.isRevoked(lost.host.chain))
  for (const host of [founder, member]) await host.close()
  pass(5_000)
  const back = stack.adopt(await startHost(member.dir), (one) => one.close())
  assert.ok(back.records.set.isRevoked(lost.host.chain))
  assert.deepEqual(
    back.records.membership.hostRecords().map(({ body }) => body.name),
    ['chicago', 'princeton']
  )
})
