/** `up --internet` against a mock outside: with pasta as root and as a user, and with the kernel of a host that forwards. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { argumentsOf } from '#test-mesh/processes.ts'
import { writeFiles } from '../../daemon/up.ts'
import { fileNeeds, forBuilds } from '../../support/abilities.ts'
import { Outside, serverAddress, serverPort, serverProgram } from '../../support/outside.ts'
import { nearMs, refused, succeeded, until } from '../../support/world.ts'
import { accountOn } from './account.ts'
import { imageArchives } from './beside-docker/engines.ts'
import { createRequire } from 'node:module'

await fileNeeds(...forBuilds)
const cases = [
  { name: 'root', account: 'root', driver: 'netns', hasPasta: true },
  { name: 'games', account: 'games', driver: 'netns', hasPasta: true },
  { name: 'kernel', account: 'root', driver: 'uml', hasPasta: false }
]
const lab = await Lab.create(cases.map(({ name }) => ({ name, delayMs: nearMs })))
const outside = await Outside.create()
const work = realpathSync(mkdtempSync(join(tmpdir(), 'violin-internet-')))
after(async () => {
  await lab[Symbol.asyncDispose]()
  await outside[Symbol.asyncDispose]()
  rmSync(work, { recursive: true })
})
chmodSync(work, 0o755)

/** Behind the router of each host, but not in the Internet. */
const privateAddresses = ['192.168.77.1', '169.254.77.1']
for (const address of privateAddresses) outside.ip('address', 'add', `${address}/32`, 'dev', 'lo')
const nameServer = `
const dns = require('${createRequire(import.meta.url).resolve('dns-packet')}')
const socket = require('node:dgram').createSocket('udp4').on('message', (query, { port, address }) => {
  const { id, questions } = dns.decode(query)
  const answers = questions.filter(({ type }) => type === 'A').map(({ name }) => ({ name, type: 'A', data: '${serverAddress}' }))
  socket.send(dns.encode({ type: 'response', id, questions, answers }), port, address)
}).bind(53, '127.0.0.53', () => console.log('up'))`
writeFileSync(join(work, 'resolv.conf'), 'nameserver 127.0.0.53\n')

const project = (name: string) => `name: ${name}
services:
  web: { image: 'violin-plain:test', command: sleep 999, stop_signal: KILL, read_only: true, networks: [back, default] }
  db: { image: 'violin-plain:test', command: sleep 999, stop_signal: KILL, networks: [back] }
networks:
  back: { internal: true }
`

for (const { name, account, driver, hasPasta } of cases)
  test(`only with the flag, services reach the Internet and nothing of their host: ${name}`, async () => {
    const host = lab.host(name)
    const wan = outside.connect(host)
    const mounts = [
      `mount --bind ${work}/resolv.conf /etc/resolv.conf`,
      'mount -t tmpfs net /dev/net',
      'mknod -m 666 /dev/net/tun c 10 200'
    ]
    if (!hasPasta) mounts.push('mount --bind /dev/null /usr/bin/pasta')
    const { violin, attempt, sh } = await accountOn(host, account, work, mounts)
    for (const program of [nameServer, serverProgram])
      await once(host.spawn([process.execPath, '-e', program]).stdout as NodeJS.ReadableStream, 'data', {
        signal: AbortSignal.timeout(30_000)
      })
    await violin(['init', '--name', name])
    await violin(['daemon', '--detach'])
    await violin(['image', 'import', '-'], { input: (await imageArchives())[0] as Uint8Array })
    const folder = writeFiles(join(work, name), { 'compose.yaml': project(name) })
    execFileSync('chown', ['-R', `${account}:`, folder])
    const up = ['up', folder, '--driver', driver]
    const greeting = (service: string, address: string) =>
      sh(`${name}/${service}`, `sleep 1 | nc -w 2 ${address} ${serverPort} 2>/dev/null || :`)
    const forwarding = async (...value: string[]) =>
      succeeded(await host.run(['sysctl', '-n', ['net.ipv4.ip_forward', ...value].join('=')])).stdout.trim()

    assert.match((await violin(up)).stderr, /only with --internet/)
    assert.equal(await greeting('web', serverAddress), '')
    await forwarding('0')
    if (!hasPasta) {
      refused(await attempt([...up, '--internet']), /IP forwarding is disabled.*passt/)
      await forwarding('1')
    }
    await sh(`${name}/web`, 'touch /run/stays')
    await violin([...up, '--internet'])
    assert.equal(await forwarding(), hasPasta ? '0' : '1')
    assert.equal(await greeting('web', serverAddress), `hello ${wan.host}`)
    assert.match(
      await sh(`${name}/web`, 'ls /run/stays; nslookup -type=a mirror.example'),
      /Address: 203.0.113.1/
    )
    assert.equal(await greeting('db', serverAddress), '')
    assert.doesNotMatch(await sh(`${name}/db`, 'nslookup -type=a mirror.example || :'), /203.0.113.1/)
    const gateway = await sh(`${name}/web`, "ip route | awk '/default/ { print $3 }'")
    const near = [wan.host, wan.gateway, gateway, '169.254.0.1', ...privateAddresses]
    assert.deepEqual(
      await Promise.all(near.map((address) => greeting('web', address))),
      near.map(() => '')
    )

    // A later network of this host is no longer the Internet.
    const route = (verb: string) => host.run(['ip', 'route', verb, '203.0.113.0/24', 'via', wan.gateway])
    succeeded(await route('add'))
    await until(
      'a blocked network',
      () => greeting('web', serverAddress),
      (text) => text === ''
    )
    succeeded(await route('del'))
    await violin([...up, 'db'])
    await until(
      'the Internet',
      () => greeting('web', serverAddress),
      (text) => text !== ''
    )

    await violin(up)
    assert.equal(await greeting('web', serverAddress), '')
    const helpers = async () =>
      host.processes().filter(({ pid }) => argumentsOf(pid).includes('--no-map-gw')).length
    await until('the end of pasta', helpers, (count) => count === 0)
    await violin(['down', name, '--yes'])
  })
