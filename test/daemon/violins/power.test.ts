import assert from 'node:assert/strict'
import { test } from 'node:test'
import { EntityChanges } from '#daemon/violins/entity-changes.ts'
import { collect, meshOf, oneLan, startHost, type TestHost, until } from '../hosts.ts'

test('a stop succeeds only after the host of the machine has carried it out', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', ['one', 'two']), true, 20_000))
  const runs = () => [...owner.records.view.violins.values()][0]?.runs
  await until([owner], () => runs()?.has(other.host.identity.id) === true)
  await other.close()
  const changes = new EntityChanges(owner)
  const stop = (timeoutMs: number) => changes.power({ violin: 'net', entity: 'vhost2', on: false, timeoutMs })
  await assert.rejects(stop(3_000), /vhost2 is not stopped after/)
  const back = stack.adopt(await startHost(other.dir, other.slices), (one) => one.close())
  back.reconciler.reconcile()
  await back.mesh.dial(owner.mesh.addresses(), AbortSignal.timeout(10_000))
  await stop(60_000)
  assert.deepEqual(
    [...back.slices.specs.values()].flatMap(({ entities }) => entities),
    []
  )
})

test('one version stops several machines, and an unknown name stops none', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  await collect(hosts[0].topologies.apply(oneLan('net', ['one', 'two']), true, 20_000))
  const changes = new EntityChanges(hosts[0])
  const power = (entity: string[], on: boolean) =>
    changes.power({ violin: 'net', entity, on, timeoutMs: 60_000 })
  const machines = () =>
    hosts.flatMap(({ slices }) => [...slices.specs.values()].flatMap((one) => one.entities))
  await assert.rejects(power(['vhost1', 'vhost9'], false), /has no machine vhost9/)
  assert.deepEqual(await power(['vhost1', 'vhost2'], false), { version: 2 })
  assert.equal(machines().length, 0)
  assert.deepEqual(await power(['vhost1', 'vhost2'], true), { version: 3 })
  assert.equal(machines().length, 2)
})

test('a machine in place of a VIOLIN is answered with the name of its VIOLIN', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['one'], stack)) as [TestHost]
  await collect(host.topologies.apply(oneLan('net', ['one']), false, 20_000))
  assert.throws(() => host.violins.find('vhost1'), { code: 'unknown-violin', remedy: /^write net; / })
})

test('a start outlasts a change of another machine, and ends when a stop undoes it', async () => {
  await using stack = new AsyncDisposableStack()
  const [host] = (await meshOf(['one'], stack)) as [TestHost]
  await collect(host.topologies.apply(oneLan('net', ['one', 'one']), true, 20_000))
  const changes = new EntityChanges(host)
  const power = (entity: string, on: boolean) =>
    changes.power({ violin: 'net', entity, on, timeoutMs: 20_000 })
  await power('vhost1', false)
  host.slices.booting.add('vhost1').add('vhost2')
  const starting = power('vhost1', true)
  await power('vhost2', false)
  host.slices.boot('vhost1')
  assert.deepEqual(await starting, { version: 3 })
  await Promise.all([assert.rejects(power('vhost2', true), /changed again/), power('vhost2', false)])
})

test('a host with a stopped copy of a machine does not confirm a change of its link', async () => {
  const spec = { entities: [{ name: 'a', hosts: ['former', 'runner'], nics: [{ name: 'eth0' }] }] }
  const stopped = { holds: 2, runs: 2, entities: [{ name: 'a', state: 'stopped' }] }
  const ignore = (): void => undefined
  const changes = new EntityChanges({
    changes: { change: () => ({ version: 2, spec }), distributeInBackground: ignore, assertCurrent: ignore },
    statuses: { follow: () => [new Map([['former', stopped]])] }
  } as never)
  await assert.rejects(changes.link({ violin: 'net', entity: 'a', nic: 'eth0', timeoutMs: 0 }), {
    code: 'timeout'
  })
})
