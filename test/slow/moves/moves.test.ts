/** Moves and other changes that wait while the VIOLIN changes again, or while a host does not react. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { Progress } from '#api/results.ts'
import { Adaptations } from '#daemon/moves/adaptations.ts'
import type { HostId } from '#core/base/ids.ts'
import { EntityChanges } from '#daemon/violins/entity-changes.ts'
import { RunStatePublisher } from '#daemon/runtime/run-state-publisher.ts'
import { collect, unpinned, meshOf, oneLan, type TestHost, until } from '../../daemon/hosts.ts'

type Four = [TestHost, TestHost, TestHost, TestHost]
const names = ['princeton', 'purdue', 'washington', 'chicago']
const timeoutMs = 20_000

/** Starts a mesh with vhost1 of a VIOLIN on purdue, owned by princeton. */
async function meshWithVhost(stack: AsyncDisposableStack): Promise<Four> {
  const hosts = (await meshOf(names, stack)) as Four
  await collect(hosts[0].topologies.apply(unpinned('net'), true, timeoutMs))
  await collect(hosts[0].moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'purdue', timeoutMs }))
  return hosts
}

/** Makes a host never run what it is told from now on. */
function makeUnresponsive({ slices }: TestHost): void {
  slices.ensure = () => new Promise(() => undefined)
}

/** Reads a stream until a version was signed; returns the rest of it. */
async function untilSigned(rows: AsyncIterable<Progress>): Promise<{ readonly ended: Promise<Progress[]> }> {
  const iterator = rows[Symbol.asyncIterator]()
  assert.match(JSON.stringify((await iterator.next()).value), /is stored/)
  const ended = collect({ [Symbol.asyncIterator]: () => iterator })
  ended.catch(() => undefined)
  return { ended }
}

function refusal(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof ViolinError)
    assert.match(error.message, message)
    assert.equal(error.code, code)
    return true
  }
}

test('a waiting move ends at once when the entity is moved, stopped or deleted meanwhile', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, , washington, chicago] = await meshWithVhost(stack)
  const { topologies, moves } = owner
  const power = new EntityChanges(owner)
  makeUnresponsive(washington)
  // A change that waited for this would exceed the time limit of the test.
  const neverMs = 3_600_000
  const moving = (): ReturnType<typeof untilSigned> =>
    untilSigned(moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'washington', timeoutMs: neverMs }))
  const changed = refusal('refused', /^net was changed again \(version \d+\)$/)

  const first = await moving()
  await collect(moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'purdue', timeoutMs }))
  await assert.rejects(first.ended, changed)

  const second = await moving()
  await power.power({ violin: 'net', entity: 'vhost1', on: false, timeoutMs })
  await assert.rejects(second.ended, changed)
  await power.power({ violin: 'net', entity: 'vhost1', on: true, timeoutMs: 1 }).catch(() => undefined)

  // A change of a link does not end the move.
  const third = await moving()
  const link = { entity: 'vhost1', nic: 'eth0', set: { delayUs: 5_000 } }
  await assert.rejects(
    power.link({ ...link, violin: 'net', timeoutMs: 1 }),
    refusal('timeout', /applied version/)
  )
  // The hosts do not react, so the deletion times out as well.
  const end = (name: string): Promise<void> =>
    assert.rejects(collect(topologies.delete(name, 1)), refusal('timeout', /not gone/))
  const deleted = (name: string): typeof changed => refusal('refused', new RegExp(`^${name} was deleted$`))
  await end('net')
  await assert.rejects(third.ended, deleted('net'))

  await collect(topologies.apply(oneLan('two', ['chicago']), true, timeoutMs))
  makeUnresponsive(chicago)
  const linking = assert.rejects(power.link({ ...link, violin: 'two', timeoutMs: neverMs }), deleted('two'))
  await end('two')
  await linking
})

test('a move names hosts that still run the former copy or do not answer', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, purdue, washington] = await meshWithVhost(stack)
  const { moves } = owner
  makeUnresponsive(purdue)
  await assert.rejects(
    collect(moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'washington', timeoutMs: 5_000 })),
    refusal('timeout', /^vhost1 runs on washington, and after 5 s still on purdue$/)
  )
  assert.equal(washington.slices.specs.size, 1)
  // The former host is unreachable now.
  await purdue.close()
  const rows = await collect(
    moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'washington', timeoutMs })
  )
  const last = rows.at(-1)
  assert.ok(last?.kind === 'done')
  assert.match(
    last.text,
    /^vhost1 runs on washington .*, and on no other host that answers \(no answer from purdue, which may run it\)$/
  )
})

test('the owner moves a vSwitch to the host with the shortest paths, unless the file fixes the placement', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf(names.slice(0, 3), stack)
  const [owner] = hosts as [TestHost]
  const self = owner.host.identity.id
  const positions = new Map(hosts.map(({ host }) => [host.identity.id, 0]))
  owner.peers.coordinates.of = (host) =>
    Promise.resolve({
      position: [positions.get(host) ?? 0, 0, 0, 0],
      heightMs: 0,
      error: 0,
      measurements: 10
    })
  const wanted = oneLan('net', names.slice(0, 3))
  await collect(owner.topologies.apply(wanted, true, timeoutMs))
  const first = (): HostId | undefined => owner.violins.find('net').spec?.lans[0]?.hosts[0]
  // The two others are now close to each other, and far from the host of the vSwitch.
  for (const host of positions.keys()) positions.set(host, host === first() ? 100 : 0)
  const farHost = first()
  const adaptations = new Adaptations({ ...owner, self })
  const checkFor = async (from: number, to: number): Promise<void> => {
    for (let minute = from; minute <= to; minute++) await adaptations.check(minute * 60_000)
  }
  await collect(owner.topologies.apply({ ...wanted, placement: 'fixed' }, true, timeoutMs))
  await checkFor(0, 30)
  assert.equal(first(), farHost)
  await collect(owner.topologies.apply(wanted, true, timeoutMs))
  await checkFor(31, 40)
  assert.equal(first(), farHost)
  await checkFor(41, 41)
  assert.notEqual(first(), farHost)
  const events = owner.eventLog.ofViolin(owner.violins.find('net').id).map(({ kind }) => kind)
  assert.ok(events.includes('adapted') && !events.includes('not-adapted'), events.join())
})

test('a new host of a machine learns where it runs before claiming it, and signs the claim before using it', async (t) => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf([...names, 'seattle'], stack)
  const [owner] = hosts as [TestHost]
  await collect(owner.topologies.apply(unpinned('net'), true, timeoutMs))
  const { id } = owner.violins.findOwned('net')
  const runner = owner.violins.findOwned('net').spec?.entities[0]?.hosts[0] as HostId
  const knowsRunner = ({ records }: TestHost): boolean =>
    records.view.runs.get(id)?.get(runner)?.body.entities.length === 1
  await until([owner], () => knowsRunner(owner))
  const stranger = hosts.find((host) => !owner.records.isHolder(id, host.host.identity.id))
  assert.ok(stranger !== undefined)
  // Records travel in the order of their authors' random keys. Those before the version are dropped: here all of them.
  const { set } = stranger.records
  const merge = set.merge.bind(set)
  let hasVersion = false
  set.merge = (bytes, now, isWanted) =>
    merge(bytes, now, (record) => (record.kind !== 'runs' || hasVersion) && isWanted?.(record) !== false)
  let claimedBlindly = false
  stranger.records.onChange(() => {
    hasVersion = set.hasViolin(id)
    claimedBlindly ||= stranger.reconciler.entitiesToRun(id).length > 0 && !knowsRunner(stranger)
  })
  let usedUnsigned = false
  stranger.slices.watchers.add(() => {
    const signed = stranger.records.view.runs.get(id)?.get(stranger.host.identity.id)?.body.entities ?? []
    const used = stranger.slices.specs.get(id)?.entities ?? []
    usedUnsigned ||= used.some(({ claim }) => claim !== signed[0]?.claim)
  })
  // Stands for a busy host, which publishes late.
  t.mock.method(RunStatePublisher.prototype, 'publishNow', () => undefined)
  await collect(
    owner.moves.moveEntity({ violin: 'net', entity: 'vhost1', to: stranger.host.identity.name, timeoutMs })
  )
  assert.deepEqual({ claimedBlindly, usedUnsigned }, { claimedBlindly: false, usedUnsigned: false })
})

test('an apply adds no spare host whose outdated claim would stop the running machine', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, former, other] = (await meshOf(['a', 'b', 'c'], stack)) as [TestHost, TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['a']), true, timeoutMs))
  const { id } = owner.violins.find('net')
  // A host that an earlier version has dropped signs no further record.
  const { chain, identity } = former.host
  const { now } = former.records
  const entities = [{ name: 'vhost1', claim: 2, state: 'running', reason: '' }] as const
  const body = { violin: id, entities, switches: [] }
  const times = { issuedAt: now, expiresAt: (now + 60_000) as typeof now }
  const stale = former.records.sign({ kind: 'runs', version: 1, ...times, body, chain }, identity.host)
  await owner.records.add([stale.bytes])

  await collect(owner.topologies.apply(unpinned('net'), true, timeoutMs))
  const events = owner.eventLog.ofViolin(id).map(({ text }) => text)
  assert.equal(events.filter((text) => text === 'vhost1 is running').length, 1, events.join('\n'))
  const [vhost] = owner.violins.find('net').spec?.entities ?? []
  assert.deepEqual(vhost?.hosts, [owner.host.identity.id, other.host.identity.id])
})

test('a waiting move ends when its target is revoked', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, , washington] = await meshWithVhost(stack)
  makeUnresponsive(washington)
  const { ended } = await untilSigned(
    owner.moves.moveEntity({ violin: 'net', entity: 'vhost1', to: 'washington', timeoutMs })
  )
  await owner.revocations.revoke('washington')
  await assert.rejects(ended, refusal('refused', /^washington is no longer a member/))
})
