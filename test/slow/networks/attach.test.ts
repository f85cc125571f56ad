/** Attaches a real host to a vLAN; it is detached when the command ends, in any way. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')

const topology = (more = ''): string => `
name: net
driver: netns
lans:
  lan1: { subnet: 10.9.0.0/24 }
  lan2: { subnet: 10.9.1.0/24 }
  clash: { subnet: 10.77.0.0/16 }
hosts:
  a: { lan: lan1, on: h2 }
  b: { lan: lan2, on: h1 }
  m: { lan: lan1, ip: 10.9.0.50, on: h2, driver: ${vmDriver} }
${more}
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }], on: h2 }
`

interface Attached {
  readonly kind: 'attached'
  readonly entity: string
  readonly device: string
  readonly ips: readonly string[]
}

/** Runs `violin attach` and waits until the host is on the vLAN. */
async function attach(
  host: LabHost,
  ...args: readonly string[]
): Promise<{ readonly child: ChildProcess; readonly row: Attached; readonly ended: Promise<unknown[]> }> {
  const child = host.spawn(host.violinArgv('attach', ...args, '--json'))
  const ended = once(child, 'exit')
  let complaint = ''
  child.stderr?.on('data', (chunk: Buffer) => (complaint += chunk.toString()))
  for await (const line of createInterface({ input: child.stdout as NodeJS.ReadableStream })) {
    const row = JSON.parse(line) as Attached
    if (row.kind === 'attached') return { child, row, ended }
  }
  return assert.fail(`it was not attached: ${complaint}`)
}

/** Returns the interfaces and routes that an attachment added to a host. */
async function leftovers(host: LabHost): Promise<string> {
  const { stdout } = succeeded(await host.run(['sh', '-c', 'ip -brief link; ip route; ip rule | wc -l']))
  return stdout.replaceAll(/ <[^>]*>/g, '')
}

const clean = await leftovers(h1)
const isClean = (): Promise<unknown> =>
  until(
    'nothing left',
    () => leftovers(h1),
    (now) => now === clean
  )
const namesOf = async (): Promise<string[]> => (await show(h1, 'net')).entities.map(({ name }) => name)

test('a host is attached to a vLAN while the command runs', async () => {
  await apply(h1, topology())
  const { child, row, ended } = await attach(h1, 'net/lan1')
  assert.deepEqual({ entity: row.entity, ips: row.ips }, { entity: 'h1', ips: ['10.9.0.3/24'] })
  succeeded(await h1.run(['ping', '-c', '2', '-W', '5', '10.9.0.1']))
  succeeded(await h1.run(['ping', '-c', '2', '-W', '5', '10.9.1.1']))
  // One is a virtual machine.
  succeeded(await h1.run(['ping', '-c', '2', '-W', '5', '10.9.0.50']))
  await inside(h1, 'net/m', 'ping', '-c', '2', '-W', '5', 'h1')
  await inside(h1, 'net/a', 'ping', '-c', '2', '-W', '5', 'h1')
  await inside(h1, 'net/b', 'ping', '-c', '2', '-W', '5', 'h1')
  const shown = (await show(h1, 'net')).entities.find(({ name }) => name === 'h1')
  assert.deepEqual(
    { driver: shown?.driver, state: shown?.state, host: shown?.host },
    { driver: 'tap', state: 'running', host: 'h1' }
  )
  // Applying the file, which does not contain the attached host, keeps it attached.
  await apply(h1, topology('  c: { lan: lan1, on: h1 }'))
  succeeded(await h1.run(['ping', '-c', '2', '-W', '5', '10.9.0.1']))
  const fresh = (await show(h1, 'net')).entities.find(({ name }) => name === 'c')
  assert.deepEqual(fresh?.nics[0]?.ips, ['10.9.0.4/24'])
  assert.match((await h1.runViolin(['exec', 'net/h1', '--', 'true'])).stderr, /h1 is not a machine/)
  // As systemd-networkd does if its configuration matches the interface.
  succeeded(await h1.run(['ip', 'address', 'flush', 'dev', row.device]))
  await until(
    'the lost address is reported',
    () => h1.violin('events'),
    (events) => events.includes(`removed the address of ${row.device}`)
  )
  process.kill(-(child.pid as number), 'SIGINT')
  assert.deepEqual(await ended, [0, null])
  assert.equal(await leftovers(h1), clean)
  assert.deepEqual((await namesOf()).includes('h1'), false)
})

test('an attached host gets the requested address, and `detach` ends the attachment', async () => {
  const { row, ended } = await attach(h1, 'net/lan1', '--ip', '10.9.0.77/24')
  assert.deepEqual(row.ips, ['10.9.0.77/24'])
  refused(
    await h1.runViolin(['attach', 'net/lan1']),
    /already attached to net\/lan1; .*violin detach net\/lan1/
  )
  refused(await h1.runViolin(['attach', 'net/lan2', '--ip', '10.9.1.1']), /10\.9\.1\.1 .* already in use/)
  refused(await h1.runViolin(['attach', 'net/lan2', '--ip', '10.9.1.9/16']), /\/16 is not/)
  assert.equal(await h1.violin('detach', 'net/lan1'), 'this host is detached from net/lan1\n')
  assert.deepEqual(await ended, [0, null])
  assert.equal(await leftovers(h1), clean)
  refused(await h1.runViolin(['detach', 'net/lan1']), /not attached/)
})

test('an attachment leaves nothing behind after the command or the daemon is killed', async () => {
  const first = await attach(h1, 'net/lan1')
  process.kill(-(first.child.pid as number), 'SIGKILL')
  await isClean()
  await until('the record', namesOf, (names) => !names.includes('h1'))
  const second = await attach(h1, 'net/lan1')
  await h1.killDaemon()
  assert.notEqual((await second.ended)[0], 0)
  await isClean()
  // The vHosts kept running. The command that held the attachment has ended, so the record no longer contains it.
  await h1.startDaemon()
  await until('the record', namesOf, (names) => !names.includes('h1'))
  assert.equal(await leftovers(h1), clean)
})

test('attach rejects overlapping networks and vLANs of other owners', async () => {
  refused(await h1.runViolin(['attach', 'net/clash']), /overlaps the route 10\.77\.0\.0\/24 \(eth0\)/)
  refused(await h1.runViolin(['attach', 'net/lan9']), /no vLAN lan9; choose one of lan1/)
  refused(await h2.runViolin(['attach', 'net/lan1']), /belongs to h1/)
  assert.deepEqual(await namesOf(), ['a', 'b', 'm', 'c', 'r'])
})

test('a host installs no route that an owner adds after `attach`, and names it', async () => {
  const grown = (lans: string, nics: string): string => `
name: grown
driver: netns
lans: { lan1: { subnet: 10.11.0.0/24 }, lan2: { subnet: 10.11.1.0/24 }${lans} }
routers: { r: { nics: [{ lan: lan1 }, { lan: lan2 }${nics}], on: h1 } }
`
  const routes = async (): Promise<string> => succeeded(await h1.run(['ip', 'route'])).stdout
  await apply(h1, grown('', ''))
  const first = await attach(h1, 'grown/lan1')
  let output = ''
  first.child.stdout?.on('data', (chunk: Buffer) => (output += chunk.toString())).resume()
  await apply(h1, grown(', far: { subnet: 198.51.100.0/24 }', ', { lan: far }'))
  await until('the former route', routes, (now) => now.includes('10.11.1.0/24 via'))
  assert.doesNotMatch(await routes(), /198\.51\.100/)
  const warning = /added 198\.51\.100\.0\/24; .* violin detach grown\/lan1, then violin attach grown\/lan1/
  await until(
    'the warning',
    () => Promise.resolve(output),
    (text) => warning.test(text)
  )
  await h1.violin('detach', 'grown/lan1')
  await first.ended
  const second = await attach(h1, 'grown/lan1')
  assert.match(await routes(), /198\.51\.100\.0\/24 via/)
  await h1.violin('detach', 'grown/lan1')
  await second.ended
  await remove(h1, 'grown')
})

/** Returns the DHCP clients that run on a host. */
const clients = (): number => h1.processes().filter(({ pid }) => argumentsOf(pid).includes('udhcpc')).length

test('an attached host can get its address by DHCP, and has IPv6 and a name', async () => {
  await giveRouterImage(h1.folder)
  await giveRouterImage(h2.folder)
  refused(await h1.runViolin(['attach', 'net/lan1', '--ip', 'dhcp']), /lan1 has no DHCP server/)
  await apply(
    h1,
    `
name: served
driver: netns
lans:
  lan1: { subnet: 10.10.0.0/24, ipv6: 'fd00:10::/64', dhcp: true, dns: true }
  lan2: { subnet: 10.10.1.0/24, ipv6: 'fd00:11::/64' }
hosts: { a: { lan: lan1, on: h2 }, b: { lan: lan2, on: h2 } }
routers: { r: { nics: [{ lan: lan1, ip: 10.10.0.1 }, { lan: lan2 }], on: h2 } }
`
  )
  const servers = (): Promise<string> => inside(h1, 'served/r', 'pidof', 'dnsmasq')
  const server = await servers()
  const { child, row, ended } = await attach(h1, 'served/lan1', '--ip', 'dhcp')
  const [given = '', ipv6 = ''] = row.ips
  assert.match(given, /^10\.10\.0\.(1[5-9]\d|2\d\d)\/24$/)
  assert.match(ipv6, /^fd00:10::[0-9a-f]+\/64$/)
  const rows = (await show(h1, 'served')).entities.filter(({ name }) => name === row.entity)
  assert.deepEqual(
    rows.map(({ nics }) => nics.map(({ ips }) => ips)),
    [[[given, ipv6]]]
  )
  const { stdout } = succeeded(await h1.run(['ip', '-brief', 'address', 'show', 'dev', row.device]))
  for (const address of row.ips) assert.ok(stdout.includes(address), stdout)
  for (const address of ['10.10.0.2', '10.10.1.1', 'fd00:10::2', 'fd00:11::1'])
    succeeded(await h1.run(['ping', '-c', '1', '-W', '5', address]))
  const [own, own6] = [given, ipv6].map((one) => one.split('/')[0] as string)
  await inside(h1, 'served/b', 'ping', '-6', '-c', '1', '-W', '5', own6 as string)
  await inside(h1, 'served/b', 'ping', '-c', '1', '-W', '5', own as string)
  const found = await h1.runViolin(['exec', 'served/a', '--', 'nslookup', row.entity, '10.10.0.1'])
  assert.match(found.stdout, new RegExp(`Address: *${own}\\n`))
  // An address that is not in the record does not change the vLAN's DHCP server.
  assert.equal(await servers(), server)
  assert.equal(clients(), 1)
  process.kill(-(child.pid as number), 'SIGINT')
  assert.deepEqual(await ended, [0, null])
  assert.equal(await leftovers(h1), clean)
  assert.equal(clients(), 0)
  await attach(h1, 'served/lan1', '--ip', 'dhcp')
  await h1.killDaemon()
  await isClean()
  await until(
    'no client',
    () => Promise.resolve(clients()),
    (n) => n === 0
  )
  await h1.startDaemon()
  // The host does not answer, and the owner deletes the VIOLIN meanwhile.
  await h1.violin('stop', 'served/r')
  const waiting = h1.spawn(h1.violinArgv('attach', 'served/lan1', '--ip', 'dhcp'))
  const over = once(waiting, 'exit')
  let complaint = ''
  waiting.stderr?.on('data', (chunk: Buffer) => (complaint += chunk.toString()))
  await until(
    'a client',
    () => Promise.resolve(clients()),
    (n) => n === 1
  )
  await remove(h1, 'served')
  assert.deepEqual(
    [(await over)[0], complaint.includes('the owner of the VIOLIN detached this host')],
    [1, true],
    complaint
  )
  await isClean()
})

test('entities cannot reach other networks through an attached host', async () => {
  const { child, row, ended } = await attach(h1, 'net/lan1')
  succeeded(await h1.run(['sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward']))
  const address = (row.ips[0] as string).split('/')[0] as string
  succeeded(await h2.run(['ip', 'route', 'add', '10.9.0.0/24', 'via', h1.address]))
  const script = `ip route add ${h2.address} via ${address}; ping -c 2 -W 1 ${h2.address}`
  const outcome = await h1.runViolin(['exec', 'net/a', '--', 'sh', '-c', script])
  assert.equal(outcome.status, 1)
  assert.match(outcome.stdout, / 0 packets received/)
  succeeded(await h2.run(['ip', 'route', 'del', '10.9.0.0/24']))
  process.kill(-(child.pid as number), 'SIGTERM')
  await ended
  await remove(h1, 'net')
  assert.equal(await leftovers(h1), clean)
})
