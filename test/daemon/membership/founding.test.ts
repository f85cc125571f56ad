import assert from 'node:assert/strict'
import { access, mkdtemp, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { foundMesh, prepareJoin, joinMesh } from '#daemon/membership/founding.ts'
import { loadIdentity, rootKeyFile } from '#daemon/local/identity.ts'
import { openStore } from '#store/level.ts'
import { meshOf, startHost, type TestHost, until } from '../hosts.ts'

function refusal(code: string): (error: unknown) => boolean {
  return (error) => error instanceof ViolinError && error.code === code && !error.message.includes('\n')
}

async function folder(stack: AsyncDisposableStack): Promise<string> {
  const dir = await mkdtemp(joinPath(tmpdir(), 'violin-founding-'))
  stack.defer(() => rm(dir, { recursive: true, force: true }))
  return dir
}

const missing = (path: string): Promise<boolean> =>
  access(path).then(
    () => false,
    () => true
  )

test('founding a mesh writes its keys once, readable by their user only', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await folder(stack)
  await foundMesh(dir, { name: 'princeton' })
  assert.equal((await stat(rootKeyFile(dir))).mode & 0o777, 0o600)
  const before = await readFile(rootKeyFile(dir), 'utf8')
  await assert.rejects(foundMesh(dir, { name: 'other' }), refusal('already-initialised'))
  assert.equal(await readFile(rootKeyFile(dir), 'utf8'), before)
})

test('reads an identity file with unknown fields, and never replaces an existing join key', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await folder(stack)
  await foundMesh(dir, { name: 'princeton' })
  const path = joinPath(dir, 'identity', 'host.json')
  await writeFile(path, JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), more: 1 }))
  assert.equal((await loadIdentity(dir)).name, 'princeton')
  const joining = joinPath(dir, 'joining')
  await prepareJoin(joining)
  await writeFile(joinPath(joining, 'join.key'), 'v2 key')
  await assert.rejects(prepareJoin(joining), refusal('store-damaged'))
  assert.equal(await readFile(joinPath(joining, 'join.key'), 'utf8'), 'v2 key')
})

test('an unreadable invite stays in the store', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await folder(stack)
  await foundMesh(dir, { name: 'princeton', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const store = await openStore(joinPath(dir, 'store'))
  const invite = { section: 'invites', key: 'ab'.repeat(32), value: Buffer.from('{"slots":2,"more":1}') }
  await store.write([invite])
  await store.close()
  const host = await startHost(dir)
  await host.invites.checkExpiry()
  await host.close()
  const after = await openStore(joinPath(dir, 'store'))
  stack.defer(() => after.close())
  assert.equal(after.entries('invites').length, 1)
})

test('rejects host names that a shell or a path could misread', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = joinPath(await folder(stack), 'host')
  for (const name of ['../x', 'a b', '-rf', '', 'A', 'ü', 'a'.repeat(200)]) {
    await assert.rejects(foundMesh(dir, { name }), refusal('usage'), name)
    assert.ok(await missing(dir))
  }
})

test('an invite admits as many hosts as it has uses', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter] = (await meshOf(['princeton'], stack)) as [TestHost]
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 2, role: 'member' })
  const dir = await folder(stack)
  await joinMesh(joinPath(dir, 'a'), token, { name: 'a' })
  await joinMesh(joinPath(dir, 'b'), token, { name: 'b' })
  await assert.rejects(joinMesh(joinPath(dir, 'c'), token, { name: 'c' }), refusal('token-used-up'))
  assert.ok(await missing(joinPath(dir, 'c')))
})

test('an invite for one host admits that host only', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter] = (await meshOf(['princeton'], stack)) as [TestHost]
  const dir = await folder(stack)
  const { id } = await prepareJoin(joinPath(dir, 'a'))
  assert.equal((await prepareJoin(joinPath(dir, 'a'))).id, id)
  assert.equal((await stat(joinPath(dir, 'a', 'join.key'))).mode & 0o777, 0o600)
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 1, role: 'member', for: id })
  await assert.rejects(joinMesh(joinPath(dir, 'b'), token, { name: 'b' }), ViolinError)
  assert.equal((await joinMesh(joinPath(dir, 'a'), token, { name: 'a' })).id, id)
  assert.ok(await missing(joinPath(dir, 'a', 'join.key')))
  await assert.rejects(prepareJoin(joinPath(dir, 'a')), refusal('already-initialised'))
})

test('a join with an invalid, cancelled or unreachable invite leaves no files', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter] = (await meshOf(['princeton'], stack)) as [TestHost]
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 5, role: 'member' })
  const dir = joinPath(await folder(stack), 'host')
  const at = Math.floor(token.length / 2)
  const altered = `${token.slice(0, at)}${token[at] === 'a' ? 'b' : 'a'}${token.slice(at + 1)}`
  for (const bad of [altered, token.slice(0, -9), 'hello', '']) {
    await assert.rejects(joinMesh(dir, bad, { name: 'a' }), refusal('token-malformed'))
    assert.ok(await missing(dir))
  }
  await inviter.invites.cancel(token)
  await assert.rejects(joinMesh(dir, token, { name: 'a' }), refusal('token-revoked'))
  const second = await inviter.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  await inviter.close()
  await assert.rejects(joinMesh(dir, second.token, { name: 'a' }), refusal('nobody-reachable'))
  assert.ok(await missing(dir))
})

test('only an admin or the root key can cancel an invite, and others learn who that is', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 5, role: 'member' })
  await assert.rejects(
    member.invites.cancel(token),
    (error) =>
      error instanceof ViolinError && error.code === 'refused' && /run this on princeton/.test(error.remedy)
  )
  await rename(rootKeyFile(inviter.dir), rootKeyFile(member.dir))
  await member.invites.cancel(token)
  const dir = joinPath(await folder(stack), 'host')
  await until([inviter], () => inviter.records.view.revoked.size === 1)
  await assert.rejects(joinMesh(dir, token, { name: 'a' }), refusal('token-revoked'))
})

test('the host that cancelled an invite reports a host that joined with it elsewhere', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  const { token } = await inviter.invites.create({ expiresMs: 60_000, uses: 5, role: 'member' })
  const again = async ({ dir }: { dir: string }): Promise<TestHost> => {
    const host = await startHost(dir)
    stack.defer(() => host.close())
    return host
  }
  await inviter.close()
  const dir = joinPath(await folder(stack), 'host')
  await joinMesh(dir, token, { name: 'late' })
  const late = await again({ dir })
  await late.mesh.dial(member.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([member], () => member.records.view.members.size === 3)
  await late.close()
  await member.close()
  const back = await again(inviter)
  await back.invites.cancel(token)
  const knows = await again(member)
  await knows.mesh.dial(back.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([back], () => back.records.view.members.size === 3)
  const texts = []
  for await (const { kind, text } of back.eventLog.read(false)) if (kind === 'invite-used') texts.push(text)
  assert.equal(texts.length, 1)
  assert.match(texts[0] as string, /^late joined with an invite that was cancelled here/)
})

test('an expired invite admits no host', async () => {
  await using stack = new AsyncDisposableStack()
  const [inviter] = (await meshOf(['princeton'], stack)) as [TestHost]
  // Invites store their expiry in whole seconds, so this one has expired already.
  const { token } = await inviter.invites.create({ expiresMs: 1, uses: 1, role: 'member' })
  const dir = joinPath(await folder(stack), 'host')
  await assert.rejects(joinMesh(dir, token, { name: 'a' }), refusal('token-expired'))
})

test('a plain member cannot create invites', async () => {
  await using stack = new AsyncDisposableStack()
  const [, member] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await assert.rejects(
    () => member.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' }),
    refusal('refused')
  )
})
