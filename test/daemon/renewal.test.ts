import assert from 'node:assert/strict'
import { copyFile, readFile, rm, writeFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Chain, issueFoundingChain, issueRenewedChain, verifyChain } from '#core/admission/chain.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { crypto, signerOf } from '#daemon/local/crypto.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { loadIdentity, loadRootSeed, rootKeyFile } from '#daemon/local/identity.ts'
import { overdueRenewal } from '#core/records/renewal.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from './hosts.ts'

type Three = [TestHost, TestHost, TestHost]

const dayMs = 24 * 3600 * 1000
const inDays = (days: number): WallTime => (Date.now() + days * dayMs) as WallTime

/** Replaces the membership of a stopped host, as if time had passed. */
async function storeMembership(host: TestHost, chain: Chain): Promise<void> {
  await writeFile(joinPath(host.dir, 'identity', 'membership'), chain.bytes)
}

/** Makes the membership of a stopped member end in a number of days. */
async function setMembershipEnd(days: number, member: TestHost, founder: TestHost): Promise<void> {
  const { chain, identity } = founder.host
  const options = { role: 'member', notAfter: inDays(days) } as const
  await storeMembership(member, issueRenewedChain(chain, identity.host, member.host.chain, options, crypto))
}

test('an admin renews a member in its second half-year, without interrupting its VIOLINs', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(member.changes.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  const { id } = await member.violins.show('net')
  await member.close()
  await setMembershipEnd(100, member, founder)
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  await until([back, founder], () => back.mesh.members().length === 1 && founder.mesh.members().length === 1)
  const self = back.host.identity.id
  const ends = (at: TestHost): number => at.records.view.members.get(self)?.membershipEndsAt ?? 0
  await until([founder], () => ends(founder) < inDays(101))
  await back.renewal.check()
  assert.ok(back.host.chain.endsAt > inDays(364))
  assert.equal(back.host.chain.path.length, 2)
  await until([founder], () => ends(founder) > inDays(364))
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
  const membership = member.host.chain
  await member.renewal.check()
  await member.close()
  pass(400)
  await publishAndRenew(founder)
  // All records that name an admin have expired.
  const back = await startHost(member.dir)
  stack.defer(() => back.close())
  await fullyConnected([founder, back])
  assert.ok(back.host.chain.endsAt > inDays(364))
  await back.close()
  await storeMembership(member, membership)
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
  await lapsed.close()
  pass(200)
  await publishAndRenew(founder)
  await until([member], () => member.records.view.members.has(founder.host.identity.id))
  await member.renewal.check()
  assert.ok(member.host.chain.endsAt > inDays(364))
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
  pass(400)
  await member.renewal.check()
  assert.ok(member.host.chain.endsAt < inDays(0))
  const back = await startHost(founder.dir)
  stack.defer(() => back.close())
  await member.renewal.check()
  assert.ok(member.host.chain.endsAt > inDays(364))
})

test('a mesh that was off for over a year reconnects around its founder', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const dir = joinPath(founder.dir, '..', 'admin')
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'admin' })
  await joinMesh(dir, token, { name: 'admin', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const admin = await startHost(dir)
  stack.defer(() => admin.close())
  const all = [founder, admin, member]
  await fullyConnected(all)
  for (const host of all) await keepAddresses(host)
  for (const host of all) await host.close()
  pass(400)
  const gone = (error: unknown): boolean => error instanceof ViolinError && error.code === 'not-a-member'
  for (const host of [admin, member]) await assert.rejects(startHost(host.dir), gone)
  const again: TestHost[] = []
  for (const host of all) {
    const started = await startHost(host.dir)
    stack.defer(() => started.close())
    again.push(started)
  }
  await fullyConnected(again)
  assert.equal(again[1]?.host.chain.role, 'admin')
  for (const { host } of again) assert.ok(host.chain.endsAt > inDays(364))
})

test('an admin with the root key and the owner key keeps mesh and VIOLINs for years without the founder', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const dir = joinPath(founder.dir, '..', 'admin')
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'admin' })
  await joinMesh(dir, token, { name: 'admin', listen: ['/ip4/127.0.0.1/tcp/0'] })
  for (const key of ['identity/root.key', 'identity/owner.key'])
    await copyFile(joinPath(founder.dir, key), joinPath(dir, key))
  const admin = await startHost(dir)
  stack.defer(() => admin.close())
  await fullyConnected([founder, admin, member])
  await collect(founder.changes.apply(oneLan('net', ['purdue']), true, 20_000))
  const { id } = await member.violins.show('net')
  await admin.renewal.check()
  assert.equal(admin.host.chain.path.length, 2)
  await founder.close()
  for (let day = 20; day <= 800; day += 20) {
    pass(day)
    for (const host of [admin, member]) {
      if (day === 200)
        assert.match(overdueRenewal(host.host.chain, inDays(0))?.what ?? '', /renewal is overdue/)
      await publishAndRenew(host)
      await admin.records.sync.run(member.host.identity.id, [id as ViolinId], AbortSignal.timeout(20_000))
    }
  }
  for (const { host, records } of [admin, member]) {
    assert.equal(overdueRenewal(host.chain, inDays(0)), null)
    assert.equal(records.view.violins.get(id as ViolinId)?.spec?.name, 'net')
  }
})

test('the founder renews itself with a local root key, and warns once of its expiry without one', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [founder] = (await meshOf(['princeton'], stack)) as [TestHost]
  const root = signerOf((await loadRootSeed(founder.dir)) as Uint8Array)
  const { publicKey } = founder.host.identity.host
  await founder.close()
  await storeMembership(founder, issueFoundingChain(root, publicKey, inDays(20), crypto))
  const again = await startHost(founder.dir)
  await again.renewal.check()
  assert.ok(again.host.chain.endsAt > inDays(3_600))
  await again.close()
  await storeMembership(founder, issueFoundingChain(root, publicKey, inDays(20), crypto))
  await rm(rootKeyFile(founder.dir))
  const rootless = await startHost(founder.dir)
  stack.defer(() => rootless.close())
  t.mock.method(rootless.renewal, 'renewViolins', () =>
    Promise.reject(new Error('no space left on the disk'))
  )
  await rootless.renewal.check()
  await rootless.renewal.check()
  const kinds: string[] = []
  for await (const { kind } of rootless.eventLog.read(false)) kinds.push(kind)
  assert.deepEqual(kinds.filter((kind) => kind === 'membership-ends').length, 1)
})

test('a revocation outlasts later memberships, and is renewed for years while its author runs', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, host, owner] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await collect(owner.changes.apply(oneLan('net', ['washington']), true, 20_000))
  pass(180)
  for (const one of [founder, host, owner]) await publishAndRenew(one)
  await until([founder], () => founder.records.view.members.size === 3)
  const options = { role: 'member', notAfter: inDays(365) } as const
  const { host: signer } = founder.host.identity
  const hidden = issueRenewedChain(founder.host.chain, signer, host.host.chain, options, crypto)
  await Promise.all([host, owner].map((one) => one.close()))
  await founder.revocations.revoke('purdue')
  // The revocation outlasts the membership even if nobody can renew it.
  const lasts = founder.records.set.revocationOf(hidden)?.endsAt ?? 0
  assert.ok(lasts >= hidden.endsAt + 90 * dayMs, `${(hidden.endsAt - lasts) / dayMs} days`)
  const { owner: key } = owner.host.identity
  await founder.revocations.revokeOwner(key.publicKey, [owner.host.identity.id], 'washington')
  for (const day of [400, 600, 644, 800, 1_000, 1_200]) {
    pass(day)
    founder.records.tick()
    const of = (chain: Chain): boolean => founder.records.set.revocationOf(chain) !== null
    assert.deepEqual([of(hidden), of(owner.host.ownerChain)], [true, true], `on day ${day}`)
    await publishAndRenew(founder)
  }
})

test('warns once before a revocation by an absent root key expires, and renews it when the key is back', async (t) => {
  const pass = shiftClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const key = await readFile(rootKeyFile(founder.dir))
  await host.close()
  // The founder admitted the host and could revoke it with its own key, so this signs with the root key explicitly.
  const root = signerOf((await loadRootSeed(founder.dir)) as Uint8Array)
  const { set } = founder.records
  const body = { key: host.host.identity.host.publicKey, andBelow: false, target: host.host.chain.links }
  const draft = { kind: 'revocation', version: 1, issuedAt: inDays(0), expiresAt: inDays(400), body } as const
  await founder.records.publish({ ...draft, chain: null }, root)
  const expiryWarnings = async (): Promise<string[]> => {
    const texts: string[] = []
    for await (const { text } of founder.eventLog.read(false))
      if (text.includes('by the root key')) texts.push(text)
    return texts
  }
  await rm(rootKeyFile(founder.dir))
  pass(385)
  await publishAndRenew(founder)
  await publishAndRenew(founder)
  assert.equal((await expiryWarnings()).length, 1)
  await writeFile(rootKeyFile(founder.dir), key)
  await publishAndRenew(founder)
  pass(420)
  assert.notEqual(set.revocationOf(host.host.chain), null)
})
