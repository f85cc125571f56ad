/** A member succeeds a founder of release 0.2.0, while another member runs the previous release. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, nearMs, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const reaches = (host: LabHost, address: string): Promise<unknown> =>
  until(
    'an answer',
    () => host.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )
const onH3 = (machines: readonly string[]): string =>
  JSON.stringify({
    name: 'far',
    lans: { lan: { subnet: '10.1.0.0/24', vswitch: ['h3'] } },
    hosts: Object.fromEntries(machines.map((name) => [name, { lan: 'lan', driver: 'netns', on: 'h3' }]))
  })

test('a successor takes over what release 0.2.0 stored, and starts after a rollback', async () => {
  using release = unpackRelease('0.2.0')
  using previous = unpackRelease(oldestPeer)
  await using lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  const h3 = lab.host('h3')
  for (const host of lab.hosts) {
    host.program = release.program
    mkdirSync(host.folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const restart = async (host: LabHost, program: string): Promise<void> => {
    await host.stopDaemon()
    host.program = program
    await host.startDaemon()
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  for (const host of [h2, h3])
    await host.violin('network', 'join', token, '--name', host.name, '--via', h1.address)
  await apply(h1, onH3(['m1']))
  await h1.stopDaemon()
  const file = join(h2.folder, 'recovery')
  h1.program = violinProgram()
  await h1.violin('backup', file)
  await restart(h1, release.program)
  await apply(h1, onH3(['m1', 'm2']))
  const { version } = await show(h1, 'far')
  await Promise.all(lab.hosts.map((host) => host.killAll()))
  h2.program = violinProgram()
  await h2.startDaemon()

  const { stdout, stderr } = succeeded(await h2.runViolin(['restore', file]))
  assert.match(stdout, /^it owns home$/m)
  assert.match(stderr, /^far waits until h3 confirms/m)

  h3.program = previous.program
  await h3.startDaemon()
  const far = await until(
    'the takeover',
    () => show(h3, 'far'),
    (shown) => shown.version > version
  )
  assert.equal(far.entities.length, 2)
  await h3.violin('network', 'leave', 'home')
  await h2.violin('revoke', 'h1', '--yes')
  await until(
    'the revocation',
    () => h3.violin('hosts'),
    (text) => !/^h1 /m.test(text)
  )
  await h3.violin('wait', 'far', '--for', 'running')
  await h3.violin('network', 'join', 'home')
  await reaches(h3, '10.84.3.2')
  await restart(h2, previous.program)
  // The daemon serves commands before it has replaced the slice of the other release.
  await until(
    'a ping',
    () => h2.runViolin(['ping', 'h3']),
    ({ status }) => status === 0
  )
})
