/** Tests routing between routers: every protocol, IPv4 and IPv6, multicast. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Outcome } from '#test-mesh/host.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, exec, inside, sharedMesh, remove, until } from '../../support/world.ts'

/** Time for adjacencies and routes on a busy machine. */
const convergedMs = 60_000

const lab = await sharedMesh()
const home = lab.host('p1')

async function reaches(from: string, address: string): Promise<void> {
  const argv = ['ping', ...(address.includes(':') ? ['-6'] : []), '-c', '1', '-W', '1', address]
  const good = ({ status }: Outcome): boolean => status === 0
  await until(`${from} reaches ${address}`, () => exec(home, from, ...argv), good, convergedMs)
}

for (const routing of ['bgp', 'isis', 'rip'] as const)
  test(`${routing} routes over two routers in IPv4 and IPv6, and applying again changes nothing`, async () => {
    const topology = `
name: ${routing}
driver: netns
defaults: { routing: ${routing} }
lans:
  a: { subnet: 10.0.1.0/24, ipv6: 'fd00:1::/64' }
  b: { subnet: 10.0.2.0/24, ipv6: 'fd00:2::/64' }
  c: { subnet: 10.0.3.0/24, ipv6: 'fd00:3::/64' }
  d: { subnet: 10.0.4.0/24, ipv6: 'fd00:4::/64' }
hosts: { x: { lan: a }, y: { lan: d } }
routers:
  r: { nics: [{ lan: a }, { lan: b }], on: p1 }
  s: { nics: [{ lan: b }, { lan: c }], on: p2 }
  t: { nics: [{ lan: c }, { lan: d }], on: p1 }
`
    await apply(home, topology)
    await reaches(`${routing}/x`, '10.0.4.1')
    await reaches(`${routing}/x`, 'fd00:4::1')
    const planned = await home.runViolin(['plan', '-'], { input: topology })
    assert.match(planned.stdout, /9 unchanged|nothing to change/)
    await remove(home, routing)
  })

test('a vLAN can have only IPv6 with a virtual machine as router', async () => {
  await apply(
    home,
    `
name: six
driver: netns
lans: { a: { ipv6: 'fd00:a::/64' }, b: { ipv6: 'fd00:b::/64' }, c: { ipv6: 'fd00:c::/64' } }
hosts: { x: { lan: a }, y: { lan: c } }
routers:
  r: { nics: [{ lan: a }, { lan: b }], driver: ${vmDriver}, routing: ospf }
  s: { nics: [{ lan: b }, { lan: c }], routing: ospf }
`
  )
  await reaches('six/x', 'fd00:c::1')
  assert.doesNotMatch(await inside(home, 'six/x', 'ip', '-4', 'addr', 'show', 'eth0'), /inet /)
  // The names of both are in /etc/hosts.
  await inside(home, 'six/y', 'ping', '-6', '-c', '1', '-W', '2', 'x')
  await remove(home, 'six')
})

test('the cost of a link chooses the route of OSPF, and changes without a restart', async () => {
  const triangle = (cost: string): string => `
name: costs
driver: netns
defaults: { routing: ospf }
lans: { far: { subnet: 10.0.9.0/24, ipv6: 'fd00:9::/64' } }
routers: { r: {}, s: { lan: far }, t: {} }
links:
  direct: { ends: ['r:direct', 's:eth1'], subnet: 10.0.1.0/24, ipv6: 'fd00:1::/64', ${cost} }
  first: { ends: ['r:detour', 't:eth0'], subnet: 10.0.2.0/24, ipv6: 'fd00:2::/64' }
  second: { ends: ['t:eth1', 's:eth2'], subnet: 10.0.3.0/24, ipv6: 'fd00:3::/64' }
`
  const leavesBy = async (nic: string): Promise<void> => {
    for (const address of ['10.0.9.1', 'fd00:9::1'])
      await until(
        `the route to ${address} uses ${nic}`,
        () => exec(home, 'costs/r', 'ip', 'route', 'get', address),
        ({ stdout }) => stdout.includes(` dev ${nic} `),
        convergedMs
      )
  }
  await apply(home, triangle('cost: 60000'))
  await inside(home, 'costs/r', 'touch', '/tmp/mark')
  await leavesBy('detour')
  for (const [cost, nic] of [
    ['cost: 1', 'direct'],
    ['cost: 50000', 'detour'],
    ['', 'direct']
  ] as const) {
    await apply(home, triangle(cost))
    await leavesBy(nic)
  }
  await inside(home, 'costs/r', 'test', '-e', '/tmp/mark')
  await remove(home, 'costs')
})
