/** Tests the `mtu:` of a vLAN with both drivers and between hosts. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { vmDriver } from './drivers.ts'
import { apply, inside, meshOf, succeeded } from './world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = (mtu: number): string => `
name: net
lans: { lan1: { subnet: 10.0.0.0/24, mtu: ${mtu} } }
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

test('`nic add` warns that a vLAN with an MTU restarts the machine', async () => {
  const { stderr } = succeeded(await home.runViolin(['nic', 'add', 'net/a', '--lan', 'lan1']))
  assert.deepEqual(stderr.match(/\w+ restarts.*/g), [
    'a restarts and loses its files: the MTU of a vNIC changed'
  ])
})
