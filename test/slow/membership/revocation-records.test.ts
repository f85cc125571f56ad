import assert from 'node:assert/strict'
import { rename, rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { hostIdOf, publicKeyOf } from '#core/admission/host-id.ts'
import { type Token, parseToken } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '#daemon/local/crypto.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { rootKeyFile } from '#daemon/local/identity.ts'
import { redeemInvite } from '#daemon/membership/join-client.ts'
import { hosts } from '#daemon/status/host-rows.ts'
import { createMesh } from '#mesh/mesh.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'
import { until as poll } from '../../support/until.ts'

type Three = [TestHost, TestHost, TestHost]

const idOf = (host: TestHost): HostId => host.host.identity.id

function refusal(code: string): (error: unknown) => boolean {
  return (error) => error instanceof ViolinError && error.code === code
}

test('a revoked member loses its connections, records and trunks on every host', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, stays, goes] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue', 'washington']), true, 20_000))
  const peers = (): boolean =>
    [...stays.slices.specs.values()].every((spec) => !spec.peers.includes(idOf(goes)))
  assert.equal(peers(), false)
  await owner.revocations.revoke('washington')
  const remaining = [owner, stays]
  await until(remaining, () =>
    remaining.every(
      ({ mesh, records }) => !mesh.members().includes(idOf(goes)) && !records.view.members.has(idOf(goes))
    )
  )
  await stays.reconciled(peers)
  // The members reject its membership, so it cannot reconnect.
  await until([goes], () => goes.mesh.members().length === 0)
  await assert.rejects(goes.mesh.dial(owner.mesh.addresses(), AbortSignal.timeout(5_000)), {
    code: 'not-a-member'
  })
  assert.deepEqual(owner.mesh.members(), [idOf(stays)])
})

test('only a host above a member, or the root key, can revoke it', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, member, other] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await assert.rejects(member.revocations.revoke('washington'), refusal('refused'))
  await assert.rejects(member.revocations.revoke('princeton'), refusal('refused'))
  await assert.rejects(founder.revocations.revoke('princeton'), refusal('refused'))
  await assert.rejects(founder.revocations.revoke('nobody'), refusal('unknown-host'))
  // With the root key, even a plain member can revoke the founder.
  await rename(rootKeyFile(founder.dir), rootKeyFile(member.dir))
  await member.revocations.revoke('princeton')
  await until([other], () => !other.mesh.members().includes(idOf(founder)))
  assert.equal(other.records.view.members.has(idOf(founder)), false)
})

/** Redeems an invite at one member, and connects without ever publishing a record. */
async function quietHost(
  inviter: TestHost,
  witness: TestHost,
  stack: AsyncDisposableStack
): Promise<{
  readonly id: HostId
  readonly meet: (host: TestHost) => Promise<HostId>
  /** Resolves when it has lost all members. */
  readonly parted: Promise<void>
}> {
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 1, role: 'admin' })
  const seed = freshSeed()
  const { answer } = await redeemInvite(
    parseToken(token, crypto, publicKeyOfSeed) as Token,
    { seed, signer: signerOf(seed), name: 'quiet', networkKey: null },
    witness.mesh.addresses()
  )
  const mesh = await createMesh({
    hostSeed: seed,
    listen: [],
    meshId: answer.chain.root,
    presentation: () => answer.chain.bytes,
    admit: () => true,
    knownPeers: () => [],
    mdns: false,
    log: () => {}
  })
  stack.defer(() => mesh.close())
  const meet = (host: TestHost): Promise<HostId> =>
    mesh.dial(host.mesh.addresses(), AbortSignal.timeout(5_000))
  const parted = new Promise<void>((resolve) =>
    mesh.on(({ kind }) => {
      if (kind === 'member-disconnected' && mesh.members().length === 0) resolve()
    })
  )
  return { id: mesh.self, meet, parted }
}

/** Returns whether a host has a revocation of that key. */
function hasRevocation({ records }: TestHost, revoked: HostId): boolean {
  const key = publicKeyOf(revoked)
  return records.set.entries('mesh').some((one) => one.kind === 'revocation' && one.body.key === key)
}

test('a host that never published a record can be revoked by its id', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, witness] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await rm(rootKeyFile(founder.dir))
  const quiet = await quietHost(founder, witness, stack)
  // The witness may note the admission after the host has got its answer.
  const dryRun = () => founder.revocations.revoke(quiet.id, true, true)
  await poll('the admission', dryRun, ({ isKnown }) => isKnown)
  const out = await founder.revocations.revoke(quiet.id, true)
  assert.deepEqual(out, { id: quiet.id, name: 'quiet', isKnown: true, others: [], warnings: [] })
  await until([witness], () => hasRevocation(witness, quiet.id))
  for (const member of [founder, witness]) {
    await assert.rejects(quiet.meet(member), refusal('not-a-member'))
    assert.equal(member.mesh.isMember(quiet.id), false)
  }
  assert.deepEqual(
    [founder, witness].map(({ mesh }) => mesh.members().length),
    [1, 1]
  )
  // A repeated revocation changes nothing and is no error.
  assert.equal((await founder.revocations.revoke(quiet.id)).id, quiet.id)
  await assert.rejects(witness.revocations.revoke(quiet.id), refusal('refused'))
})

test('all members disconnect a revoked host that never published a record', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, witness] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const quiet = await quietHost(founder, witness, stack)
  await quiet.meet(founder)
  await quiet.meet(witness)
  const isIn = ({ mesh }: TestHost): boolean => mesh.isMember(quiet.id)
  await until([founder, witness], () => isIn(founder) && isIn(witness))
  assert.equal(founder.records.view.members.has(quiet.id), false)
  assert.equal((await founder.revocations.revoke(quiet.id)).isKnown, true)
  await until([founder, witness], () => !isIn(founder) && !isIn(witness))
  await quiet.parted
  await assert.rejects(quiet.meet(witness), refusal('not-a-member'))
})

/** Returns the kinds of all events that a host has logged. */
async function eventKindsOf({ eventLog }: TestHost): Promise<readonly string[]> {
  const kinds: string[] = []
  for await (const { kind } of eventLog.read(false)) kinds.push(kind)
  return kinds
}

async function ownState(host: TestHost): Promise<string | undefined> {
  return (await hosts(host)).find(({ self }) => self)?.state
}

test('a host revoked while it was away learns that at its first connection, and reports it once', async () => {
  await using stack = new AsyncDisposableStack()
  // Their invite has several slots, so each host keeps its secret and could use it again.
  const [founder, goes, stays] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as Three
  await goes.close()
  await founder.revocations.revoke('purdue')
  await until([stays], () => hasRevocation(stays, idOf(goes)))
  const letIn = async (host: TestHost): Promise<number> =>
    (await eventKindsOf(host)).filter((kind) => kind === 'admitted').length
  const before = [await letIn(founder), await letIn(stays)]
  const back = await startHost(goes.dir)
  stack.defer(() => back.close())
  await until([back], () => back.warnings.length > 0)
  assert.match(back.warnings[0] ?? '', /this host was revoked by princeton on .*; ask for a new invite/)
  assert.equal(await ownState(back), 'revoked')
  await back.slotRecovery.check(true)
  await assert.rejects(back.peers.connect(idOf(founder)), refusal('revoked'))
  assert.deepEqual(
    (await eventKindsOf(back)).filter((kind) => kind === 'shut-out' || kind === 'another-slot'),
    ['shut-out']
  )
  assert.deepEqual([await letIn(founder), await letIn(stays)], before)
  // After a restart the host knows of its revocation without any other host.
  await founder.close()
  await stays.close()
  await back.close()
  const again = await startHost(goes.dir)
  stack.defer(() => again.close())
  assert.equal(again.warnings.length, 1)
})

test('a revoked key cannot join with any invite', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder] = (await meshOf(['princeton'], stack)) as [TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  const seed = freshSeed()
  const enter = (): Promise<unknown> =>
    redeemInvite(
      parseToken(token, crypto, publicKeyOfSeed) as Token,
      { seed, signer: signerOf(seed), name: 'thief', networkKey: null },
      founder.mesh.addresses()
    )
  await enter()
  await founder.revocations.revoke(hostIdOf(publicKeyOfSeed(seed)))
  const before = await eventKindsOf(founder)
  await assert.rejects(enter(), refusal('revoked'))
  assert.deepEqual(await eventKindsOf(founder), before)
})

test('a revocation lists the hosts that the revoked one countersigned, before and after', async () => {
  await using stack = new AsyncDisposableStack()
  const [founder, witness] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await founder.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  const { dir } = founder
  await founder.close()
  const inDir = joinPath(dir, '..', 'washington')
  await joinMesh(inDir, token, { name: 'washington', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const seen = await startHost(inDir)
  stack.defer(() => seen.close())
  const back = await startHost(dir)
  stack.defer(() => back.close())
  await back.mesh.dial(witness.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([back], () => back.records.view.members.size === 3)
  const others = [{ id: idOf(seen), name: 'washington' }]
  const result = { id: idOf(witness), name: 'purdue', isKnown: true, others, warnings: [] }
  assert.deepEqual(await back.revocations.revoke('purdue', false, true), result)
  assert.equal(back.records.view.members.size, 3)
  assert.deepEqual(await back.revocations.revoke('purdue'), result)
  assert.equal(back.records.view.members.size, 1)
  await until([seen], () => seen.warnings.length > 0)
  const events: string[] = []
  for await (const { kind, text } of back.eventLog.read(false)) if (kind === 'revoked') events.push(text)
  assert.match(events[0] ?? '', /purdue \(.*\) was revoked; also revoked: washington \(/)
})

test('a revoked host ends its slices, and `list` and `show` say why', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, goes] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await owner.revocations.revoke('purdue')
  await goes.reconciled(() => goes.slices.specs.size === 0)
  const { state, trouble, entities } = await goes.violins.show('net')
  assert.deepEqual([state, entities[1]?.state], ['degraded', 'refused'])
  assert.match(trouble ?? '', /^this host was revoked, so it runs no machines/)
  assert.equal((await goes.violins.list())[0]?.running, 0)
})

test('`show` and `delete` name a revoked host and the reason for its missing entities', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, goes] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await owner.revocations.revoke('purdue')
  await until([owner], () => !owner.mesh.members().includes(idOf(goes)))
  const { entities, stale } = await owner.violins.show('net')
  assert.deepEqual(
    entities.map(({ host, state, reason }) => [host, state, reason]),
    [
      ['princeton', 'running', ''],
      ['purdue', 'unreachable', 'its hosts were revoked; run `violin up FILE` again to place it']
    ]
  )
  assert.deepEqual(stale, [])
  const progress = (await collect(owner.topologies.delete('net', 20_000))).flatMap((row) =>
    'text' in row && row.kind !== 'waiting' ? [row.text] : []
  )
  assert.deepEqual(progress, [
    'the deletion is stored',
    'purdue does not get the version: it was revoked',
    'net is gone'
  ])
})
