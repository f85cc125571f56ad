/** Checks that a vLAN carries any kind of Ethernet frame unchanged, between hosts and drivers and in both directions. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Outcome } from '#test-mesh/host.ts'
import { vmDriver } from '../../support/drivers.ts'
import { Listening } from './listening.ts'
import { apply, exec, inside, sharedMesh, succeeded } from '../../support/world.ts'

/** Bytes of an Ethernet header, and of the largest payload that every vNIC takes. */
const header = 14
const mtu = 1_500

const lab = await sharedMesh()
const home = lab.host('p1')
await apply(
  home,
  `
name: net
defaults: { image: router }
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan1, on: p1, driver: netns }
  b: { lan: lan1, on: p2, driver: ${vmDriver} }
  d: { lan: lan1, on: p1, driver: netns }
  c: { lan: lan1, on: p1, driver: ${vmDriver} }
`
)

async function macOf(name: string): Promise<string> {
  const [, mac] =
    /link\/ether (\S+)/.exec(await inside(home, `net/${name}`, 'ip', 'link', 'show', 'eth0')) ?? []
  return (mac ?? assert.fail(`${name} has no MAC`)).replaceAll(':', '')
}
const macs = { a: await macOf('a'), b: await macOf('b'), d: await macOf('d') }

/** Builds a frame from hexadecimal parts, padded to `bytes`. */
function frame(to: string, from: string, rest: string, bytes = 64): Buffer {
  const said = Buffer.from(to + from + rest, 'hex')
  return Buffer.concat([said, Buffer.alloc(bytes - said.length, rest.slice(-8), 'hex')])
}

/** Sends a frame unchanged by a packet socket. */
function send(from: string, bytes: Buffer): Promise<Outcome> {
  return home.runViolin(['exec', `net/${from}`, '--', 'socat', '-u', '-b', '20000', '-', 'INTERFACE:eth0'], {
    input: bytes
  })
}

const broadcast = 'ffffffffffff'
for (const [from, to] of [
  ['a', 'b'],
  ['b', 'a'],
  // All unicast frames but the first pass the flow cache.
  ['a', 'd']
] as const)
  test(`frames of all types pass unchanged from ${from} to ${to}`, async () => {
    await using listening = new Listening(home, `net/${to}`)
    await listening.ready()
    const kinds: readonly (readonly [what: string, Buffer])[] = [
      ['MPLS, two labels', frame(macs[to], macs[from], `8847${'00064040'}${'000c8140'}${'c0ffee01'}`)],
      ['MPLS as long as may be', frame(macs[to], macs[from], `8847${'00064140'}${'c0ffee02'}`, header + mtu)],
      // An IS-IS frame: a length instead of a type, followed by the OSI service access points; to all level 2 systems.
      ['IS-IS', frame('0180c2000015', macs[from], `0032fefe03${'83'}${'c0ffee03'}`)],
      ['the user’s own type', frame(broadcast, macs[from], `88b5${'c0ffee04'}`)],
      ['a type that nobody has', frame(macs[to], macs[from], `fffe${'c0ffee05'}`)],
      ['what bridges keep to themselves', frame('0180c2000000', macs[from], `0026424203${'c0ffee06'}`)]
    ]
    for (const [what, bytes] of kinds) {
      succeeded(await send(from, bytes))
      await listening.frame(what, bytes)
    }
  })

test('tagged frames pass with the full MTU', async () => {
  for (const [name, address] of [
    ['b', '10.5.0.2'],
    ['c', '10.5.0.3']
  ]) {
    const script = `ip link add link eth0 name tagged type vlan id 5
ip addr add ${address}/24 dev tagged; ip link set tagged up`
    await inside(home, `net/${name}`, 'sh', '-ec', script)
  }
  const size = String(mtu - 28)
  await inside(home, 'net/b', 'ping', '-c', '2', '-W', '10', '-M', 'do', '-s', size, '10.5.0.3')
})

test('a frame above the MTU of a vNIC is rejected or dropped', async () => {
  await using listening = new Listening(home, 'net/b')
  await listening.ready()
  const jumbo = frame(macs.b, macs.a, `88b5${'deadbe01'}`, header + mtu + 1)
  const refused = await send('a', jumbo)
  assert.notEqual(refused.status, 0)
  assert.match(refused.stderr, /Message too long/)
  // A vNIC with a larger MTU sends it, but a virtual machine receives no frame above its own MTU.
  await inside(home, 'net/a', 'ip', 'link', 'set', 'eth0', 'mtu', '16000')
  const huge = frame(macs.b, macs.a, `88b5${'deadbe02'}`, 9_000)
  succeeded(await send('a', huge))
  const small = frame(macs.b, macs.a, `88b5${'c0ffee07'}`)
  succeeded(await send('a', small))
  await listening.frame('a small one behind it', small)
  assert.ok(!listening.has(huge.subarray(0, 64)))
  await exec(home, 'net/a', 'ip', 'link', 'set', 'eth0', 'mtu', String(mtu))
})
