/** Devices behind NATs join a private network and a lab with the stock wg-quick. The tests build on each other. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { connectApi } from '#api/client.ts'
import type { DeviceRow, DeviceSettings } from '#api/devices.ts'
import { type LabHost, type Outcome, outcomeOf } from '#test-mesh/host.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { kill, type ProcessId } from '#process/process-id.ts'
import { unanswered } from '../../support/failures.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, inside, killSlices, refused, succeeded, until } from '../../support/world.ts'
import { Device } from '../../support/nat/device.ts'
import { Sites } from '../../support/nat/sites.ts'

const sites = await Sites.create([
  { nat: 'public', hosts: ['office', 'cloud', 'web'] },
  { nat: 'cone', hosts: ['nas'] },
  { nat: 'symmetric', hosts: ['phone'] },
  { nat: 'cone', hosts: ['laptop'] }
])
const members = ['office', 'cloud', 'nas'].map((name) => sites.lab.host(name))
const [office, cloud, nas] = members as [LabHost, LabHost, LabHost]
const web = sites.lab.host('web')
const phone = new Device(sites.lab.host('phone'))
const laptop = new Device(sites.lab.host('laptop'))
after(async () => {
  await Promise.allSettled([phone.down(), laptop.down(), ...members.map((host) => host.stopDaemon())])
  await sites[Symbol.asyncDispose]()
})

for (const { folder } of members) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const settings = { hostsFile: join(folder, 'hosts'), dnsServers: [sites.outsideAddress(web)] }
  writeFileSync(join(folder, 'settings.json'), JSON.stringify(settings))
}
const created = await office.violin(
  'network',
  'create',
  'home',
  '--name',
  'office',
  '--subnet',
  '10.84.3.0/24'
)
const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
for (const host of [cloud, nas]) await host.violin('network', 'join', token, '--name', host.name)

const device = (...args: readonly string[]): Promise<Outcome> =>
  office.runViolin(['network', 'device', ...args])
const list = (): Promise<DeviceRow[]> =>
  office.json('network', 'device', 'list', 'home') as Promise<DeviceRow[]>
const ping = (from: Pick<Device, 'run'>, ...args: readonly string[]): Promise<Outcome> =>
  from.run('ping', '-n', '-c', '1', '-W', '1', ...args)
const reaches = (from: Pick<Device, 'run'>, ...args: readonly string[]): Promise<Outcome> =>
  until(
    `an answer of ${args.join(' ')}`,
    () => ping(from, ...args),
    ({ status }) => status === 0
  )
const member = (host: LabHost): Pick<Device, 'run'> => ({ run: (...argv) => host.run(argv) })
const userspaceOf = (host: LabHost): ProcessId[] =>
  host.processes().filter(({ pid }) => argumentsOf(pid)[0]?.endsWith('/wireguard-go') === true)
const hasPortal = async (host: LabHost): Promise<boolean> =>
  /:518\d\d /.test((await host.run(['ss', '-uln'])).stdout) || userspaceOf(host).length > 0

/** Returns the configurations that `--json` printed, by portal. */
function configsOf(outcome: Outcome): Record<string, string> {
  const { portals } = JSON.parse(succeeded(outcome).stdout.trim().split('\n').at(-1) as string) as {
    portals: (DeviceSettings['portals'][number] & { config: string })[]
  }
  return Object.fromEntries(portals.map(({ name, config }) => [name, config]))
}

/** Photographs the QR code of a terminal with light text, and returns what zbarimg reads. */
function scan(output: string): string {
  const rows = output.split('\n').filter((row) => /^[ ▀▄█]{20,}$/.test(row))
  const modules = rows.flatMap((row) =>
    ['▀█', '▄█'].map((light) => Array.from(row, (cell) => !light.includes(cell)))
  )
  const scale = <T>(items: readonly T[]): T[] => items.flatMap((item) => [item, item, item, item])
  const pixels = scale(modules.map((row) => scale(row).map(Number).join('')))
  const file = join(phone.host.folder, 'code.pbm')
  writeFileSync(file, `P1\n${pixels[0]?.length} ${pixels.length}\n${pixels.join('\n')}\n`)
  return execFileSync('zbarimg', ['--quiet', '--raw', '--oneshot', '--nodbus', file], { encoding: 'utf8' })
}

/** Sends TCP clients their address, resolves every name to itself, and prints its clients. */
const webServer = `
const packets = require(${JSON.stringify(fileURLToPath(import.meta.resolve('dns-packet')))})
const socket = dgram.createSocket('udp4').on('message', (message, { address, port }) => {
  const { id, questions } = packets.decode(message)
  console.log(address, questions[0].name)
  const answers = questions.filter(({ type }) => type === 'A').map((one) => ({ ...one, data: process.argv[1] }))
  socket.send(packets.encode({ type: 'response', id, questions, answers }), port, address)
})
net.createServer((client) => {
  const address = client.remoteAddress.replace('::ffff:', '')
  console.log(address)
  client.on('error', () => {}).end(address)
}).listen(80, () => socket.bind(53, () => console.error('listening')))`

let phoneConfig = ''
let laptopConfigs: Record<string, string> = {}

test('a device takes the printed configuration, and reaches members by name', async () => {
  const { stdout, stderr } = succeeded(await device('add', 'home', 'phone', '--qr'))
  phoneConfig = stdout
  assert.equal(scan(stderr).trim(), phoneConfig.trim())
  await phone.up(phoneConfig)
  assert.match((await reaches(phone, '-4', 'office')).stdout, /from 10\.84\.3\.1:/)
  assert.match((await reaches(phone, '-4', 'nas.home.violin')).stdout, /from 10\.84\.3\.3:/)
  await reaches(phone, '-6', 'nas')
  await reaches(member(nas), '10.84.3.4')
  assert.match(await nas.violin('network', 'show', 'home'), /^phone +10\.84\.3\.4 +office +\d+ s ago/m)
})

test('no file of a host has the private key of a device', async () => {
  const [, key = ''] = /^PrivateKey = (\S+)$/m.exec(phoneConfig) ?? []
  const patterns = [key, Buffer.from(key, 'base64').toString('hex')].flatMap((one) => ['-e', one])
  const found = await office.run(['grep', '-rlF', '-D', 'skip', ...patterns, office.folder, office.log])
  assert.equal(found.stdout, '')
  assert.equal(
    succeeded(await device('config', 'home', 'phone')).stdout,
    phoneConfig.replace(/^PrivateKey.*/m, '# PrivateKey =')
  )
})

test('packets above the MTU of the tunnel are divided, or their sender learns the MTU', async () => {
  const [, ipv6 = ''] = (await list())[0]?.addresses ?? []
  await reaches(member(nas), '-M', 'dont', '-s', '1472', '10.84.3.4')
  for (const address of ['10.84.3.4', ipv6]) {
    await reaches(member(cloud), address)
    assert.match((await ping(member(cloud), '-M', 'do', '-s', '1440', address)).stdout, /mtu ?= ?1420/)
    await reaches(member(cloud), '-s', '3000', address)
  }
})

test('a request that fails adds nothing', async () => {
  refused(await device('add', 'home', 'nas'), /already has the name nas/)
  refused(await device('add', 'home', 'tablet', '--portal', 'cloud'), /cloud is no portal of home/)
  refused(await device('add', 'home', 'tablet', '--ip', '10.84.3.2'), /10\.84\.3\.2/)
  refused(
    await device('add', 'home', 'tablet', '--public-key', (await list())[0]?.publicKey ?? ''),
    /phone already has/
  )
  refused(await nas.runViolin(['network', 'device', 'add', 'home', 'tablet']), /office/)
  assert.deepEqual(
    (await list()).map(({ name }) => name),
    ['phone']
  )
  assert.equal(await hasPortal(nas), false)
})

test('a device with its own key changes between its portals', async () => {
  await cloud.violin('network', 'portal', 'open', 'home')
  const privateKey = execFileSync('wg', ['genkey'], { encoding: 'utf8' }).trim()
  const publicKey = execFileSync('sh', ['-c', 'wg pubkey'], { input: privateKey, encoding: 'utf8' }).trim()
  const portals = ['--portal', 'office', '--portal', 'cloud']
  const printed = configsOf(
    await device('add', 'home', 'laptop', '--public-key', publicKey, ...portals, '--json')
  )
  laptopConfigs = Object.fromEntries(
    Object.entries(printed).map(([name, config]) => [
      name,
      config.replace('# PrivateKey =', `PrivateKey = ${privateKey}`)
    ])
  )
  for (const portal of ['cloud', 'office']) {
    await laptop.up(laptopConfigs[portal] as string)
    for (const target of ['nas', 'phone'])
      for (const family of ['-4', '-6']) await reaches(laptop, family, target)
    const isThere = (rows: DeviceRow[]): boolean =>
      rows[1]?.portals.every(({ name, hasPort }) => hasPort === (name === portal)) === true
    await until(`the port on ${portal} alone`, list, isThere)
  }
})

test('a device cannot send from the address of another', async () => {
  const echoes = async (): Promise<string> =>
    (await nas.run(['nstat', '-asz', 'IcmpInEchos'])).stdout.replace(/#.*/, '')
  const before = await echoes()
  for (const address of ['10.84.3.4', '10.84.3.2']) {
    succeeded(await laptop.run('ip', 'address', 'add', `${address}/32`, 'dev', 'lo'))
    assert.match((await ping(laptop, '-I', address, '10.84.3.3')).stdout, /1 packets transmitted, 0 received/)
    succeeded(await laptop.run('ip', 'address', 'delete', `${address}/32`, 'dev', 'lo'))
  }
  assert.equal(await echoes(), before)
  await reaches(laptop, '10.84.3.3')
  assert.notEqual(await echoes(), before)
})

test('rules apply to devices as sources and destinations, also on one portal', async () => {
  const exported = await office.violin('network', 'export', 'home')
  const rules = ['{ from: phone, to: [nas, laptop], ports: icmp }', '{ from: laptop, to: office }']
  await apply(office, `${exported}access: { rules: [${rules.join(', ')}] }\n`)
  const stopped = [
    [phone, 'office'],
    [laptop, 'nas'],
    [laptop, 'phone'],
    [member(office), '10.84.3.4'],
    [member(nas), '10.84.3.5']
  ] as const
  await Promise.all(
    stopped.map(([from, to]) =>
      until(
        `no answer of ${to}`,
        () => ping(from, to),
        ({ stdout }) => stdout.includes(' 0 received')
      )
    )
  )
  for (const family of ['-4', '-6']) {
    await reaches(phone, family, 'nas')
    await reaches(phone, family, '-s', '3000', 'laptop')
    await reaches(laptop, family, 'office')
  }
  await apply(office, `${exported}access: { default: allow }\n`)
  await reaches(laptop, 'nas')
})

test('the owner learns that a new key gets the former rules, and that a revocation would remove devices', async () => {
  const exported = await office.violin('network', 'export', 'home')
  succeeded(await device('add', 'home', 'tablet'))
  await apply(office, `${exported}access: { rules: [{ from: tablet, to: nas, action: deny }] }\n`)
  succeeded(await device('remove', 'home', 'tablet'))
  const { stderr } = succeeded(await device('add', 'home', 'tablet', '--portal', 'cloud'))
  assert.match(stderr.replaceAll(/\s+/g, ' '), /the access rules of the former tablet apply to the new one/)
  const { warnings = [] } = await connectApi(office.api).revoke({
    host: 'cloud',
    andBelow: false,
    dryRun: true
  })
  assert.match(warnings.join(), /removes the devices whose only portal is cloud: home\/tablet;/)
  succeeded(await device('remove', 'home', 'tablet'))
  await apply(office, `${exported}access: { default: allow }\n`)
  await reaches(laptop, 'nas')
})

test('a device reaches a server through its exit, and never through its portal', async () => {
  const server = web.spawn([process.execPath, '-e', webServer, sites.outsideAddress(web)])
  const served = outcomeOf(server, '')
  await once(server.stderr as Readable, 'data')
  const seenAs = async (target: string): Promise<string> =>
    (await phone.run('timeout', '3', 'bash', '-c', `cat </dev/tcp/${target}/80`)).stdout
  const appearsAs = (address: string, target: string): Promise<string> =>
    until(
      `the address ${address}`,
      () => seenAs(target),
      (seen) => seen === address
    )
  const asking = (): Promise<Outcome> => phone.run('timeout', '3', 'getent', 'ahostsv4', 'www.example.org')
  assert.match(
    (await until('a name of the Internet', asking, ({ status }) => status === 0)).stdout,
    /^44\.1\.3\.2 /
  )

  refused(await device('set', 'home', 'phone', '--exit', 'cloud'), /home has no exit/)
  // The host of the portal forwards, too, so only the portal keeps packets from leaving there.
  for (const host of [office, cloud])
    succeeded(await host.run(['sysctl', '-qw', 'net.ipv4.ip_forward=1', 'net.ipv6.conf.all.forwarding=1']))
  await cloud.violin('settings', 'set', 'exit', 'true')
  await cloud.violin('network', 'exit', 'offer', 'home')
  await office.violin('network', 'exit', 'allow', 'home', 'cloud')
  const { stdout } = succeeded(await device('set', 'home', 'phone', '--exit', 'cloud'))
  await phone.up(stdout.replace('# PrivateKey =', /^PrivateKey.*/m.exec(phoneConfig)?.[0] ?? ''))
  await appearsAs(sites.outsideAddress(cloud), 'exit.example.org')
  await appearsAs('2a02:44:2::2', '2a02:44:3::2')

  await cloud.violin('settings', 'set', 'exit', 'false')
  await appearsAs('', sites.outsideAddress(web))
  assert.equal(await seenAs('exit.example.org'), '')
  await reaches(phone, 'nas')
  server.kill()
  const clients = new Set((await served).stdout.trim().split('\n'))
  assert.deepEqual([...clients].toSorted(), [
    '2a02:44:2::2',
    '44.1.1.2 www.example.org',
    '44.1.2.2',
    '44.1.2.2 exit.example.org'
  ])
  succeeded(await device('set', 'home', 'phone', '--exit', 'none'))
  await phone.up(phoneConfig)
})

test('a portal returns after its daemon, its slice or its WireGuard ended', async () => {
  await office.stopDaemon()
  assert.equal(await hasPortal(office), false)
  await office.startDaemon()
  // The device sends nothing, so the portal must start the handshake.
  await reaches(member(nas), '10.84.3.4')
  killSlices(office)
  await reaches(phone, 'nas')
  for (const one of userspaceOf(office)) kill(one, 'SIGKILL')
  await reaches(phone, 'nas')
  await office.killDaemon()
  await until(
    'the end of the portal',
    () => hasPortal(office),
    (has) => !has
  )
  await office.startDaemon()
  await reaches(phone, 'nas')
})

test('a device enters through another portal while the first one and the owner are lost', async () => {
  await reaches(laptop, 'nas')
  succeeded(
    await office.run([
      'nft',
      'table inet lost { chain in { type filter hook input priority 0; policy drop; }; chain out { type filter hook output priority 0; policy drop; }; }'
    ])
  )
  await laptop.up(laptopConfigs['cloud'] as string)
  await reaches(laptop, 'nas')
  succeeded(await office.run(['nft', 'delete table inet lost']))
  await reaches(laptop, 'office')
  await reaches(phone, 'laptop')
})

test('a removed device loses access, and the others keep it', async () => {
  await reaches(phone, '10.84.3.3')
  const pinging = phone.host.spawn(['ping', '-n', '-D', '-i', '0.05', '-w', '120', '10.84.3.3'])
  const pings = outcomeOf(pinging, '')
  await once(pinging.stdout as Readable, 'data')
  const startedAt = Date.now()
  // By the API, because the start of a command can take seconds on a busy computer.
  for await (const row of connectApi(office.api).removeDevice({ violin: 'home', name: 'phone' }))
    assert.deepEqual(row, { kind: 'done', text: 'phone is removed from home' })
  for (const outcome of await Promise.all(
    ['10.84.3.1', '10.84.3.3', '198.19.254.53'].map((to) => ping(phone, to))
  ))
    assert.match(outcome.stdout, / 0 received/)
  pinging.kill('SIGINT')
  const [, at] = [...(await pings).stdout.matchAll(/^\[([\d.]+)\] \d+ bytes/gm)].at(-1) ?? []
  const lastMs = Math.round(Number(at) * 1_000 - startedAt)
  recordTime('access of a removed device', lastMs, 5_000)
  await reaches(laptop, 'office')
})

test('a device enters a vLAN of a lab, and keeps it when the file is applied again', async () => {
  const lab = (more: string): string => `{ name: lab, driver: netns,
    lans: { left: { subnet: 10.1.0.0/24, ipv6: "fd00:1::/64" }, right: { subnet: 10.2.0.0/24, ipv6: "fd00:2::/64" } },
    routers: { r: { nics: [left, right], on: office } }, hosts: { a: { lan: right, on: nas }${more} } }`
  await apply(office, lab(''))
  refused(await device('add', 'lab', 'guest'), /lab has 2 vLANs/)
  await phone.up(succeeded(await device('add', 'lab/left', 'guest')).stdout)
  for (const family of ['-4', '-6']) await reaches(phone, family, 'a')
  await apply(office, lab(', b: { lan: left, on: office }'))
  await reaches(phone, 'b')
  await inside(office, 'lab/a', 'ping', '-c', '1', '-w', '30', 'guest')
  await office.violin('delete', 'lab', '--yes')
  await until(
    'one portal',
    async () => (await office.run(['ss', '-uln'])).stdout,
    (ports) => !ports.includes(':51821 ')
  )
})

test('a portal that is closed admits nobody, and `leave` removes its traces', async () => {
  await cloud.violin('network', 'portal', 'close', 'home')
  unanswered(await ping(laptop, '10.84.3.3'))
  assert.match(
    succeeded(await device('list', 'home')).stdout,
    /the portal cloud does not work: its operator has closed it/
  )
  await cloud.violin('network', 'portal', 'open', 'home')
  await laptop.up(laptopConfigs['cloud'] as string)
  await reaches(laptop, 'nas')
  const [, , name = 'none'] = userspaceOf(cloud).flatMap(({ pid }) => argumentsOf(pid))
  await cloud.violin('network', 'leave', 'home')
  assert.equal(await hasPortal(cloud), false)
  assert.ok(name === 'none' || !readdirSync('/var/run/wireguard').includes(`${name}.sock`))
  await until('a device with one portal', list, (rows) => rows[0]?.portals.length === 1)
  await until(
    'a host without slices',
    () => Promise.resolve(cloud.processes().length),
    (count) => count === cloud.daemonProcesses().length
  )
})
