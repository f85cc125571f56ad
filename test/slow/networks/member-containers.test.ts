/** Containers of Debian's Docker engine on a member of a private network. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { seenAs, sh } from '../../support/exit-world.ts'
import { ServerRoot } from '../../support/server-root.ts'
import { arrives, greet, plugInto } from './site.ts'
import { apply, nearMs, until } from '../../support/world.ts'

const lab = await Lab.create(['home', 'nas', 'printer', 'camera'].map((name) => ({ name, delayMs: nearMs })))
const home = lab.host('home')
const nas = lab.host('nas')
const printer = lab.host('printer')
const camera = lab.host('camera')
const docker = await ServerRoot.create(nas)
after(async () => {
  await docker[Symbol.asyncDispose]()
  await lab[Symbol.asyncDispose]()
})
await plugInto(home, printer, '192.168.1')
await plugInto(nas, camera, '192.168.2', 'br-lan')
await Promise.all([home, printer].map(greet))
for (const { folder } of [home, nas]) {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null, exit: true }))
}

const atHome = '10.84.3.1'
const atNas = '10.84.3.2'
const serve = (name: string, flags: string) =>
  docker.sh(`docker run -d --name ${name} ${flags} busybox sh -c 'mkdir /cgi-bin
    printf "#!/bin/sh\\necho; echo \\$REMOTE_ADDR" >/cgi-bin/who; chmod +x /cgi-bin/who; exec httpd -f -p 0.0.0.0:80'`)
const fetched = async (place: string, from = home) =>
  (
    await from.run(['timeout', '3', busyboxPath, 'wget', '-Y', 'off', '-qO-', `http://${place}/cgi-bin/who`])
  ).stdout.trim()
const greeting = (container: string, address: string) =>
  docker.sh(`docker exec ${container} nc -w 2 ${address} 8080 </dev/null || :`)
const becomes = (read: () => Promise<string>, expected: string) =>
  until(expected, read, (text) => text === expected)

test('members reach published ports, and containers reach members and accepted routes', async () => {
  const created = await home.violin(
    ...'network create net --name home --subnet 10.84.3.0/24 --route 192.168.1.0/24'.split(' ')
  )
  await nas.violin(
    'network',
    'join',
    /violin1-\S+/.exec(created)?.[0] ?? '',
    '--name',
    'nas',
    '--accept-routes'
  )
  await docker.startDocker()
  await docker.sh('sysctl -qw net.ipv4.conf.all.rp_filter=1; docker network create app')
  for (const [name, network, port] of [
    ['one', 'bridge', 8081],
    ['two', 'app', 8082]
  ] as const) {
    await serve(name, `--network ${network} -p ${port}:80`)
    await becomes(() => fetched(`${atNas}:${port}`), atHome)
    assert.equal(await greeting(name, atHome), `hello ${atNas}`)
    assert.equal(await greeting(name, '192.168.1.9'), 'hello 192.168.1.1')
  }
})

test('a member forwards nothing else, even without the filters of Docker and the kernel', async () => {
  await serve('local', '-p 192.168.2.1:8083:80')
  await docker.sh(`sysctl -qw net.ipv4.conf.all.rp_filter=0; iptables -I DOCKER-USER -j ACCEPT
    iptables -t nat -A PREROUTING -p udp --dport 7 -d ${atNas} -j DNAT --to 192.168.2.9`)
  await sh(home, `for to in 172.17.0.0/16 192.168.2.0/24; do ip route add $to via ${atNas}; done`)
  for (const place of ['172.17.0.2:80', '192.168.2.1:8083']) {
    assert.equal(await fetched(place, camera), '192.168.2.9')
    assert.equal(await fetched(place), '', place)
  }
  for (const address of [atNas, '192.168.2.9'])
    assert.equal(await arrives(home, camera, address), false, address)
  for (const source of ['192.168.2.9', '172.17.0.2', '10.84.3.7'])
    assert.equal(await arrives(camera, home, atHome, source), false, source)
  assert.equal(await arrives(nas, home, atHome), true)
})

test('a port that a router publishes on its LAN is part of the route', async () => {
  await nas.violin('network', 'join', 'net', '--route', '192.168.2.0/24')
  await becomes(() => fetched('192.168.2.1:8083'), atHome)
})

test('containers also pass on an exit', async () => {
  await sh(nas, 'ip route replace default via 192.168.2.9')
  await nas.violin('network', 'exit', 'offer', 'net')
  await home.violin('network', 'exit', 'allow', 'net', 'nas')
  await until(
    'the exit is open',
    () => sh(nas, 'nft list tables'),
    (text) => text.includes('violin0_exit')
  )
  assert.deepEqual(
    [await fetched(`${atNas}:8081`), await greeting('two', atHome)],
    [atHome, `hello ${atNas}`]
  )
})

test('a query of mDNS reaches the other members', async () => {
  const socket = `const socket = require('node:dgram').createSocket({ type: 'udp4', reuseAddr: true })`
  const listen = `${socket}; socket.bind(5353, () => socket.addMembership('224.0.0.251', '${atNas}'))
    socket.on('message', (_, { address }) => address === '${atHome}' && process.exit())`
  const sender = home.spawn([
    process.execPath,
    '-e',
    `${socket}; socket.bind(5353, '${atHome}'); setInterval(() => socket.send(Buffer.alloc(12), 5353, '224.0.0.251'), 200)`
  ])
  const { status } = await nas.run(['timeout', '30', process.execPath, '-e', listen])
  sender.kill()
  assert.equal(status, 0)
})

test('the access rules of the host apply to its containers, and `leave` removes every trace', async () => {
  await apply(
    home,
    `${await home.violin('network', 'export', 'net')}access: { rules: [{ from: home, to: nas, ports: 8081 }] }`
  )
  assert.deepEqual(
    await Promise.all([
      fetched(`${atNas}:8081`),
      fetched(`${atNas}:8082`),
      greeting('one', atHome),
      seenAs(nas, atHome)
    ]),
    [atHome, '', '', '']
  )
  await nas.violin('network', 'leave', 'net')
  assert.doesNotMatch(await sh(nas, 'nft list tables; ip rule'), /violin|480\d/)
})
