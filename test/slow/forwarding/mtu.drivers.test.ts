/** Tests the `mtu:` of a vLAN with both drivers and between hosts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { vmDriver } from '../../support/drivers.ts'
import { apply, inside, sharedMesh, succeeded } from '../../support/world.ts'

const lab = await sharedMesh()
const home = lab.host('p1')

const topology = (mtu: number): string => `
name: net
lans: { lan1: { subnet: 10.0.0.0/24, mtu: ${mtu} }, lan2: { subnet: 10.0.1.0/24, mtu: 4000 } }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1, driver: netns }
  b: { lan: lan1, on: p2, ip: 10.0.0.2, driver: netns }
  c: { lan: lan1, on: p2, ip: 10.0.0.3, driver: ${vmDriver} }
  d: { lan: lan1, on: p1, ip: 10.0.0.4, driver: ${vmDriver} }
`

for (const mtu of [9_500, 576])
  test(`every machine has an MTU of ${mtu} bytes, and packets of that size reach all others`, async () => {
    await apply(home, topology(mtu))
    for (const name of ['a', 'b', 'c', 'd'])
      assert.match(
        await inside(home, `net/${name}`, 'ip', 'link', 'show', 'eth0'),
        new RegExp(` mtu ${mtu} `)
      )
    // IP and ICMP headers take 28 bytes.
    for (const [from, to] of [
      ['a', 2],
      ['a', 3],
      ['d', 2],
      ['d', 3],
      ['c', 4]
    ] as const)
      await inside(home, `net/${from}`, 'ping', '-c', '2', '-s', String(mtu - 28), `10.0.0.${to}`)
  })

test('a vNIC with an MTU comes and goes while its machine keeps its files', async () => {
  const machines = ['net/a', 'net/c']
  for (const machine of machines) {
    await inside(home, machine, 'touch', '/root/note')
    const { stderr } = succeeded(await home.runViolin(['nic', 'add', machine, '--lan', 'lan2']))
    assert.doesNotMatch(stderr, /restarts/)
    assert.match(await inside(home, machine, 'ip', 'link', 'show', 'eth1'), / mtu 4000 /)
  }
  await inside(home, 'net/a', 'ping', '-c', '2', '-s', '3972', '10.0.1.2')
  await home.violin('nic', 'remove', 'net/a', 'eth1')
  // This also removes lan2 from the host of c.
  await apply(home, topology(576))
  assert.doesNotMatch(await inside(home, 'net/c', 'ip', 'link'), /eth1/)
  for (const machine of machines) await inside(home, machine, 'ls', '/root/note')
  assert.doesNotMatch(await home.violin('events', 'net'), /without the files/)
})

test('`nic` warns of a restart', async () => {
  const router = 'routers: { r: { nics: [a, b], nat: b, driver: netns, on: p1 } }'
  await apply(home, `name: nat\nlans: { a: { subnet: 10.0.1.0/24 }, b: { subnet: 10.0.2.0/24 } }\n${router}`)
  const { stderr } = succeeded(await home.runViolin(['nic', 'add', 'nat/r', '--lan', 'b']))
  assert.match(stderr, /r restarts and loses its files: its services changed/)
})
