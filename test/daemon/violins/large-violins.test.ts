import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { WallTime } from '#core/base/ids.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import type { Topology } from '#core/spec/spec.ts'
import { crypto } from '#daemon/local/crypto.ts'
import { signingKeyFor } from '#daemon/peers/owner-keys.ts'
import { TaskThread } from '#daemon/records/task-thread.ts'
import { mapInTurns } from '#daemon/records/map-in-turns.ts'
import { parseTopology } from '#topology/parse.ts'
import { collect, meshOf, oneLan, type TestHost, until } from '../hosts.ts'

/** Returns a topology with 5,000 vNICs. */
function large(on: string): Topology {
  const lans = Object.fromEntries(
    Array.from({ length: 50 }, (_, n) => [`l${n}`, { subnet: `10.${n}.0.0/16` }])
  )
  const hosts = { h: { count: 100, on, nics: Object.keys(lans) } }
  const text = JSON.stringify({ name: 'net', driver: 'netns', lans, hosts })
  return parseTopology(text, { file: 'net.yaml', readFile: () => assert.fail() })
}

test('no main thread places or verifies a large VIOLIN, and its versions arrive', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  const verify = t.mock.method(crypto, 'verify')
  const sha256 = t.mock.method(crypto, 'sha256')
  assert.ok((await owner.topologies.plan(large('two'))).steps.length >= 150)
  await collect(owner.topologies.apply(large('two'), false, 20_000))
  await until([other], () => other.records.view.violins.size === 1)
  const { record } = other.violins.find('net')
  assert.ok(record.bytes.length > maxRecordBytes)
  assert.equal(record.hash, owner.violins.find('net').record.hash)
  assert.ok(verify.mock.calls.every(({ arguments: [, bytes] }) => bytes.length <= maxRecordBytes))
  assert.ok(sha256.mock.calls.every(({ arguments: [bytes] }) => !Buffer.from(bytes).includes('violin rank')))
  t.mock.reset()

  for (let count = 0; count < 2; count++)
    await owner.changes.change('net', (spec) => ({ ...spec, entities: spec.entities.slice(1) }))
  await until([other], () => other.violins.find('net').spec?.entities.length === 98)
  await assert.rejects(owner.topologies.plan(large('three')), { name: 'ViolinError', message: /three/ })
})

test('a draft never replaces a version that has arrived since it was made', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner] = (await meshOf(['one'], stack)) as [TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['one']), false, 20_000))
  const { record } = owner.violins.find('net')
  const { signer } = signingKeyFor(owner.host.ownerKeys, null)
  // The hash orders records of one version, so about half of these would win.
  for (let ms = 1; ms <= 16; ms++) {
    const draft = { ...record, issuedAt: (record.issuedAt + ms) as WallTime }
    await assert.rejects(owner.records.publish(draft, signer), /at the same time/)
  }
})

test('a thread that crashes fails its task, and the next task gets a new thread', async () => {
  const thread = new TaskThread(new URL('data:text/javascript,throw new Error("no memory")'))
  for (let count = 0; count < 2; count++)
    await assert.rejects(thread.run('verifyRecord', new Uint8Array(), '' as never), /no memory/)
})

test('other work runs between the turns of a long list', async (t) => {
  let now = 0
  let hasRun = false
  t.mock.method(performance, 'now', () => now)
  setImmediate(() => (hasRun = true))
  const seen = await mapInTurns([30, 30, 30], (ms) => {
    now += ms
    return hasRun
  })
  assert.deepEqual(seen, [false, false, true])
})
