import assert from 'node:assert/strict'
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { foundMesh, joinMesh } from '#daemon/membership/founding.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import { createMesh } from '#mesh/mesh.ts'
import { startHost, until } from '../hosts.ts'

const listen = ['/ip4/127.0.0.1/tcp/0']
const withMessage = (pattern: RegExp) => (error: unknown) =>
  error instanceof ViolinError && pattern.test(error.message)

test('only hosts with the network key can join a closed mesh, and a wrong key fails at once', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await mkdtemp(joinPath(tmpdir(), 'violin-network-'))
  stack.defer(() => rm(dir, { recursive: true, force: true }))
  const at = (name: string): string => joinPath(dir, name)
  await foundMesh(at('a'), { name: 'a', listen, networkKey: 'new' })
  const keyFile = joinPath(at('a'), 'identity', 'network.key')
  assert.equal((await stat(keyFile)).mode & 0o777, 0o600)
  const a = await startHost(at('a'))
  stack.defer(() => a.close())
  const options = { expiresMs: 60_000, uses: 4, role: 'member' } as const
  const whole = (await a.invites.create(options)).token
  const bare = (await a.invites.create({ ...options, withoutNetworkKey: true })).token
  const wrong = at('wrong.key')
  await writeFile(wrong, '00'.repeat(32))
  await assert.rejects(joinMesh(at('x'), bare, { listen }), withMessage(/does not contain/))
  for (const token of [whole, bare])
    await assert.rejects(
      joinMesh(at('x'), token, { listen, networkKey: wrong }),
      withMessage(/is not the one of the mesh/)
    )
  await assert.rejects(
    joinMesh(at('x'), bare, { listen, networkKey: at('none') }),
    withMessage(/contains no network key/)
  )
  await joinMesh(at('b'), whole, { name: 'b', listen })
  await joinMesh(at('c'), bare, { name: 'c', listen, networkKey: keyFile })
  const b = await startHost(at('b'))
  stack.defer(() => b.close())
  const c = await startHost(at('c'))
  stack.defer(() => c.close())
  for (const one of [b, c]) await one.mesh.dial(a.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([a, b, c], () => [a, b, c].every(({ records }) => records.view.members.size === 3))
  // Without the network key a host gets no further than the TCP connection, even with a valid membership.
  const { host, hostSeed, mesh: meshId } = await loadIdentity(at('b'))
  await b.close()
  const presentation = (): Uint8Array => b.host.chain.bytes
  const open = {
    hostSeed,
    listen: [],
    meshId,
    presentation,
    admit: () => true,
    knownPeers: () => [],
    mdns: false
  }
  const keyless = await createMesh({ ...open, log: () => {} })
  stack.defer(() => keyless.close())
  await assert.rejects(keyless.dial(a.mesh.addresses(), AbortSignal.timeout(2_000)), /has no network key/)
  assert.ok(host.publicKey.length > 0 && keyless.members().length === 0)
})

test('a mesh without a network key rejects a join with one', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = await mkdtemp(joinPath(tmpdir(), 'violin-network-'))
  stack.defer(() => rm(dir, { recursive: true, force: true }))
  await foundMesh(joinPath(dir, 'a'), { name: 'a', listen })
  const a = await startHost(joinPath(dir, 'a'))
  stack.defer(() => a.close())
  const { token } = await a.invites.create({ expiresMs: 60_000, uses: 1, role: 'member' })
  const networkKey = joinPath(dir, 'any.key')
  await writeFile(networkKey, 'ab'.repeat(32))
  await assert.rejects(
    joinMesh(joinPath(dir, 'b'), token, { listen, networkKey }),
    withMessage(/has no network key/)
  )
})
