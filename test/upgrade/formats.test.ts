/** Release 0.2.0 introduced the record formats 2 to 6. Its host folders open whole, and its hosts run such records of today. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { type LabHost, violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, refused, show, succeeded, until } from '../e2e/world.ts'
import { buildRelease } from './release.ts'

/** A topology with words of the formats 2, 5 and 6. Its variables make the record large enough for format 4. */
const topology = (name: string, port: number): string => `
name: ${name}
driver: netns
threads: 2
placement: fixed
lans: { lan1: { subnet: 10.0.0.0/20, mtu: 1400, reliability: fec } }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1, env: { ${largeEnvironment()} } }
  b: { lan: lan1, on: h2, ip: 10.0.0.2, env: { ${largeEnvironment()} } }
  c: { lan: lan1, snapshot: 10m, env: { ${largeEnvironment()} } }
jetways: { web: { lan: lan1, mode: ports, ports: ["${port}:a:80"] } }
`

function largeEnvironment(): string {
  return Array.from({ length: 24 }, (_, i) => `KEY${i}: ${'x'.repeat(1_000)}`).join(', ')
}

async function contentOf(host: LabHost, name: string): Promise<object> {
  const { id, state, version, entities, jetways } = await show(host, name)
  return {
    ...{ id, state, version },
    entities: entities.map((entity) => [
      entity.name,
      entity.host,
      entity.state,
      entity.nics.map(({ ips }) => ips)
    ]),
    jetways: jetways.map((jetway) => [jetway.name, jetway.ip])
  }
}

test('records of release 0.2.0 run after an upgrade and a reboot, and its hosts run those of today', async () => {
  using release = buildRelease('0.2.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const [h1, h2] = [lab.host('h1'), lab.host('h2')]
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  await apply(h1, topology('old', 8080))
  // The upgraded owner signs the record once more, so that it no longer expires.
  const before = { ...(await contentOf(h1, 'old')), version: 2 }

  await h1.killAll()
  h1.program = violinProgram()
  await h1.startDaemon()
  await until(
    'the network as before',
    () => contentOf(h1, 'old'),
    (now) => isDeepStrictEqual(now, before)
  )
  const { stderr } = succeeded(await h1.runViolin(['apply', '-'], { input: topology('old', 8080) }))
  assert.match(stderr, /is unchanged/)

  await apply(h1, topology('new', 8081))
  for (const name of ['old', 'new']) {
    await inside(h1, `${name}/a`, 'ping', '-c', '2', '-w', '30', '10.0.0.2')
    assert.equal(await inside(h2, `${name}/b`, 'sh', '-c', 'echo ${#KEY23}'), '1000')
    assert.match(await inside(h2, `${name}/b`, 'ip', 'link', 'show', 'eth0'), /mtu 1400/)
  }
  // Only its slices restart a machine for a vNIC with an MTU.
  const restarts = async (machine: string, ...args: string[]): Promise<boolean> => {
    await inside(h1, machine, 'touch', '/root/note')
    const isAnnounced = succeeded(await h1.runViolin(['nic', ...args])).stderr.includes('loses its files')
    assert.equal(await inside(h1, machine, 'ls', '/root'), isAnnounced ? '' : 'note')
    return isAnnounced
  }
  assert.equal(await restarts('new/a', 'add', 'new/a', '--lan', 'lan1'), false)
  assert.equal(await restarts('new/b', 'add', 'new/b', '--lan', 'lan1'), true)
  // That release would run the machine without keeping its files.
  const input =
    'name: kept\ndriver: netns\nlans: { lan1: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: lan1, on: h2, keep: true } }\n'
  refused(await h1.runViolin(['apply', '-'], { input }), /older release, which does not know `keep:` of a/)
  refused(
    await h1.runViolin(['link', 'set', 'new/b:eth0', '--corrupt', '1%']),
    /h2 would not understand `corrupt: 1%` of b; upgrade violin there, or omit/
  )

  await inside(h1, 'new/b', 'touch', '/root/note')
  await h2.stopDaemon()
  h2.program = violinProgram()
  await h2.startDaemon()
  await h1.violin('wait', 'new', '--for', 'running')
  await inside(h1, 'new/b', 'ls', '/root/note')
  const { stdout } = succeeded(await h1.runViolin(['plan', '-', '--json'], { input: topology('new', 8081) }))
  assert.partialDeepStrictEqual(JSON.parse(stdout), {
    steps: [
      { name: 'a', kind: 'change' },
      { name: 'b', kind: 'restart' }
    ]
  })
  assert.equal(await restarts('new/b', 'remove', 'new/b', 'eth1'), true)
})
