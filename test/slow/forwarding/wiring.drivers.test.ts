/** Tests what labs expect of interfaces and wires, with both drivers and between hosts. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { cableNoticeMs } from '#slice/forwarder/ports/carriers.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, inside, meshOf, refused, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2', 'p3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = (switching: string): string => `
name: net
driver: netns
lans:
  wire: { subnet: 10.0.0.0/24, vswitch: [p3], switching: ${switching} }
hosts:
  a: { lan: wire, on: p1, ip: 10.0.0.1 }
  b: { lan: wire, on: p2, ip: 10.0.0.2, keep: true }
  c: { lan: wire, on: p1, ip: 10.0.0.3, driver: ${vmDriver}, run: 'cat /sys/class/net/eth0/operstate >/state' }
  d: { lan: wire, on: p3, ip: 10.0.0.4 }
  # With this neighbour, a has a veth. b has a TAP.
  e: { lan: wire, on: p1, ip: 10.0.0.5 }
`
before(() => apply(home, topology('direct')))

const shell = (name: string, script: string): Promise<string> =>
  inside(home, `net/${name}`, 'sh', '-c', script)

test('/sys of a netns machine has its own interfaces, and nothing of the host', async () => {
  for (const name of ['a', 'b']) {
    const [address = '', link = ''] = (
      await shell(name, 'cat /sys/class/net/eth0/address; ip -o link show eth0')
    ).split('\n')
    assert.ok(link.includes(`link/ether ${address} `), link)
    assert.equal(
      await shell(name, 'cd /sys/class/net/../..; echo * class/* devices/* devices/virtual/*'),
      'class devices class/net devices/virtual devices/virtual/net'
    )
  }
  const interfaces = await shell('a', "ip -o link | cut -d ' ' -f 2 | sed 's/[@:].*//' | sort")
  assert.equal(await shell('a', 'cd /sys/class/net; ls -d */ | tr -d /'), interfaces)
  assert.equal(await shell('a', 'mkdir /tmp/all; mount -t sysfs sysfs /tmp/all; ls /tmp/all'), '')
})

/** Returns the machines that receive the long pings between two others. Other frames are too short to count. */
async function listenersOf(from: string, to: string, others: readonly string[]): Promise<string[]> {
  const received = async (name: string): Promise<number> =>
    Number(await shell(name, 'cat /sys/class/net/eth0/statistics/rx_bytes'))
  const earlier = await Promise.all(others.map(received))
  await shell(from, `ping -A -c 20 -s 1400 ${to} | grep ' 0% packet loss'`)
  const later = await Promise.all(others.map(received))
  // Each request and reply arrives once.
  return others.filter((_, at) => Math.round(((later[at] ?? 0) - (earlier[at] ?? 0)) / (40 * 1_442)) === 1)
}

test('an interface has the state UP, also after it was down', async () => {
  const state = 'cat /sys/class/net/eth0/operstate'
  for (const name of ['a', 'b', 'c']) assert.equal(await shell(name, state), 'up', name)
  assert.equal(await shell('c', 'cat /state'), 'up', 'already for the commands of `run`')
  const cycle = `ip link set eth0 down; ${state}; ip link set eth0 up; ${state}`
  assert.equal(await shell('b', cycle), 'down\nup')
  // The kernel sets the state of a veth in the background.
  assert.match(await shell('a', cycle), /^down/)
  await until(
    'the state of the veth',
    () => shell('a', state),
    (now) => now === 'up'
  )
})

test('a hub sends unicast frames to all vNICs, on the same host and on others', async () => {
  assert.deepEqual(await listenersOf('a', 'b', ['c', 'd']), [])
  await apply(home, topology('hub'))
  assert.deepEqual(await listenersOf('a', 'b', ['c', 'd']), ['c', 'd'])
  assert.deepEqual(await listenersOf('a', 'c', ['b', 'd']), ['b', 'd'])
})

for (const name of ['a', 'b', 'c'])
  test(`only \`link down --carrier\` removes the carrier of ${name}`, async () => {
    const nic = `net/${name}:eth0`
    const carrier = (): Promise<string> => shell(name, 'cat /sys/class/net/eth0/carrier')
    assert.match(await home.violin('link', 'down', nic, '--carrier'), /: down, no carrier /)
    await until('the loss of the carrier', carrier, (state) => state === '0')
    assert.match(await home.violin('link', 'down', nic), /: down \(/)
    await until('the carrier of a silent link', carrier, (state) => state === '1')
    await home.violin('link', 'up', nic)
    await shell(name, 'ping -c 1 -w 30 d')
  })

test('machines start without a carrier if their link says so', async () => {
  await apply(
    home,
    `
name: cut
lans: { wire: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: wire, on: p1, driver: netns, link: { carrier: false } }
  b: { lan: wire, on: p1, driver: ${vmDriver}, link: { carrier: false } }
`
  )
  for (const name of ['a', 'b'])
    assert.equal(await inside(home, `cut/${name}`, 'cat', '/sys/class/net/eth0/carrier'), '0')
  for (const name of ['a', 'b']) await home.violin('link', 'up', `cut/${name}:eth0`)
  await inside(home, 'cut/a', 'ping', '-c', '1', '-w', '30', 'b')
})

test('an interface on a cable that goes down removes the carrier of the other end', async () => {
  await apply(
    home,
    `
name: pair
hosts:
  a: { on: p1, driver: netns }
  b: { on: p2, driver: ${vmDriver} }
  c: { on: p1, driver: netns }
links:
  far: { ends: [a:eth0, b:eth0], subnet: 10.0.1.0/30 }
  near: { ends: [a:eth1, c:eth0], subnet: 10.0.2.0/30 }
`
  )
  const set = (name: string, nic: string, state: string): Promise<string> =>
    inside(home, `pair/${name}`, 'ip', 'link', 'set', nic, state)
  const sees = (name: string, carriers: string): Promise<string> =>
    until(
      `the carriers of ${name}`,
      () => inside(home, `pair/${name}`, 'sh', '-c', 'echo $(cat /sys/class/net/eth*/carrier)'),
      (now) => now === carriers
    )
  await set('a', 'eth0', 'down')
  await sees('b', '0')
  await set('a', 'eth0', 'up')
  await sees('b', '1')
  await set('b', 'eth0', 'down')
  await sees('a', '0 1')
  await set('b', 'eth0', 'up')
  await set('c', 'eth0', 'down')
  await sees('a', '1 0')
  // An end also goes down while it has no carrier.
  await set('a', 'eth1', 'down')
  await set('c', 'eth0', 'up')
  await sees('c', '0')
  await set('a', 'eth1', 'up')
  await inside(home, 'pair/a', 'ping', '-c', '1', '-w', '30', 'c')
  await inside(home, 'pair/a', 'ping', '-c', '1', '-w', '30', 'b')
  await home.violin('link', 'down', 'pair/a:eth0', '--carrier')
  await sees('b', '0')
  refused(await home.runViolin(['nic', 'add', 'pair/c', '--lan', 'far']), /the cable far already has 2 ends/)
})

test('a carrier stays off while the hosts of its cable have no contact', async (t) => {
  const hosts = 'hosts: { a: { on: p1 }, b: { on: p2 } }'
  await apply(home, `name: apart\ndriver: netns\n${hosts}\nlinks: { far: { ends: [a:eth0, b:eth0] } }\n`)
  t.after(() => remove(home, 'apart'))
  const carrier = (): Promise<string> => inside(home, 'apart/a', 'cat', '/sys/class/net/eth0/carrier')
  // The interface comes up during the cut, so the notice of that is lost.
  const outage = 'ip link set eth0 down; (sleep 6; ip link set eth0 up) >/dev/null 2>&1 &'
  await inside(home, 'apart/b', 'sh', '-c', outage)
  await until('the loss of the carrier', carrier, (state) => state === '0')
  lab.host('p2').disconnect()
  try {
    await sleep(cableNoticeMs + 2_000)
    assert.equal(await carrier(), '0')
  } finally {
    lab.host('p2').reconnect()
  }
  await until('the carrier', carrier, (state) => state === '1')
})

test('a namespace has 64 vNICs and a virtual machine its most, and each carries frames between hosts', async () => {
  const most = { uml: 64, qemu: 24 }[vmDriver]
  const list = (length: number, item: (at: number) => string): string =>
    Array.from({ length }, (_, at) => item(at)).join()
  const nics = (count: number, host: number): string =>
    list(count, (at) => `{ lan: l${at}, ip: 10.1.${at}.${host} }`)
  const wide = (count: number): string => `
name: wide
lans: { ${list(64, (at) => `l${at}: { subnet: 10.1.${at}.0/24 }`)} }
hosts:
  a: { on: p1, driver: netns, nics: [${nics(64, 1)}] }
  b: { on: p2, driver: ${vmDriver}, nics: [${nics(count, 2)}] }
  c: { on: p2, driver: netns, nics: [${nics(64, 3)}] }
`
  await apply(home, wide(most - 6))
  await inside(home, 'wide/b', 'touch', '/root/work')
  // The plan announces no restart for new vNICs.
  await apply(home, wide(most))
  await inside(home, 'wide/b', 'ls', '/root/work')
  const pings = (count: number, host: number): string =>
    `for at in $(seq 0 ${count - 1}); do ping -c 1 10.1.$at.${host}; done`
  await inside(home, 'wide/a', 'sh', '-ec', [pings(most, 2), pings(64, 3)].join('\n'))
  refused(
    await home.runViolin(['nic', 'add', 'wide/b', '--lan', 'l40']),
    { uml: /already has 64 vNICs/, qemu: /25 vNICs, but the driver qemu supports 24/ }[vmDriver]
  )
})

test('a host carries frames of more than 1,024 vNICs and vLANs, also over a link with a delay', async () => {
  const lans = Array.from({ length: 17 * 64 }, (_, at) => `l${at}`)
  const nicsOf = (machine: number) =>
    lans.slice(64 * machine, 64 * machine + 64).map((lan) => ({ lan, link: { delay: '1ms' } }))
  const many = Array.from({ length: 17 }, (_, at) => [`m${at}`, { on: 'p1', nics: nicsOf(at) }])
  const probe = { on: 'p2', nics: [63, 1_087].map((at) => ({ lan: `l${at}` })) }
  const subnetOf = (at: number) => `10.${at >> 8}.${at & 255}`
  const file = {
    name: 'many',
    driver: 'netns',
    defaults: { restart: 'never' },
    lans: Object.fromEntries(lans.map((lan, at) => [lan, { subnet: `${subnetOf(at)}.0/24` }])),
    hosts: { ...Object.fromEntries(many), probe }
  }
  await apply(home, JSON.stringify(file))
  const { entities } = await show(home, 'many')
  for (const { ips } of ['m0', 'm16'].map((name) => entities.find((one) => one.name === name)!.nics.at(-1)!))
    await inside(home, 'many/probe', 'ping', '-c', '1', '-w', '10', ips[0]!.replace(/\/.*/, ''))
  await remove(home, 'many')
})
