import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isQuiet, mayBeQuiet } from '#core/records/quiet.ts'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { OwnRecord } from '#daemon/peers/own-record.ts'
import { collect, meshOf, oneLan, type TestHost, until } from '../hosts.ts'

const quiet = (): void => {}

test('a quiet host stays so until a VIOLIN with machines names it, which all hosts then learn', async () => {
  await using stack = new AsyncDisposableStack()
  const [a, b, c] = (await meshOf(['a', 'b', 'c'], stack)) as [TestHost, TestHost, TestHost]
  const { id } = b.host.identity
  const departure = { draining: false, left: false }
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  const own = stack.adopt(new OwnRecord({ ...b, departure, log }), (one) => one.close())
  await own.publish()
  assert.equal(b.records.isQuiet, false, 'a new host waits')
  await publishHostRecord(b.host, b.records, { ...departure, addresses: b.mesh.addresses(), isQuiet: true })
  assert.equal(await own.publish(), false, 'a restarted host keeps its record')
  await until([c], () => isQuiet(c.records.view, id))

  await collect(a.topologies.apply(oneLan('net', ['a', 'b']), true, 20_000))
  await until([c], () => !isQuiet(c.records.view, id))
  assert.equal(mayBeQuiet(c.records.view, c.host.identity.id), true)
})
