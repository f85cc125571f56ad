/** Exits together with devices, access rules and systemd-resolved. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failed } from '../../support/failures.ts'
import { appearsAs, createNetwork, exit, home, laptop, office, phone, wan, withoutLeak } from './exit-lab.ts'
import { notPublic, seenAs, server, sh } from '../../support/exit-world.ts'
import { ResolvedHost } from './resolved.ts'
import { apply, refused, succeeded, until } from '../../support/world.ts'
import { Device } from '../../support/nat/device.ts'

await createNetwork()
for (const host of [home, office]) {
  await sh(host, 'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1')
  await host.violin('settings', 'set', 'exit', 'true')
  await host.violin(...exit('offer', 'net'))
}
await home.violin(...exit('allow', 'net', 'office'))
await laptop.violin(...exit('use', 'net'))

async function addPhone(portal: string): Promise<string> {
  const added = await home.runViolin([
    'network',
    'device',
    'add',
    'net',
    'phone',
    '--portal',
    portal,
    '--exit',
    'any'
  ])
  return succeeded(added).stdout
}
const phoneAppearsAs = (address: string, to: string = server.ipv4): Promise<string> =>
  until(
    `the address ${address}`,
    () => seenAs(phone, to),
    (seen) => seen === address
  )
/** The name servers of the test answer with the address that asked them. */
const resolvesAt = (ask: () => Promise<{ readonly stdout: string }>, address: string): Promise<unknown> =>
  until(`a query from ${address}`, ask, ({ stdout }) => stdout.startsWith(address))
const dig = ['dig', '+short', '+tries=1', '+time=2', 'example.test']

const file = await home.violin('network', 'export', 'net')
async function enforce(...rules: readonly string[]): Promise<void> {
  await apply(home, `${file}access:\n  rules:\n${rules.map((rule) => `    - ${rule}\n`).join('')}`)
}

test('a device uses an exit and fails over, at a portal that uses an exit itself', async (context) => {
  await laptop.violin('network', 'portal', 'open', 'net', '--announce', wan.laptop.ipv4)
  await using device = new Device(phone)
  await device.up(await addPhone('laptop'))
  await withoutLeak(async () => {
    await phoneAppearsAs(wan.home.ipv4)
    await phoneAppearsAs(wan.home.ipv6, server.ipv6)
    await resolvesAt(() => device.run(...dig), wan.home.ipv4)
    const began = performance.now()
    await sh(home, 'sysctl -qw net.ipv4.ip_forward=0')
    await phoneAppearsAs(wan.office.ipv4)
    context.diagnostic(`failover: ${Math.round(performance.now() - began)} ms`)
    await resolvesAt(() => device.run(...dig), wan.office.ipv4)
    await sh(home, 'sysctl -qw net.ipv4.ip_forward=1')
  })
  assert.match(await laptop.violin('events'), /the exit of devices moved from home to office/)
  await laptop.killDaemon()
  await laptop.startDaemon()
  const seen = await until('an exit', () => seenAs(phone, server.ipv4), Boolean)
  assert.equal(seen, wan.office.ipv4, 'the device stays when its first exit returns')
  await home.violin('network', 'device', 'remove', 'net', 'phone')
})

test('a device uses the exit that is its portal', async () => {
  await home.violin('network', 'portal', 'open', 'net', '--announce', wan.home.ipv4)
  await using device = new Device(phone)
  await device.up(await addPhone('home'))
  await phoneAppearsAs(wan.home.ipv4)
  await resolvesAt(() => device.run(...dig), wan.home.ipv4)
  assert.equal(await seenAs(phone, notPublic[0]), '')
  await home.violin('network', 'device', 'remove', 'net', 'phone')
})

test('access rules decide who uses an exit', async () => {
  await laptop.violin(...exit('use', 'net', 'home'))
  await using device = new Device(phone)
  await device.up(await addPhone('laptop'))
  await withoutLeak(async () => {
    await enforce('{ from: phone, to: internet, ports: 8080 }', '{ from: members, to: members }')
    await appearsAs('')
    await phoneAppearsAs(wan.home.ipv4)
    await resolvesAt(() => device.run(...dig), wan.home.ipv4)
    assert.match(await laptop.violin('network', 'show', 'net'), /blocked: no access rule of net/)
    refused(await laptop.runViolin(exit('use', 'net')), /no access rule.*from: laptop, to: internet/)
    // The exit enforces the rules, whatever a member routes to it.
    await sh(office, `ip route add ${server.ipv4} via 10.84.3.1; ip route add 198.19.0.53 via 10.84.3.1`)
    assert.equal(await seenAs(office, server.ipv4), '')
    failed(await office.run([...dig, '@198.19.0.53']), /timed out|no servers could be reached/)

    await enforce('{ from: [laptop, office], to: internet }')
    await appearsAs(wan.home.ipv4)
    await appearsAs(wan.home.ipv6, server.ipv6)
    assert.equal(await seenAs(office, server.ipv4), wan.home.ipv4)
    await resolvesAt(() => office.run([...dig, '@198.19.0.53']), wan.home.ipv4)
    await phoneAppearsAs('')
  })
})

test('systemd-resolved asks the exit; only the daemon can ask the LAN while traffic is blocked', async () => {
  await laptop.stopDaemon()
  const resolved = await ResolvedHost.create(laptop, wan.laptop.gateway)
  await resolved.startResolved()
  await resolved.startDaemon()
  await withoutLeak(async () => {
    await until(
      'the domain of all names',
      () => resolved.sh('resolvectl domain'),
      (text) => text.includes('~.')
    )
    await resolvesAt(() => resolved.run(...dig), wan.home.ipv4)
    assert.deepEqual(await resolved.addressesOf('example.test'), [wan.home.ipv4])
    await home.violin(...exit('offer', 'net', '--undo'))
    await appearsAs('')
    assert.doesNotMatch((await resolved.run(...dig)).stdout, /^\d/)
  })
  const module = JSON.stringify(import.meta.resolve('#daemon/exits/member-names.ts'))
  const ask = `import(${module}).then((one) => one.resolveMemberName('home.test')).then((found) => (console.log(...found), process.exit()))`
  assert.equal((await resolved.run(process.execPath, '-e', ask)).stdout.trim(), wan.laptop.ipv4)
  await laptop.violin(...exit('off'))
  await until(
    'no domain of all names',
    () => resolved.sh('resolvectl domain'),
    (text) => !text.includes('~.')
  )
  await resolvesAt(() => resolved.run(...dig), wan.laptop.ipv4)
})
