/** Stops and starts an entity, without effects on others. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { argumentsOf } from '#test-mesh/processes.ts'
import { vmDriver } from '../../support/drivers.ts'
import { failed, unanswered } from '../../support/failures.ts'
import { apply, exec, inside, sharedMesh, refused, show, succeeded, workload } from '../../support/world.ts'

const lab = await sharedMesh()
const home = lab.host('p1')
const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
  lan2: { subnet: 10.0.1.0/24 }
hosts:
  a: { lan: lan1, on: p1 }
  b: { lan: lan2, on: p2 }
  m: { lan: lan1, on: p2, driver: ${vmDriver} }
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }] }
`

async function stateOf(entity: string): Promise<string | undefined> {
  return (await show(home, 'net')).entities.find(({ name }) => name === entity)?.state
}

test('a stopped router stays stopped on all its hosts until it is started', async () => {
  await apply(home, topology)
  await inside(home, 'net/a', 'ping', '-c', '1', '-W', '10', 'b')
  await inside(home, 'net/a', 'touch', '/tmp/before')
  const before = (await show(home, 'net')).entities.find(({ name }) => name === 'r')
  succeeded(await home.runViolin(['stop', 'net/r']))
  assert.equal(await stateOf('r'), 'stopped')
  assert.equal((await show(home, 'net')).state, 'running', 'what was stopped is not missed')
  unanswered(await exec(home, 'net/a', 'ping', '-c', '1', '-W', '1', 'b'))
  assert.equal((await exec(home, 'net/r', 'true')).status, 125)
  succeeded(await home.runViolin(['start', 'net/r']))
  const now = (await show(home, 'net')).entities.find(({ name }) => name === 'r')
  assert.deepEqual(
    now?.nics.map(({ ips }) => ips),
    before?.nics.map(({ ips }) => ips)
  )
  await inside(home, 'net/a', 'ping', '-c', '3', '-W', '10', 'b')
  await inside(home, 'net/a', 'ls', '/tmp/before')
})

test('restart uses the image, and apply starts stopped entities', async () => {
  await inside(home, 'net/b', 'touch', '/tmp/gone')
  succeeded(await home.runViolin(['restart', 'net/b']))
  failed(await exec(home, 'net/b', 'ls', '/tmp/gone'), /No such file/)
  succeeded(await home.runViolin(['stop', 'net/b']))
  const planned = succeeded(await home.runViolin(['plan', '-'], { input: topology })).stdout
  assert.match(planned, /restart.*b.*it was stopped/)
  await apply(home, topology)
  assert.equal(await stateOf('b'), 'running')
  refused(await home.runViolin(['stop', 'net/c']), /net has no machine c; choose one of a, b, m, r/)
})

test('a stopped virtual machine boots from its image when it is started', async () => {
  const host = lab.host('p2')
  const machines = (): number[] =>
    workload(host).filter((pid) => /(linux\.uml|qemu-system-x86_64)$/.test(argumentsOf(pid)[0] ?? ''))
  await inside(home, 'net/m', 'touch', '/tmp/gone')
  await inside(home, 'net/m', 'ping', '-c', '1', '-W', '10', 'b')
  assert.notDeepEqual(machines(), [])
  succeeded(await home.runViolin(['stop', 'net/m']))
  assert.deepEqual([await stateOf('m'), machines()], ['stopped', []])
  assert.equal((await exec(home, 'net/m', 'true')).status, 125)
  unanswered(await exec(home, 'net/a', 'ping', '-c', '1', '-W', '1', 'm'))
  succeeded(await home.runViolin(['start', 'net/m']))
  failed(await exec(home, 'net/m', 'ls', '/tmp/gone'), /No such file/)
  // The first ping may wait for address resolution, which failed while m was off.
  await inside(home, 'net/a', 'ping', '-c', '3', '-W', '10', 'm')
  await inside(home, 'net/m', 'touch', '/tmp/gone')
  const before = machines()
  succeeded(await home.runViolin(['restart', 'net/m']))
  failed(await exec(home, 'net/m', 'ls', '/tmp/gone'), /No such file/)
  await inside(home, 'net/m', 'ping', '-c', '1', '-W', '10', 'b')
  assert.deepEqual(
    machines().filter((pid) => before.includes(pid)),
    []
  )
})
