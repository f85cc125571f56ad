/** What happens to the VIOLINs of a host that leaves, on hosts that were away. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { Progress } from '#api/results.ts'
import { SentFiles } from '#daemon/files/sent-files.ts'
import { joinMesh } from '#daemon/membership/founding.ts'
import { Departure } from '#daemon/moves/departure.ts'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { withLastGood } from '#daemon/peers/known-peers.ts'
import type { Slices } from '#daemon/slices/slices.ts'
import { hosts } from '#daemon/status/host-rows.ts'
import { openStore } from '#store/level.ts'
import { collect, unpinned, meshOf, oneLan, startHost, type TestHost, until } from '../../daemon/hosts.ts'

function departureOf(host: TestHost): Departure {
  return new Departure({
    ...host,
    slices: host.slices as unknown as Slices,
    onLeft: () => Promise.resolve(),
    shutdown: () => undefined
  })
}

/** Runs `leave --yes` on a host and stops its daemon. */
async function leaveMesh(host: TestHost): Promise<Progress[]> {
  const progress = await collect(departureOf(host).leave(true))
  await host.close()
  return progress
}

function texts(progress: readonly Progress[]): string {
  return progress.map((row) => ('text' in row ? row.text : '')).join('\n')
}

test('remaining members tell a returning host to stop the VIOLINs of an owner that left', async () => {
  await using stack = new AsyncDisposableStack()
  const [stays, owner, away] = (await meshOf(['princeton', 'purdue', 'washington'], stack)) as [
    TestHost,
    TestHost,
    TestHost
  ]
  await collect(owner.topologies.apply(oneLan('net', ['purdue', 'washington']), true, 20_000))
  const id = (await owner.violins.show('net')).id as ViolinId
  await away.close()
  await until([owner], () => owner.mesh.members().length === 1)
  assert.match(
    texts(await leaveMesh(owner)),
    /washington did not get the version: .*; princeton will pass on the deletion/
  )
  await until([stays], () => stays.records.view.violins.get(id)?.ended != null)
  // A starting host dials the members that it knows, so it may learn of the deletion before its start ends.
  assert.deepEqual([...away.slices.specs.keys()], [id])
  const back = await startHost(away.dir, away.slices)
  stack.defer(() => back.close())
  await back.mesh.dial(stays.mesh.addresses(), AbortSignal.timeout(10_000)).catch(() => undefined)
  await back.reconciled(() => back.slices.specs.size === 0)
  assert.equal(stays.slices.specs.size, 0)
})

test('without other members, `leave` names the command that stops the remaining entities', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, away] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await away.close()
  await until([owner], () => owner.mesh.members().length === 0)
  const progress = texts(await leaveMesh(owner))
  assert.match(
    progress,
    /purdue did not get the version: .*; no other member .*; stop it there with `violin refuse net/
  )
  const back = await startHost(away.dir, away.slices)
  stack.defer(() => back.close())
  await back.reconciled(() => back.slices.specs.size === 1)
  await back.api.refuse({ owner: 'net', undo: false, everywhere: false })
  await back.reconciled(() => back.slices.specs.size === 0)
})

test('a host whose leave is interrupted accepts entities again', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['purdue']), true, 20_000))
  const departure = departureOf(host)
  const { id } = host.host.identity
  const drains = (): boolean => host.records.view.members.get(id)?.body.draining === true
  for await (const row of departure.leave(true)) {
    assert.match(texts([row]), /net\/vhost1 cannot move: the topology file pins it to this host/)
    assert.ok(departure.draining && drains())
    break
  }
  assert.ok(!departure.draining && !drains())
  assert.equal(host.slices.specs.size, 1)
})

test('an error about a VIOLIN whose owner left names the command that stops it here', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, host] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['purdue']), true, 20_000))
  const { identity } = owner.host
  await publishHostRecord(owner.host, owner.records, { addresses: [], draining: true, left: true })
  await until([host], () => host.records.view.members.get(identity.id)?.body.left === true)
  await assert.rejects(collect(host.topologies.delete('net', 5_000)), (error) => {
    assert.ok(error instanceof ViolinError)
    assert.match(`${error.message}; ${error.remedy}`, /princeton, which left the mesh; .*violin refuse net/)
    return true
  })
})

test('apply reports entities on a draining host, and places no others there', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner] = (await meshOf(['princeton'], stack)) as [TestHost]
  const net = oneLan('net', ['princeton'])
  await collect(owner.topologies.apply(net, true, 20_000))
  await publishHostRecord(owner.host, owner.records, {
    addresses: owner.mesh.addresses(),
    draining: true,
    left: false
  })
  const [row] = await hosts(owner)
  assert.deepEqual([row?.name, row?.draining], ['princeton', true])
  const said = texts(await collect(owner.topologies.apply(net, true, 20_000)))
  assert.match(said, /vhost1 stays on princeton, which is draining: .* wait for `violin drain --off`/)
  assert.doesNotMatch(said, /when that is back/)
  // An error about a new entity names the draining host.
  await assert.rejects(
    collect(owner.topologies.apply(oneLan('more', ['princeton']), true, 20_000)),
    /^ViolinError: vhost1 cannot run on princeton, which is draining$/
  )
  await assert.rejects(
    collect(owner.topologies.apply(unpinned('more'), true, 20_000)),
    /^ViolinError: no host can run vhost1 \(princeton is draining\)$/
  )
})

test('`leave --yes` waits while entities keep moving, and stops only one that does not', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  const here = ['a', 'b', 'c', 'stuck']
  const spec = { entities: here.map((name) => ({ name, kind: 'host', driver: 'netns', hosts: ['other'] })) }
  const arrival = { name: 'stuck', state: 'pending', reason: '' }
  const sentFiles = new SentFiles()
  const watchers = new Set<() => void>()
  const watch = (notify: () => void) => watchers.add(notify).delete.bind(watchers, notify)
  const view = {
    violins: new Map([['id', { id: 'id', name: 'net', spec }]]),
    members: new Map([['other', { body: { draining: false } }]])
  }
  const leaving = new Departure({
    host: { identity: { id: 'self' } },
    // A revoked host publishes nothing.
    records: { view, set: { isRevoked: () => true }, onChange: watch },
    reconciler: {
      entitiesToRun: () => here,
      keptHere: () => [],
      sharedHere: () => [],
      violins: { watch, configured() {} }
    },
    sentFiles,
    statuses: { of: () => ({ entities: [arrival] }) },
    violins: { listWithOneOwnerKey: () => [] },
    mesh: { members: () => ['other'], isMember: () => true, addresses: () => [] }
  } as never).leave(true)
  const nextAfter = async (
    ms: number,
    hasMoved: boolean,
    send?: (chunk: Uint8Array) => void
  ): Promise<string> => {
    const next = leaving.next()
    await setImmediate()
    send?.(new Uint8Array(2 ** 20))
    nowMs += ms
    t.mock.timers.tick(ms)
    if (hasMoved) here.shift()
    for (const notify of watchers) notify()
    return texts([(await next).value as Progress])
  }
  for (const name of ['a', 'b', 'c']) assert.equal(await nextAfter(100_000, true), `moved net/${name}`)
  arrival.reason = 'downloading the image x: 1 of 9 MiB'
  assert.equal(await nextAfter(100_000, false), `net/stuck: ${arrival.reason}`)
  const begin = () => sentFiles.begin('id' as ViolinId, 'stuck')
  // Each transfer fails, and the sixth no longer counts.
  for (const send of Array.from({ length: 5 }, begin))
    for (const mib of [1, 2])
      assert.equal(await nextAfter(100_000, false, send), `net/stuck: sent ${mib} MiB`)
  assert.equal(await nextAfter(120_000, false, begin()), 'net/stuck did not move: stopped')
  assert.equal(await nextAfter(0, false), 'giving up the files of net/stuck')
})

test('the use of an ephemeral invite stays free after the record of the departure has expired', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [server] = (await meshOf(['server'], stack)) as [TestHost]
  const { token } = await server.invites.create({
    expiresMs: 3600_000,
    uses: 1,
    role: 'member',
    ephemeralMs: 30_000
  })
  const join = (name: string): Promise<unknown> =>
    joinMesh(`${server.dir}-${name}`, token, { name, listen: ['/ip4/127.0.0.1/tcp/0'] })
  await join('first')
  const first = stack.adopt(await startHost(`${server.dir}-first`), (host) => host.close())
  await leaveMesh(first)
  // Anti-entropy omits records that expire so soon, and gossip may not have started yet.
  await server.records.add(first.records.membership.hostRecords().map(({ bytes }) => bytes))
  assert.equal(server.peers.stateOf(first.mesh.self), 'left')
  const later = server.records.now + 120_000
  t.mock.getter(server.records, 'now', () => later)
  await publishHostRecord(server.host, server.records, {
    addresses: server.mesh.addresses(),
    draining: true,
    left: false
  })
  assert.ok(!server.records.view.members.has(first.mesh.self))
  await join('second')
  await assert.rejects(join('third'), /used up/)
})

test('a host that has left is not dialled, and its addresses are forgotten', async () => {
  await using stack = new AsyncDisposableStack()
  const [, leaving, stays] = (await meshOf(['princeton', 'purdue', 'chicago'], stack)) as [
    TestHost,
    TestHost,
    TestHost
  ]
  const { self } = leaving.mesh
  const port = Number(leaving.mesh.addresses()[0]?.split('/')[4])
  await leaveMesh(leaving)
  await until([stays], () => stays.peers.stateOf(self) === 'left' && !stays.mesh.isMember(self))
  let dials = 0
  await using successor = createServer((socket) => {
    dials++
    socket.destroy()
  })
  await once(successor.listen(port, '127.0.0.1'), 'listening')
  await assert.rejects(stays.peers.connect(self), { code: 'nobody-reachable' })
  assert.equal(dials, 0)
  await stays.close()
  const store = stack.adopt(await openStore(`${stays.dir}/store`), (one) => one.close())
  assert.deepEqual(withLastGood(store, self, []), [])
})

/** Returns an admin and an ephemeral member `ci`. */
async function withRunner(stack: AsyncDisposableStack): Promise<[TestHost, TestHost]> {
  const [server] = (await meshOf(['server'], stack)) as [TestHost]
  const request = { expiresMs: 24 * 3600_000, uses: 1, role: 'member', ephemeralMs: 600_000 } as const
  const { token } = await server.invites.create(request)
  await joinMesh(`${server.dir}-ci`, token, { name: 'ci', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const ci = stack.adopt(await startHost(`${server.dir}-ci`), (host) => host.close())
  await ci.mesh.dial(server.mesh.addresses(), AbortSignal.timeout(10_000))
  await until([server, ci], () => [server, ci].every(({ records }) => records.view.members.size === 2))
  return [server, ci]
}

/** Moves the clock of a host ahead, as if its daemon had run meanwhile. */
function skipMinutes(t: TestContext, { records }: TestHost, minutes: number): void {
  const later = records.now + minutes * 60_000
  t.mock.getter(records, 'now', () => later)
  t.mock.getter(records, 'clockIsWrong', () => false)
  for (let tick = 0; tick < 10; tick++) records.tick()
}

test('an absent ephemeral host is revoked by its name', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [server, ci] = await withRunner(stack)
  await ci.close()
  await until([server], () => server.mesh.members().length === 0)
  // An expired record stays in the set for ten minutes.
  skipMinutes(t, server, 16)
  assert.equal((await server.revocations.revoke('ci', false, true)).id, ci.mesh.self)
  skipMinutes(t, server, 60)
  assert.ok(server.records.membership.admits(ci.mesh.self, ci.host.chain.bytes))
  await server.revocations.revoke('ci')
  assert.ok(!server.records.membership.admits(ci.mesh.self, ci.host.chain.bytes))
})

test('the VIOLINs of an ephemeral host stop when it leaves by its absence', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [server, ci] = await withRunner(stack)
  await collect(ci.topologies.apply(oneLan('job', ['server']), true, 20_000))
  const id = (await ci.violins.show('job')).id as ViolinId
  await ci.close()
  await until([server], () => server.mesh.members().length === 0)
  skipMinutes(t, server, 9)
  assert.deepEqual(server.reconciler.entitiesToRun(id), ['vhost1'])
  for (const minutes of [7, 60]) {
    skipMinutes(t, server, minutes)
    assert.deepEqual(server.reconciler.entitiesToRun(id), [])
    await server.reconciled(() => server.slices.specs.size === 0)
  }
})
