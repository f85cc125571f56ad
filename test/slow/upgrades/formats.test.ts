/**
 * Release 0.2.0 introduced the record formats 2 to 6, 0.3.0 the formats 7 to 19, 0.4.0 the formats 20 to 22, and 0.5.0 the
 * formats 23 to 25. Their host folders open whole, and hosts of 0.5.0 run such records of today.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { connectApi } from '#api/client.ts'
import type { readTopology } from '#client/input/topology-file.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { isAnswered, unanswered } from '../../support/failures.ts'
import { apply, inside, nearMs, show, succeeded, until } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

/** A topology with words of the formats 2, 5 and 6. Its variables make the record large enough for format 4. */
const topology = `
name: old
driver: netns
threads: 2
placement: fixed
lans: { lan1: { subnet: 10.0.0.0/20, mtu: 1400, reliability: fec } }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1, env: { ${largeEnvironment()} } }
  b: { lan: lan1, on: h2, ip: 10.0.0.2, env: { ${largeEnvironment()} } }
  c: { lan: lan1, snapshot: 10m, env: { ${largeEnvironment()} } }
jetways: { web: { lan: lan1, mode: ports, ports: ["8080:a:80"] } }
`

function largeEnvironment(): string {
  return Array.from({ length: 24 }, (_, i) => `KEY${i}: ${'x'.repeat(1_000)}`).join(', ')
}

async function contentOf(host: LabHost, name: string): Promise<object> {
  const { id, state, version, entities, jetways } = await show(host, name)
  return {
    id,
    state,
    version,
    entities: entities.map((entity) => [
      entity.name,
      entity.host,
      entity.state,
      entity.nics.map(({ ips }) => ips)
    ]),
    jetways: jetways.map((jetway) => [jetway.name, jetway.ip])
  }
}

test('records of release 0.2.0 run after an upgrade and a reboot', async () => {
  using release = unpackRelease('0.2.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  await apply(h1, topology)
  // The upgraded owner signs the record once more, so that it no longer expires.
  const before = { ...(await contentOf(h1, 'old')), version: 2 }

  await rebootUpgraded(lab.hosts)
  await until(
    'the network as before',
    () => contentOf(h1, 'old'),
    (now) => isDeepStrictEqual(now, before)
  )
  const { stderr } = succeeded(await h1.runViolin(['apply', '-'], { input: topology }))
  assert.match(stderr, /is unchanged/)

  await inside(h1, 'old/a', 'ping', '-c', '2', '-w', '30', '10.0.0.2')
  assert.equal(await inside(h2, 'old/b', 'sh', '-c', 'echo ${#KEY23}'), '1000')
  assert.match(await inside(h2, 'old/b', 'ip', 'link', 'show', 'eth0'), /mtu 1400/)
})

/** With its random text, the record is large even when it is packed. */
const noise = ['a', 'b', 'c'].map(() => `env: { NOISE: x${randomBytes(15_000).toString('hex')} }`)

/** A topology with words of the formats 7, 9 to 12, and 17 to 19. */
const laterTopology = `
name: old
defaults: { driver: netns, keep: true }
lans: { lan1: { subnet: 10.0.0.0/24, switching: hub } }
hosts:
  a: { lan: lan1, on: h1, users: true, shared: { /shared: "" }, ${noise[0]} }
  b: { lan: lan1, on: h2, users: true, alias: B_1, wait: 1s, ${noise[1]} }
  c: { nics: [{ lan: lan1, link: { corrupt: 1% } }], on: h2, ${noise[2]} }
`

test('records of release 0.3.0 run after an upgrade and a reboot', async () => {
  using release = unpackRelease('0.3.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  for (const host of lab.hosts) {
    host.program = release.program
    // That release can write the names of a lab to the computer's /etc/hosts.
    writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  await lab.foundMesh()
  // Access rules are format 13, a role is format 8, and a checkpoint format 16.
  await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
  await h2.violin('network', 'join', 'home')
  await apply(
    h1,
    `${await h1.violin('network', 'export', 'home')}access: { rules: [{ from: h2, to: h1 }] }\n`
  )
  await apply(h1, laterTopology)
  await h1.violin('share', 'old', '--with', 'h2', '--role', 'operator')
  await inside(
    h1,
    'old/a',
    'sh',
    '-ec',
    'echo saved >/root/note; chown 1000 /root/note; echo common >/shared/note'
  )
  await h1.violin('checkpoint', 'old')
  await inside(h1, 'old/a', 'sh', '-c', 'echo later >/root/note')
  const before = await contentOf(h1, 'old')

  await rebootUpgraded(lab.hosts)
  await until(
    'the network as before',
    () => contentOf(h1, 'old'),
    (now) => isDeepStrictEqual(now, before)
  )
  const { stderr } = succeeded(await h1.runViolin(['apply', '-'], { input: laterTopology }))
  assert.match(stderr, /is unchanged/)
  const notes = 'cat /root/note /shared/note; stat -c %u /root/note'
  assert.equal(await inside(h2, 'old/a', 'sh', '-ec', notes), 'later\ncommon\n1000')
  await h1.violin('rollback', 'old', '--yes')
  assert.equal(await inside(h1, 'old/a', 'cat', '/root/note'), 'saved')
  await until(
    'the private network',
    () => h2.run(['ping', '-c', '1', '-W', '2', '10.84.3.1']),
    ({ status }) => status === 0
  )
  unanswered(await h1.run(['ping', '-c', '1', '-W', '2', '10.84.3.2']))
  await inside(h1, 'old/a', 'ping', '-c', '1', '-w', '30', 'B_1')
})

/** Applies a machine with `usr: host`, which is format 20. A new name for it is format 22. */
async function applyMachine(owner: LabHost, on: string, formerName: string, name: string): Promise<void> {
  const file = join(owner.folder, '../net.violin.yaml')
  const machine = `{ lan: lan1, driver: netns, usr: host, keep: true, on: ${on} }`
  writeFileSync(file, `name: on-${on}\nlans: { lan1: {} }\nhosts: { ${name}: ${machine} }`)
  // The client of today refuses a daemon of release 0.4.0, so each daemon gets the client of its own release.
  const source = join(owner.program, '../../src')
  const client = (await import(join(source, 'api/client.ts'))) as { connectApi: typeof connectApi }
  const reader = (await import(join(source, 'client/input/topology-file.ts'))) as {
    readTopology: typeof readTopology
  }
  const service = client.connectApi(owner.api)
  const read = await reader.readTopology(file, service)
  const renamed = { ...read, entities: read.entities.map((one) => ({ ...one, formerName })) }
  for await (const _ of service.apply({ topology: renamed, wait: true, timeoutMs: 60_000 })) continue
}

test('records of release 0.4.0 run after an upgrade and a reboot, and hosts of 0.5.0 run those of today', async () => {
  using release = unpackRelease('0.4.0')
  using previous = unpackRelease('0.5.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  for (const host of lab.hosts) await host.violin('settings', 'set', 'shareUsr', 'true')
  await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
  await h2.violin('network', 'join', 'home')
  const network = await h1.violin('network', 'export', 'home')
  // `sites:` is format 21.
  const permit = (rule: string): Promise<unknown> =>
    apply(h1, `${network}access: { sites: { h2: 192.168.7.0/24 }, rules: [${rule}] }\n`)
  const renameMachine = async (on: string): Promise<void> => {
    await applyMachine(h1, on, 'a', 'a')
    await inside(h1, `on-${on}/a`, 'sh', '-c', 'echo saved >/root/note')
    await applyMachine(h1, on, 'a', 'b')
  }
  const reaches = async (from: LabHost, address: string): Promise<boolean> =>
    isAnswered(await from.run(['ping', '-c', '1', '-W', '2', address]))
  await permit('{ from: h2, to: h1 }')
  await renameMachine('h1')
  const before = await contentOf(h1, 'on-h1')

  await h2.killAll()
  h2.program = previous.program
  await h2.startDaemon()
  await rebootUpgraded([h1])
  await until(
    'the network as before',
    () => contentOf(h1, 'on-h1'),
    (now) => isDeepStrictEqual(now, before)
  )
  await until('the private network', () => reaches(h2, '10.84.3.1'), Boolean)
  assert.equal(await reaches(h1, '10.84.3.2'), false)

  await permit('{ from: h1, to: h2 }')
  await until('the rule of today', () => reaches(h1, '10.84.3.2'), Boolean)
  await renameMachine('h2')
  for (const machine of ['on-h1/b', 'on-h2/b'])
    assert.equal(await inside(h1, machine, '/usr/bin/bash', '-c', 'cat /root/note'), 'saved')
})

/** A long queue is format 24, and a cost is format 25. */
const queuedTopology = (name: string): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, cost: 100 } }
hosts:
  a: { nics: [{ lan: lan1, link: { rate: 1gbit, queue: 20000 } }], on: h1, keep: true }
  b: { lan: lan1, on: h2 }
`

test('records of release 0.5.0 run after an upgrade and a reboot, and its hosts run those of today', async () => {
  using release = unpackRelease('0.5.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
  await h2.violin('network', 'join', 'home')
  // `routes:` is format 23.
  const access = 'access: { routes: { h2: 192.168.7.0/24 }, rules: [{ from: h2, to: h1 }] }\n'
  const network = (await h1.violin('network', 'export', 'home')) + access
  const files = [network, queuedTopology('old')]
  for (const file of files) await apply(h1, file)
  await inside(h1, 'old/a', 'sh', '-c', 'echo saved >/root/note')
  const before = await contentOf(h1, 'old')

  await rebootUpgraded([h1])
  await until(
    'the network as before',
    () => contentOf(h1, 'old'),
    (now) => isDeepStrictEqual(now, before)
  )
  for (const input of files)
    assert.match(succeeded(await h1.runViolin(['apply', '-'], { input })).stderr, /is unchanged/)
  assert.equal(await inside(h1, 'old/a', 'cat', '/root/note'), 'saved')
  await until(
    'the private network',
    () => h2.run(['ping', '-c', '1', '-W', '2', '10.84.3.1']),
    ({ status }) => status === 0
  )
  unanswered(await h1.run(['ping', '-c', '1', '-W', '2', '10.84.3.2']))

  await apply(h1, queuedTopology('new'))
  for (const name of ['old', 'new']) await inside(h1, `${name}/a`, 'ping', '-c', '1', '-w', '30', 'b')
})
