/** A host reaches the Internet through an exit of its private network, and never past it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Status } from '#cli/host/status.ts'
import {
  appearsAs,
  createNetwork,
  exit,
  home,
  internet,
  laptop,
  office,
  reports,
  wan,
  withoutLeak
} from './exit-lab.ts'
import { end, notPublic, seenAs, server, sh } from '../../support/exit-world.ts'
import { serverPort } from '../../support/outside.ts'
import { killSlices, refused, until } from '../../support/world.ts'

const routing = 'ip rule; ip -6 rule; ip route show table all; ip -6 route show table all; nft list ruleset'
const untouched = await sh(laptop, routing)
await createNetwork()

const shows = (text: RegExp): Promise<string> =>
  until(
    `${text}`,
    () => laptop.violin('network', 'show', 'net'),
    (shown) => text.test(shown)
  )
const exitProblem = async (): Promise<string> => {
  const { attention } = (await laptop.json('status')) as Status
  return attention
    .flatMap(({ name, detail, remedy }) => (name === 'exit' ? `${detail}; ${remedy}` : []))
    .join()
}

test('the count of leaks sees a host without an exit', async () => {
  await assert.rejects(
    withoutLeak(() => appearsAs(wan.laptop.ipv4)),
    { expected: 0 }
  )
})

test('an exit needs its operator, its offer and the owner', async () => {
  refused(await laptop.runViolin(exit('use', 'net')), /net has no exit/)
  refused(await office.runViolin(exit('offer', 'net')), /violin settings set exit true/)
  await Promise.all([home, office].map((host) => host.violin('settings', 'set', 'exit', 'true')))
  await sh(office, 'sysctl -qw net.ipv4.ip_forward=0')
  refused(await office.runViolin(exit('offer', 'net')), /IP forwarding is disabled/)
  for (const host of [home, office])
    await sh(host, 'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1')
  assert.match(await reports(home, exit('offer', 'net')), /this host is an exit of net/)
  assert.match(await reports(office, exit('offer', 'net')), /violin network exit allow net office/)
  refused(await laptop.runViolin(exit('use', 'net', 'office')), /office is no exit of net; choose home/)
  refused(await office.runViolin(exit('allow', 'net', 'office')), /owner|home/)
  // A member that routes to the host by hand gets nowhere, either.
  await sh(laptop, `ip route add ${server.ipv4} via 10.84.3.2`)
  assert.equal(await seenAs(laptop, server.ipv4), '')
  await home.violin(...exit('allow', 'net', 'office'))
  await appearsAs(wan.office.ipv4)
  await sh(laptop, `ip route del ${server.ipv4}`)
})

test('outgoing connections move to the exit, and incoming ones and the LAN keep working', async () => {
  const echo = `require('node:net').createServer((s) => s.pipe(s)).listen(${serverPort}, () => console.log('up'))`
  const sshd = laptop.spawn([process.execPath, '-e', echo])
  await once(sshd.stdout as NodeJS.ReadableStream, 'data')
  const dial = `require('node:net').connect({ host: '${wan.laptop.ipv4}', port: ${serverPort}, localAddress: '${server.ipv4}' })`
  const say = `const s = ${dial}; s.write('a'); s.on('data', (text) => console.log(String(text)))`
  const session = internet.outside.spawn([
    process.execPath,
    '-e',
    `${say}; process.on('SIGUSR2', () => s.write('b'))`
  ])
  await once(session.stdout as NodeJS.ReadableStream, 'data')
  const old = laptop.spawn([
    'bash',
    '-c',
    `exec 3<>/dev/tcp/${server.ipv4}/${serverPort}; head -1 <&3; read -r; echo more >&3; head -1 <&3`
  ])
  await once(old.stdout as NodeJS.ReadableStream, 'data')

  assert.match(await reports(laptop, exit('use', 'net')), /through home/)
  await withoutLeak(async () => {
    assert.equal(await seenAs(laptop, server.ipv4), wan.home.ipv4)
    assert.equal(await seenAs(laptop, server.ipv6), wan.home.ipv6)
    assert.equal(await seenAs(laptop, wan.laptop.gateway), wan.laptop.ipv4)
    const asked = await sh(laptop, `dig +short @${wan.laptop.gateway} example.test`)
    assert.equal(asked.trim(), wan.home.ipv4)
    old.stdin?.end('\n')
    assert.deepEqual(await once(old, 'exit'), [1, null])
    session.kill('SIGUSR2')
    assert.equal(String(await once(session.stdout as NodeJS.ReadableStream, 'data')), 'b\n')
    const later = await internet.outside.run([process.execPath, '-e', `${say}; s.end()`])
    assert.equal(later.stdout, 'a\n')
  })
  await Promise.all([end(session), end(sshd)])
  await shows(/home +10\.84\.3\.1 .*direct.*exit office: works\n.*through home/s)
})

test('a route of the LAN cannot draw traffic out of the tunnel', async () => {
  await withoutLeak(async () => {
    await sh(laptop, `ip route add ${server.ipv4} via ${wan.laptop.gateway}`)
    assert.equal(await seenAs(laptop, server.ipv4), wan.home.ipv4)
    await sh(laptop, `ip route del ${server.ipv4}`)
  })
})

test('an exit opens neither its site nor its own other addresses', async () => {
  const greet = `require('node:net').createServer((s) => s.end('hello you\\n')).listen(${serverPort}, () => console.log('up'))`
  const service = home.spawn([process.execPath, '-e', greet])
  await once(service.stdout as NodeJS.ReadableStream, 'data')
  assert.equal(await seenAs(laptop, '10.84.3.1'), 'you')
  // The office has no guard, and sends whatever it is told to the exit.
  const gateway6 = /inet6 (fd\S+)\//.exec(await sh(home, 'ip address show violin0'))?.[1]
  const closed = [...notPublic, wan.home.gateway, wan.home.ipv6.replace(/2$/, '1'), wan.home.ipv6]
  const via = (to: string): string => `${to} via ${to.includes(':') ? gateway6 : '10.84.3.1'}`
  for (const address of [server.ipv4, server.ipv6, ...closed]) {
    assert.notEqual(await seenAs(home, address), '', address)
    await sh(office, `ip route add ${via(address)}`)
    assert.equal((await seenAs(office, address)) === '', closed.includes(address), address)
    await sh(office, `ip route del ${via(address)}`)
  }
  assert.equal(await seenAs(laptop, wan.home.ipv4), '')
  await home.violin('settings', 'set', 'exitExcept', `${server.ipv4}/32`)
  assert.equal(await seenAs(laptop, server.ipv4), '')
  await home.violin('settings', 'unset', 'exitExcept')
  await home.violin('settings', 'set', 'exit', 'false')
  await until(
    'no table of the exit',
    () => sh(home, 'nft list tables'),
    (tables) => !tables.includes('_exit')
  )
  await sh(office, `ip route add ${via(wan.home.ipv6)}`)
  assert.equal(await seenAs(office, wan.home.ipv6), '', 'also while it forwards nothing')
  await sh(office, `ip route del ${via(wan.home.ipv6)}`)
  await home.violin('settings', 'set', 'exit', 'true')
  await laptop.violin(...exit('use', 'net', 'home'))
  // Until the next test of that exit, the laptop would choose the other one.
  await appearsAs(wan.home.ipv4)
  await laptop.violin(...exit('use', 'net'))
  await appearsAs(wan.home.ipv4)
  await end(service)
})

test('another exit takes over; without one, traffic stops', async (context) => {
  await withoutLeak(async () => {
    const began = performance.now()
    await sh(home, `ip link set ${wan.home.device} arp off; ip neighbour flush all`)
    await appearsAs(wan.office.ipv4)
    context.diagnostic(`failover: ${Math.round(performance.now() - began)} ms`)
    await appearsAs(wan.office.ipv6, server.ipv6)
    await office.violin('settings', 'set', 'exit', 'false')
    await shows(/blocked: the exits home, office do not answer\n.*violin network exit off/)
    assert.equal(await seenAs(laptop, server.ipv4), '')
    assert.match(await exitProblem(), /blocked.*violin network exit off/)
    await sh(home, `ip link set ${wan.home.device} arp on`)
    await appearsAs(wan.home.ipv4)
  })
})

test('nothing leaks after a killed slice, or when another program removes rules', async () => {
  await withoutLeak(async () => {
    killSlices(laptop)
    await appearsAs(wan.home.ipv4)
    await sh(laptop, 'ip rule flush protocol 219; ip -6 rule flush protocol 219')
    await appearsAs(wan.home.ipv4)
    await appearsAs(wan.home.ipv6, server.ipv6)
  })
  await sh(laptop, 'nft flush ruleset')
  assert.equal(await seenAs(laptop, server.ipv4), wan.home.ipv4)
  await until(
    'the guard',
    () => sh(laptop, 'nft list tables'),
    (tables) => tables.includes('violin_exit')
  )
})

test('nothing leaks without a daemon, after the lease, and after a reboot', async () => {
  await withoutLeak(async () => {
    await laptop.killDaemon()
    assert.equal(await seenAs(laptop, server.ipv4), wan.home.ipv4)
    await sh(laptop, 'echo end >"$VIOLIN_DIR/doors/violin0/fifo"')
    await until(
      'the end of the lease',
      () => sh(laptop, 'ip link'),
      (links) => !links.includes('violin0')
    )
    assert.equal(await seenAs(laptop, server.ipv4), '')
    assert.match(await exitProblem(), /is blocked.*no daemon.*violin network exit off/)
    assert.match((await laptop.runViolin(['network', 'show', 'net'])).stderr, /is blocked.*exit off/)
  })
  await laptop.killAll()
  await sh(
    laptop,
    'nft flush ruleset; for v in -4 -6; do ip $v rule flush protocol 219; ip $v route flush table 4780; done'
  )
  const unit = readFileSync(new URL('../../../config/violin-exit.service', import.meta.url), 'utf8')
  await sh(laptop, (/^ExecStart=(.*)$/m.exec(unit)?.[1] ?? '').replace('/var/lib/violin', laptop.folder))
  await withoutLeak(async () => {
    assert.equal(await seenAs(laptop, server.ipv4), '')
    await laptop.startDaemon()
    await appearsAs(wan.home.ipv4)
  })
})

test('the user gets out without a daemon', async () => {
  await laptop.stopDaemon()
  assert.match(await reports(laptop, exit('off')), /no longer uses an exit/)
  assert.equal(await seenAs(laptop, server.ipv4), wan.laptop.ipv4)
  assert.equal(await seenAs(laptop, server.ipv6), wan.laptop.ipv6)
  await laptop.startDaemon()
  assert.equal(await exitProblem(), '')
})

test('only a command on the host itself ends the block, and then no trace remains', async () => {
  const isClean = async (): Promise<void> => {
    await until(
      'the former routing',
      () => sh(laptop, routing),
      (state) => state === untouched
    )
    assert.ok(!existsSync(join(laptop.folder, 'exit')))
  }
  await laptop.violin(...exit('use', 'net', 'home'))
  await laptop.violin('network', 'leave', 'net')
  await isClean()
  await laptop.violin('network', 'join', 'net')
  await laptop.violin(...exit('use', 'net', 'home'))
  await withoutLeak(async () => {
    await home.violin('revoke', 'laptop', '--yes')
    await until('the report', exitProblem, (text) => /not in net.*violin network exit off/.test(text))
    assert.equal(await seenAs(laptop, server.ipv4), '')
  })
  await laptop.violin(...exit('off'))
  await isClean()
  await office.violin('settings', 'set', 'exit', 'true')
  await home.violin(...exit('offer', 'net', '--undo'))
  await home.violin(...exit('use', 'net', 'office'))
  await home.violin('delete', 'net', '--yes')
  for (const host of [home, office])
    await until(
      'no rules',
      () => sh(host, 'nft list ruleset'),
      (rules) => rules === ''
    )
})
