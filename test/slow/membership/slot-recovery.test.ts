import assert from 'node:assert/strict'
import { access, stat } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { slotOf } from '#core/admission/chain.ts'
import { preferredSlot } from '#core/admission/join.ts'
import { type Token, parseToken } from '#core/admission/token.ts'
import { hasOtherSlots } from '#core/admission/slot.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { winsSlot } from '#core/records/slots.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '#daemon/local/crypto.ts'
import { defaultPorts } from '#daemon/local/ports.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { saveIdentity } from '#daemon/local/identity.ts'
import { redeemInvite } from '#daemon/membership/join-client.ts'
import { hosts } from '#daemon/status/host-rows.ts'
import { meshOf, startHost, type TestHost, until } from '../../daemon/hosts.ts'

const listen = ['/ip4/127.0.0.1/tcp/0']

/** Joins at one member with a key that prefers the given slot, as in a partition; returns the key. */
async function joinAt(dir: string, text: string, member: TestHost, slot: number): Promise<PublicKey> {
  const token = parseToken(text, crypto, publicKeyOfSeed) as Token
  let seed = freshSeed()
  while (preferredSlot(token, publicKeyOfSeed(seed), crypto) !== slot) seed = freshSeed()
  const name = dir.split('/').at(-1) as string
  const { answer } = await redeemInvite(
    token,
    { seed, signer: signerOf(seed), name, networkKey: null },
    member.mesh.addresses()
  )
  const invite = hasOtherSlots(token.invite) ? { invite: text } : {}
  const identity = { name, mesh: token.root, listen, ports: defaultPorts, hostSeed: seed, ...invite }
  await saveIdentity(dir, { ...identity, ownerSeed: freshSeed(), membership: answer.chain.bytes })
  return publicKeyOfSeed(seed)
}

async function meet(a: TestHost, b: TestHost): Promise<void> {
  await a.mesh.dial(b.mesh.addresses(), AbortSignal.timeout(10_000))
}

/** Starts two hosts that took the same slot of an invite at two members in different partitions. */
async function joinApart(
  founder: TestHost,
  member: TestHost,
  token: string,
  stack: AsyncDisposableStack
): Promise<[TestHost, TestHost]> {
  await founder.mesh.hangUp(member.host.identity.id)
  const dirs = ['one', 'two'].map((name) => joinPath(founder.dir, '..', name)) as [string, string]
  await joinAt(dirs[0], token, founder, 0)
  await joinAt(dirs[1], token, member, 0)
  const one = await startHost(dirs[0])
  stack.defer(() => one.close())
  const two = await startHost(dirs[1])
  stack.defer(() => two.close())
  return [one, two]
}

test('of two hosts that took one slot during a partition, one moves to the next slot', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  const [one, two] = await joinApart(founder, member, token, stack)
  await meet(one, founder)
  await meet(two, member)
  await meet(founder, member)
  const all = [founder, member, one, two]
  const settled = (host: TestHost): boolean =>
    host.records.view.members.size === 4 && host.records.view.displaced.size === 0
  await until(all, () => all.every(settled))
  const slots = [one, two].map(({ host }) => slotOf(host.chain)?.slot)
  assert.deepEqual(new Set(slots), new Set([0, 1]))
  const moved = slots[0] === 0 ? two : one
  // The new slot survives a restart, and members accept it.
  await moved.close()
  const again = await startHost(moved.dir)
  stack.defer(() => again.close())
  assert.equal(slotOf(again.host.chain)?.slot, 1)
  await meet(again, founder)
  await until([founder], () => founder.mesh.members().includes(again.host.identity.id))
})

test("a joined host keeps an invite's secret only if the invite has other slots", async () => {
  await using stack = new AsyncDisposableStack()
  const [founder] = (await meshOf(['princeton'], stack)) as [TestHost]
  const dir = joinPath(founder.dir, '..')
  for (const [name, uses] of [
    ['single', 1],
    ['shared', 3]
  ] as const) {
    const { token } = await founder.invites.create({ expiresMs: 60_000, uses, role: 'member' })
    await joinMesh(joinPath(dir, name), token, { name, listen })
  }
  await assert.rejects(access(joinPath(dir, 'single', 'identity', 'invite')), { code: 'ENOENT' })
  assert.equal((await stat(joinPath(dir, 'shared', 'identity', 'invite'))).mode & 0o777, 0o600)
})

test('another member admits a host while the inviter is away', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  await founder.close()
  const joined = await joinMesh(joinPath(founder.dir, '..', 'late'), token, { name: 'late', listen })
  assert.equal(joined.through, member.host.identity.id)
})

test('a host without a slot shows itself as displaced', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  const [one, two] = await joinApart(founder, member, token, stack)
  await meet(one, two)
  const lost = (): TestHost | undefined =>
    [one, two].find(({ host, records }) => records.view.displaced.has(host.identity.id))
  await until([one, two], () => lost() !== undefined)
  const rows = await hosts(lost() as TestHost)
  assert.deepEqual(
    rows.filter(({ self }) => self).map(({ id, state }) => ({ id, state })),
    [{ id: lost()?.host.identity.id, state: 'displaced' }]
  )
})

/** Returns the texts of all events of one kind. */
async function eventTexts({ eventLog }: TestHost, wanted: string): Promise<readonly string[]> {
  const texts: string[] = []
  for await (const { kind, text } of eventLog.read(false)) if (kind === wanted) texts.push(text)
  return texts
}

const displacedWarning =
  'another host holds the invite slot of this host; ask for a new invite and join in a new folder'

/** Joins two hosts in one slot at two members; returns their folders by which of them will keep the slot. */
async function joinInOneSlot(
  [founder, member]: readonly [TestHost, TestHost],
  text: string
): Promise<{ keeping: string; losing: string }> {
  const { subject } = (parseToken(text, crypto, publicKeyOfSeed) as Token).invite
  const [one, two] = ['one', 'two'].map((name) => joinPath(founder.dir, '..', name)) as [string, string]
  // The members do not know of each other's grant, since neither host has published a record.
  const keys = [await joinAt(one, text, founder, 0), await joinAt(two, text, member, 0)] as const
  return winsSlot(subject, 0, ...keys, crypto) ? { keeping: one, losing: two } : { keeping: two, losing: one }
}

/** Connects a host to these members; resolves when all know its record. */
async function joined(host: TestHost, members: readonly TestHost[]): Promise<void> {
  const { id } = host.host.identity
  for (const member of members) await meet(host, member)
  await until(members, () =>
    members.every(({ mesh, records }) => mesh.isMember(id) && records.view.members.has(id))
  )
}

test('a displaced host warns once, and other hosts log which host keeps the slot', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'washington']
  const [founder, member, other] = (await meshOf(names, stack)) as [TestHost, TestHost, TestHost]
  const members = [founder, member] as const
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  const { keeping, losing } = await joinInOneSlot(members, token)
  const loser = await startHost(losing)
  stack.defer(() => loser.close())
  const { id, name } = loser.host.identity
  await joined(loser, members)
  const keeper = await startHost(keeping)
  stack.defer(() => keeper.close())
  await meet(keeper, founder)
  await until([loser], () => loser.warnings.length > 0)
  assert.deepEqual(
    [loser.warnings, await eventTexts(loser, 'displaced')],
    [[displacedWarning], [displacedWarning]]
  )
  await until(members, () => members.every(({ records }) => records.view.displaced.has(id)))
  // Members check their connections regularly, and after each revocation.
  await founder.revocations.revoke('washington')
  await until(members, () => members.every(({ mesh }) => !mesh.isMember(id)))
  for (const one of members) {
    assert.deepEqual(await eventTexts(one, 'host-revoked'), ['washington was revoked'])
    assert.deepEqual(await eventTexts(one, 'host-displaced'), [
      `${name} lost its invite slot to ${keeper.host.identity.name}`
    ])
  }
  await other.close()
  await until([loser], () => loser.mesh.members().length === 0)
  assert.deepEqual(loser.warnings, [displacedWarning])
  const rows = await hosts(loser)
  assert.ok(rows.length >= 3)
  assert.deepEqual(
    rows.map(({ self, state }) => [self, state]),
    rows.map(({ self }) => [self, self ? 'displaced' : 'unknown'])
  )
})

test('a host displaced while it was away learns that from the first member that rejects it', async () => {
  await using stack = new AsyncDisposableStack()
  const members = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const [founder] = members
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  const { keeping, losing } = await joinInOneSlot(members, token)
  // A third host has taken the other slot, so the displaced host finds none.
  const dir = joinPath(founder.dir, '..', 'three')
  await joinAt(dir, token, founder, 1)
  for (const one of [dir, losing]) {
    const host = await startHost(one)
    await joined(host, members)
    await host.close()
  }
  const keeper = await startHost(keeping)
  stack.defer(() => keeper.close())
  for (const member of members) await meet(keeper, member)
  await until(members, () => members.every(({ records }) => records.view.displaced.size === 1))
  const back = await startHost(losing)
  stack.defer(() => back.close())
  await assert.rejects(meet(back, founder), { code: 'not-a-member' })
  assert.ok(back.records.view.displaced.has(back.host.identity.id))
  await back.slotRecovery.check(false)
  assert.deepEqual(back.warnings, [displacedWarning])
})
