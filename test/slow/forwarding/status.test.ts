/** `ping`, `status`, `show` and `network show` agree with packets. Only h1 may run the vSwitch of `home`. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostPing, HostRow, NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, inside, jails, nearMs, refused, show, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const [h1, h2, h3, h4] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
await lab.foundMesh()

/** Returns the output on one line. */
async function textOf(host: LabHost, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await host.runViolin(args)
  return `${stdout}${stderr}`.replaceAll(/\s+/g, ' ')
}
const prints = (host: LabHost, command: string, text: RegExp): Promise<string> =>
  until(
    `${String(text)} from ${command}`,
    () => textOf(host, ...command.split(' ')),
    (output) => text.test(output),
    60_000
  )

test('`ping` says when the hosts share no vLAN', async () => {
  assert.match(await h1.violin('ping', 'h2'), /^frames: not tested, because the hosts share no vLAN$/m)
})

test('`ping` gets a reply in each VIOLIN, also from a machine without an address', async () => {
  await h1.violin('network', 'create', 'home', '--subnet', '10.84.3.0/24')
  for (const host of [h2, h3]) await host.violin('network', 'join', 'home')
  await apply(
    h1,
    `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [h1] } }
hosts: { a: { lan: lan1, on: h2 }, b: { lan: lan1, on: h3 }, c: { lan: lan1, on: h4, keep: true } }
`
  )
  await inside(h1, 'net/b', 'ip', 'address', 'flush', 'dev', 'eth0')
  const text = await textOf(h2, 'ping', 'h3')
  assert.match(text, /frames of home: direct, [^:]* reply from h3 to h2 on lan in /)
  assert.match(text, /frames of net: direct, [^:]* reply from b to a on lan1 in /)
  assert.match(await textOf(h2, 'ping', 'net/b'), /b: running on h3 .* reply from b to a /)
  await inside(h1, 'net/b', 'ip', 'link', 'set', 'eth0', 'down')
  refused(await h2.runViolin(['ping', 'net/b']), /the interface or the link of b is down/)
})

test('`ping` names the access rule that stops its frame', async () => {
  const rules = `
access:
  vswitch: [h1]
  rules:
    - { from: h3, to: h1, action: deny }
    - { from: [h2, h3], to: [h2, h3] }
`
  await apply(h1, (await h1.violin('network', 'export', 'home')) + rules)
  refused(await h3.runViolin(['ping', 'h1']), /ICMP from h3 to h1 is denied by rule 1 \(deny h3 to h1\)/)
  await prints(h2, 'ping h1', /denied because no access rule matches/)
  succeeded(await h2.runViolin(['ping', 'h3']))
})

test('a host whose frames pass is not called dead while the daemons have no connection', async () => {
  await h1.violin('share', 'net', '--with', 'h3', '--role', 'viewer')
  await h3.killDaemon()
  try {
    await prints(
      h2,
      'status',
      /3 alive, 1 frames-only.*frames of h3 pass, but the daemons have no connection/
    )
    const { path, frames } = (await h2.json('ping', 'h3')) as HostPing
    assert.deepEqual([path, ...frames.map(({ ping }) => ping?.result)], ['none', 'passed', 'passed'])
    assert.match(await textOf(h2, 'show', 'net'), /^net is running frames of h3 pass, .* b running h3 /)
    assert.match(await textOf(h2, 'share', 'net'), /h3 viewer \(pending\) h1 frames-only/)
    assert.match(await textOf(h2, 'network', 'show', 'home'), /frames of h3 pass, .* h3 \S+ \S+ direct /)
  } finally {
    await h3.startDaemon()
  }
})

test('a revoked host stops its machines, keeps their files, and says why', async () => {
  await inside(h1, 'net/c', 'sh', '-c', 'echo kept >/root/note')
  await h1.violin('revoke', 'h4', '--yes')
  await until(
    'the end of its slice',
    () => Promise.resolve(jails(h4)),
    ({ length }) => length === 0
  )
  for (const command of [['list'], ['show', 'net'], ['status']])
    assert.match(await textOf(h4, ...command), /this host was revoked, so it runs no machines/)
  const notes = globSync(join(h4.folder, 'kept/**/note'))
  assert.deepEqual(
    notes.map((path) => readFileSync(path, 'utf8')),
    ['kept\n']
  )
})

test('all reports name a vLAN without a vSwitch, and none waits for the host that is off', async () => {
  writeFileSync(join(h2.folder, 'settings.json'), JSON.stringify({ metrics: '127.0.0.1:9478', netns: true }))
  await h2.stopDaemon()
  await h2.startDaemon()
  await prints(h2, 'ping h3', /^h3: direct/)
  h1.disconnect()
  await h1.killAll()
  const missing = /home has no vSwitch.* start or reconnect the only eligible host: h1/
  await prints(h2, 'ping h3', /frames of home: direct, [^:]* reply from h3 .* failed: lan1 has no vSwitch/)
  refused(await h2.runViolin(['ping', 'h3']), /has no vSwitch; start or reconnect the only eligible host: h1/)
  await until(
    'the loss of h1',
    () => h2.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some(({ name, state }) => name === 'h1' && state === 'dead')
  )
  for (const command of ['status', 'show home', 'network show home', 'network list'])
    await prints(h2, command, missing)
  assert.equal((await show(h2, 'net')).state, 'degraded')
  const began = performance.now()
  const { members } = (await h2.json('network', 'show', 'home')) as NetworkShow
  recordTime('network show beside a dead host', performance.now() - began, 1_500)
  assert.deepEqual(
    members.map(({ path }) => path),
    ['none', null, 'direct']
  )
  const script = 'console.log(await (await fetch("http://127.0.0.1:9478/metrics")).text())'
  const { stdout } = await h2.run([process.execPath, '--input-type=module', '-e', script])
  assert.match(stdout, /^violin_vswitch_up\{violin="home",lan="lan"\} 0$/m)
})
