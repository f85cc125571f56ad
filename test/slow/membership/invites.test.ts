import assert from 'node:assert/strict'
import { join as joinPath } from 'node:path'
import { test, type TestContext } from 'node:test'
import { type Chain, inviteOf, issueJoinedChain, verifyInviteChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { slotProofBytes } from '#core/admission/link.ts'
import { cameByNetworkInvite } from '#core/admission/network-invite.ts'
import { inviteGraceMs, parseToken, type Token } from '#core/admission/token.ts'
import type { Signer, ViolinId } from '#core/base/ids.ts'
import { silentLog } from '#core/base/log.ts'
import { joinSpreadMs } from '#core/records/joins/evidence.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '#daemon/local/crypto.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { requestRenewal } from '#daemon/membership/renewal-client.ts'
import { openStore } from '#store/level.ts'
import { meshOf, startHost, type TestHost, until } from '../../daemon/hosts.ts'

const listen = ['/ip4/127.0.0.1/tcp/0']
const dayMs = 24 * 3600 * 1000

/** A mesh in which `washington` joined through `purdue` while the founder, its only admin, was away. */
async function joinedWithoutAdmin(stack: AsyncDisposableStack): Promise<{
  readonly founder: TestHost
  readonly witness: TestHost
  readonly newcomer: TestHost
  token: string
}> {
  const [away, witness] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await away.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  await away.close()
  const dir = joinPath(away.dir, '..', 'washington')
  await joinMesh(dir, token, { name: 'washington', listen })
  const newcomer = await startHost(dir)
  stack.defer(() => newcomer.close())
  const founder = await startHost(away.dir)
  stack.defer(() => founder.close())
  await founder.mesh.dial(witness.mesh.addresses(), AbortSignal.timeout(10_000))
  await founder.mesh.dial(newcomer.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([founder], () => founder.records.view.members.size === 3)
  return { founder, witness, newcomer, token }
}

test('a membership is renewed at the join, or as soon as an admin is connected', async () => {
  await using stack = new AsyncDisposableStack()
  const { witness, newcomer } = await joinedWithoutAdmin(stack)
  assert.ok(witness.host.chain.endsAt > Date.now() + 364 * dayMs)
  assert.ok(newcomer.host.chain.endsAt < Date.now() + inviteGraceMs + 60_000)
  await newcomer.renewal.check()
  assert.ok(newcomer.host.chain.endsAt > Date.now() + 364 * dayMs)
})

test('an open invite is listed with its uses, and is cancelled without its token after a restart', async () => {
  await using stack = new AsyncDisposableStack()
  const { founder, token } = await joinedWithoutAdmin(stack)
  const [open, ...others] = founder.invites.list()
  assert.deepEqual([open?.role, open?.uses, open?.used, others], ['member', 2, 1, []])
  assert.deepEqual(await founder.invites.cancelById(open?.id ?? ''), [])
  const dir = joinPath(founder.dir, '..', 'late')
  await assert.rejects(joinMesh(dir, token, { name: 'late', listen }), /cancelled/)
})

test('an invite of an earlier release is listed, but only its token cancels it', async () => {
  await using stack = new AsyncDisposableStack()
  const [before] = (await meshOf(['princeton'], stack)) as [TestHost]
  await before.close()
  const key = 'ab'.repeat(32)
  const value = Buffer.from(JSON.stringify({ slots: 3, redeemBy: Date.now() + dayMs }))
  const store = await openStore(joinPath(before.dir, 'store'))
  await store.write([{ section: 'invites', key, value }])
  await store.close()
  const { invites } = stack.adopt(await startHost(before.dir), (host) => host.close())
  const row = invites.list().find(({ id }) => id === key)
  assert.deepEqual([row?.role, row?.uses], [null, 3])
  await assert.rejects(invites.cancelById(key), /without its token/)
})

test('hosts that a revoked host admitted are revoked with it, also after a renewal', async () => {
  await using stack = new AsyncDisposableStack()
  const { founder, newcomer } = await joinedWithoutAdmin(stack)
  await newcomer.renewal.check()
  await until([founder], () => {
    const { record } = founder.records.view.members.get(newcomer.host.identity.id) ?? {}
    return record !== undefined && record.chain !== null && inviteOf(record.chain) === null
  })
  const { others } = await founder.revocations.revoke('purdue')
  assert.deepEqual(others, [{ id: newcomer.host.identity.id, name: 'washington' }])
  await until([founder], () => founder.records.view.members.size === 1)
})

test('an invite stays cancelled while its text could be used, and hosts that joined before are renewed', async () => {
  await using stack = new AsyncDisposableStack()
  const { founder, newcomer, token } = await joinedWithoutAdmin(stack)
  await founder.invites.cancel(token)
  const { invite } = parseToken(token, crypto, publicKeyOfSeed) as Token
  const record = founder.records.set.get('revocation', founder.host.identity.host.publicKey, invite.subject)
  assert.ok((record?.endsAt ?? 0) >= invite.notAfter)
  await newcomer.renewal.check()
  assert.equal(inviteOf(newcomer.host.chain), null)
})

/** Shifts the time of this process. */
function shiftedClock(t: TestContext): (ms: number) => void {
  const real = Date.now.bind(Date)
  let shiftMs = 0
  t.mock.method(Date, 'now', () => real() + shiftMs)
  return (ms) => (shiftMs = ms)
}

interface Admitted {
  readonly signer: Signer
  readonly chain: Chain
}

/** Returns a function by which a member admits hosts to the slots of an invite, whatever the clock says. */
async function dishonestWitness(founder: TestHost, insider: TestHost): Promise<(slot: number) => Admitted> {
  const { token: text } = await founder.invites.create({ expiresMs: 60_000, uses: 9, role: 'member' })
  const { root, invite, seed } = parseToken(text, crypto, publicKeyOfSeed) as Token
  return (slot) => {
    const { chain, identity } = insider.host
    const signer = signerOf(freshSeed())
    const { publicKey: subject } = signer
    const proof = signerOf(seed).sign(slotProofBytes(root, invite.subject, slot, subject))
    const link = { kind: 'joined', issuer: invite.subject, subject, slot, proof } as const
    const rest = { notAfter: invite.notAfter, witness: chain.subject }
    const above = verifyInviteChain(founder.host.chain, invite, crypto) as Chain
    return { signer, chain: issueJoinedChain(above, chain, identity.host, { ...link, ...rest }, crypto) }
  }
}

/** Publishes the record of an admitted host through the member that admitted it. */
async function publishAdmitted(insider: TestHost, name: string, { signer, chain }: Admitted): Promise<void> {
  const { records, host } = insider
  const known = records.set.get('host', host.identity.host.publicKey, '')
  assert.ok(known !== null)
  const draft = { kind: 'host', version: 1, issuedAt: records.now, expiresAt: chain.endsAt } as const
  const body = { ...known.body, host: hostIdOf(signer.publicKey), name, owner: null }
  await records.publish({ ...draft, body, chain }, signer)
}

/** Forwards the renewal request of an admitted host; returns whether an admin renewed its membership. */
async function isRenewed(insider: TestHost, { chain }: Admitted): Promise<boolean> {
  return (await requestRenewal({ ...insider, log: silentLog }, chain)) !== null
}

/** Returns the warnings of a host about joins after the end of an invite. */
async function lateJoinEvents(host: TestHost): Promise<string[]> {
  const events: string[] = []
  for await (const { kind, text } of host.eventLog.read(false)) if (kind === 'invite-used') events.push(text)
  return events
}

test('a host that a member admits after the end of an invite is not renewed', async (t) => {
  const shift = shiftedClock(t)
  await using stack = new AsyncDisposableStack()
  const [founder, insider] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const admit = await dishonestWitness(founder, insider)
  await founder.joinTimes.check()
  assert.equal(await isRenewed(insider, admit(0)), true)
  shift(60_000 + joinSpreadMs / 2)
  await founder.joinTimes.check()
  assert.equal(await isRenewed(insider, admit(1)), true)
  shift(60_000 + joinSpreadMs + 1_000)
  assert.equal(await isRenewed(insider, admit(2)), false)
  const late = admit(3)
  await publishAdmitted(insider, 'late', late)
  await until([founder], () => founder.records.view.members.size === 3)
  // After a break at the end of the invite, the founder cannot know whether a host joined in time, nor can others.
  shift(60_000 + 3 * joinSpreadMs + 1_000)
  await founder.joinTimes.check()
  assert.deepEqual([await isRenewed(insider, admit(4)), await isRenewed(insider, late)], [true, false])
  const events = await lateJoinEvents(founder)
  assert.equal(events.length, 1)
  assert.match(events[0] as string, /^late joined with an invite that had ended/)
})

test('an admin that was off when an invite ended asks the others who had joined by then', async (t) => {
  const shift = shiftedClock(t)
  await using stack = new AsyncDisposableStack()
  const hosts = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as [TestHost, TestHost, TestHost]
  // The founder does not note that it is connected, like a host that is off.
  const [founder, insider, honest] = hosts
  const admit = await dishonestWitness(founder, insider)
  const timely = admit(0)
  await publishAdmitted(insider, 'timely', timely)
  await until([honest, founder], () => hosts.every(({ records }) => records.view.members.size === 4))
  await honest.joinTimes.check()
  for (const ms of [60_000 + joinSpreadMs / 2, 60_000 + joinSpreadMs + 1_000]) {
    shift(ms)
    await honest.joinTimes.check()
  }
  const late = admit(1)
  const later = admit(2)
  await publishAdmitted(insider, 'late', late)
  await until([honest, founder], () => hosts.every(({ records }) => records.view.members.size === 5))
  assert.deepEqual([await isRenewed(insider, late), await isRenewed(insider, timely)], [false, true])
  assert.match((await lateJoinEvents(founder)).join(), /^late joined with an invite that had ended/)
  // The admitting member cannot choose a moment when the others are unreachable.
  await honest.close()
  assert.equal(await isRenewed(insider, later), false)
})

test('a membership shows that it came by the invite to a private network, before and after its renewal', async () => {
  await using stack = new AsyncDisposableStack()
  const [away, witness] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const network = '5e'.repeat(32) as ViolinId
  const { token } = await away.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' }, network)
  await away.close()
  const dir = joinPath(away.dir, '..', 'laptop')
  assert.equal((await joinMesh(dir, token, { name: 'laptop', listen })).invitedTo, network.slice(0, 24))
  const laptop = stack.adopt(await startHost(dir), (host) => host.close())
  const joined = laptop.host.chain
  const founder = stack.adopt(await startHost(away.dir), (host) => host.close())
  await founder.mesh.dial(laptop.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([founder, laptop], () => [founder, laptop].every((one) => one.records.view.members.size === 3))
  await laptop.renewal.check()
  const renewed = laptop.host.chain
  assert.deepEqual([joined.path.at(-1)?.kind, renewed.path.at(-1)?.kind], ['joined', 'renewed'])
  assert.ok([joined, renewed].every(cameByNetworkInvite))
  assert.ok(![founder.host.chain, witness.host.chain].some(cameByNetworkInvite))
})
