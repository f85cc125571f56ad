import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { idPointerKey, namePointerKey, verifyPointer } from '#core/records/pointer.ts'
import { crypto } from '#daemon/local/crypto.ts'
import type { Show } from '#api/results.ts'
import { collect, meshOf, oneLan, type TestHost } from '../../daemon/hosts.ts'

type Five = [TestHost, TestHost, TestHost, TestHost, TestHost]
const timeoutSignal = (): AbortSignal => AbortSignal.timeout(20_000)

/** Looks a VIOLIN up until the answer is as expected: the DHT adds a member only after a ping. */
async function findUntil(
  at: TestHost,
  wanted: string,
  good: (shown: Show | null) => boolean
): Promise<Show | null> {
  for (const signal = timeoutSignal(); ; await setTimeout(20, undefined, { signal })) {
    const shown = await at.pointers.find(wanted)
    if (good(shown)) return shown
  }
}

test('a host outside of a VIOLIN finds its hosts by id or name@owner, and nothing else of it', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'washington', 'chicago', 'seattle']
  const [owner, in1, in2, out, far] = (await meshOf(names, stack)) as Five
  await collect(owner.topologies.apply(oneLan('net', ['purdue', 'washington']), true, 20_000))
  const { id } = await owner.violins.show('net')
  await owner.pointers.publishAll()
  for (const [at, wanted] of [
    [out, 'net@princeton'],
    [far, id],
    [far, `net@${owner.host.identity.id}`]
  ] as const) {
    const shown = await findUntil(at, wanted, (one) => one !== null)
    assert.deepEqual(
      [shown?.id, shown?.name, shown?.owner, shown?.state],
      [id, 'net', 'princeton', 'running']
    )
    assert.deepEqual(new Set(shown?.hosts), new Set(['princeton', 'purdue', 'washington']))
    assert.deepEqual([shown?.lans, shown?.entities], [[], []])
    assert.deepEqual(at.records.set.violins(), [])
  }
  assert.equal(await out.pointers.find('other@princeton'), null)
  assert.equal(await out.pointers.find('net@nobody'), null)
  assert.equal(await out.pointers.find('net'), null)
  // Two of the three hosts in the pointer stop; the third still answers.
  await owner.close()
  await in1.close()
  const shown = await findUntil(out, id, (one) => one !== null && one.stale.length > 0)
  assert.deepEqual([...(shown?.stale ?? [])].includes('princeton'), true)
  await in2.close()
  const silent = (error: unknown): boolean =>
    error instanceof ViolinError && error.code === 'nobody-reachable'
  await assert.rejects(out.pointers.find(id), silent)
})

test('deleting a VIOLIN ends its pointers, and only its owner can publish them', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'washington', 'chicago', 'seattle']
  const [owner, , , out, liar] = (await meshOf(names, stack)) as Five
  await collect(owner.topologies.apply(oneLan('net', ['purdue']), true, 20_000))
  const { id } = await owner.violins.show('net')
  await findUntil(out, id, (one) => one !== null)
  // Every node rejects pointers of other owners, even the publisher's own.
  await collect(liar.topologies.apply(oneLan('mine', ['seattle']), true, 20_000))
  await liar.pointers.publishAll()
  const own = await liar.mesh.getDhtValue(namePointerKey('mine', liar.host.identity.id), timeoutSignal())
  assert.ok(own !== null)
  for (const key of [idPointerKey(id as ViolinId), namePointerKey('net', owner.host.identity.id)])
    await assert.rejects(liar.mesh.putDhtValue(key, own, timeoutSignal()), ViolinError)
  await collect(owner.topologies.delete('net', 20_000))
  await owner.pointers.publishAll()
  for (const key of [idPointerKey(id as ViolinId), namePointerKey('net', owner.host.identity.id)]) {
    for (const signal = timeoutSignal(); ; await setTimeout(20, undefined, { signal })) {
      const value = await out.mesh.getDhtValue(key, signal)
      if (value !== null && verifyPointer(value, out.records.set.root, crypto)?.hosts === null) break
    }
  }
  assert.equal(await out.pointers.find(id), null)
})

test("finds a VIOLIN through its owner's host if the DHT has no pointer", async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'washington']
  const [owner, other, out] = (await meshOf(names, stack)) as [TestHost, TestHost, TestHost]
  // No host accepts any value, as if the DHT were empty.
  for (const { mesh } of [owner, other, out])
    mesh.setDhtValidator(
      () => false,
      () => 0
    )
  await collect(owner.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  const { id } = await owner.violins.show('net')
  for (const wanted of ['net@princeton', id]) {
    const shown = await out.pointers.find(wanted)
    assert.deepEqual([shown?.id, shown?.version, shown?.hosts], [id, 1, ['princeton']])
  }
  assert.equal(await out.pointers.find('net@purdue'), null)
  assert.equal(await out.pointers.find('ab'.repeat(32)), null)
  assert.equal(await out.pointers.deletionState('net@princeton'), null)
  await collect(owner.topologies.delete('net', 20_000))
  assert.equal(await out.pointers.find(id), null)
  // The owner's host knows which hosts ran it, and whether one still does.
  for (const wanted of ['net@princeton', id]) assert.equal(await out.pointers.deletionState(wanted), 'gone')
  assert.equal(await out.pointers.deletionState('never@princeton'), null)
})

test('a deleted VIOLIN counts as gone only after its hosts answered that it stopped', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'washington', 'chicago']
  const [owner, runner, out] = (await meshOf(names, stack)) as Five
  await collect(owner.topologies.apply(oneLan('net', ['purdue']), true, 20_000))
  runner.slices.remove = () => Promise.reject(new Error('it does not stop'))
  await assert.rejects(collect(owner.topologies.delete('net', 500)), /not gone everywhere/)
  assert.equal(await out.pointers.deletionState('net@princeton'), 'stopping')
  await owner.pointers.publishAll()
  const { id } = owner.violins.find('net', { alsoEnded: true })
  for (const signal = timeoutSignal(); ; await setTimeout(20, undefined, { signal })) {
    const value = await out.mesh.getDhtValue(idPointerKey(id), signal)
    if (value !== null && verifyPointer(value, out.records.set.root, crypto)?.hosts === null) break
  }
  await owner.close()
  const silent = (error: unknown): boolean =>
    error instanceof ViolinError && error.code === 'nobody-reachable' && /was deleted/.test(error.message)
  await assert.rejects(out.pointers.deletionState(id), silent)
})

test('an owner name shared by several hosts is reported as ambiguous', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['princeton', 'purdue', 'purdue', 'washington']
  const [out, owner, other, third] = (await meshOf(names, stack)) as Five
  await collect(owner.topologies.apply(oneLan('net', [owner.host.identity.id]), true, 20_000))
  await collect(third.topologies.apply(oneLan('net', ['washington']), true, 20_000))
  const ambiguous = (error: unknown): boolean => {
    assert.ok(error instanceof ViolinError)
    assert.deepEqual([error.code, error.message], ['ambiguous-name', '2 hosts are named purdue'])
    assert.match(error.remedy, /use the id instead/)
    return true
  }
  await assert.rejects(out.pointers.find('net@purdue'), ambiguous)
  assert.throws(() => out.violins.find('net@purdue'), ambiguous)
  // The local VIOLIN of the other purdue does not count as the requested one, nor does the owner's own.
  await collect(other.topologies.apply(oneLan('net', ['princeton']), true, 20_000))
  for (const { violins } of [out, owner, other]) assert.throws(() => violins.find('net@purdue'), ambiguous)
  assert.throws(() => out.violins.find('net@purdue', { alsoEnded: true }), ambiguous)
  const idOf = ({ violins }: TestHost): string => violins.find('net').id
  assert.equal(out.violins.find(`net@${other.host.identity.id}`).id, idOf(other))
  assert.equal((await out.pointers.find(`net@${owner.host.identity.id}`))?.id, idOf(owner))
  assert.equal((await out.pointers.find('net@washington'))?.id, idOf(third))
})

test('only a version with other hosts gets a new pointer', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [owner] = (await meshOf(['princeton', 'purdue'], stack)) as Five
  const { mock } = t.mock.method(owner.mesh, 'putDhtValue', async () => undefined)
  const versions = (): unknown[] =>
    mock.calls.map(
      ({ arguments: [, value] }) =>
        verifyPointer(value as Uint8Array, owner.records.set.root, crypto)?.version
    )
  for (const hosts of [['princeton'], ['princeton', 'princeton'], ['princeton', 'purdue']])
    await collect(owner.topologies.apply(oneLan('net', hosts), true, 20_000))
  assert.deepEqual(versions(), [1, 1, 3, 3])
})
