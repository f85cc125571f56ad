/** A cable is a wire: it passes every frame, on one host and between two, and follows its machines. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, test } from 'node:test'
import { RunningPing } from '#test-mesh/gap.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { vmDriver } from '../../support/drivers.ts'
import { Listening } from './listening.ts'
import { apply, clientOf, inside, meshOf, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2', 'p3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const { folder } of lab.hosts) await giveRouterImage(folder)

const macOf = async (target: string): Promise<Buffer> =>
  Buffer.from((await inside(home, target, 'cat', '/sys/class/net/eth0/address')).replaceAll(':', ''), 'hex')

/** Returns random frames. Some have the MAC of an end as their source or destination. */
function randomFrames(seed: string, bytes: number, macs: readonly Buffer[]): Buffer[] {
  return Array.from({ length: 12 }, (_, index) => {
    const frame = createHash('shake256', { outputLength: bytes }).update(`${seed} ${bytes} ${index}`).digest()
    macs[index % 3]?.copy(frame, 0)
    macs[index % 4]?.copy(frame, 6)
    return frame
  })
}

async function assertPassesFrames(from: string, to: string): Promise<void> {
  const macs = [await macOf(from), await macOf(to)]
  await inside(home, to, 'ip', 'link', 'set', 'eth0', 'promisc', 'on')
  await using listening = new Listening(home, to)
  await listening.ready()
  for (const bytes of [60, 333, 1_514]) {
    const frames = randomFrames(from, bytes, macs)
    const send = `cat >/tmp/frames; socat -u -b ${bytes} OPEN:/tmp/frames INTERFACE:eth0`
    succeeded(await home.runViolin(['exec', from, '--', 'sh', '-c', send], { input: Buffer.concat(frames) }))
    for (const [index, frame] of frames.entries())
      await listening.frame(`frame ${index} of ${bytes} bytes`, frame)
  }
}

for (const driver of ['netns', vmDriver])
  test(`random frames pass a cable of ${driver} machines unchanged, on one host and between two`, async () => {
    await apply(
      home,
      `
name: raw
driver: ${driver}
defaults: { image: router }
hosts: { a: { on: p1 }, b: { on: p1 }, c: { on: p1 }, d: { on: p2 } }
links:
  near: { ends: [a:eth0, b:eth0], subnet: 10.0.1.0/30 }
  far: { ends: [c:eth0, d:eth0], subnet: 10.0.2.0/30 }
`
    )
    for (const [from, to] of ['ab', 'ba', 'cd', 'dc']) await assertPassesFrames(`raw/${from}`, `raw/${to}`)
    await remove(home, 'raw')
  })

test('a hub of two is a wire until it gets a third vNIC', async () => {
  const hub = (more: string): string => `
name: hub
driver: netns
defaults: { image: router }
lans: { l: { subnet: 10.0.0.0/24, switching: hub } }
hosts: { a: { lan: l, on: p1 }, b: { lan: l, on: p2 }, ${more} }`
  for (const [more, isWire] of [
    ['', true],
    ['c: { lan: l, on: p3 }', undefined],
    ['', true]
  ] as const) {
    await apply(home, hub(more))
    await until(
      'its kind',
      () => show(home, 'hub'),
      ({ lans }) => lans[0]?.isWire === isWire
    )
    await inside(home, 'hub/a', 'ping', '-c', '1', '-w', '30', 'b')
  }
  await assertPassesFrames('hub/a', 'hub/b')
  await remove(home, 'hub')
})

test('a cable accepts the words and the move of a vSwitch, and needs none', async () => {
  await apply(
    home,
    `
name: old
driver: netns
lans: { c: { subnet: 10.0.0.0/30, cable: true, vswitch: [p3], switching: central } }
hosts: { a: { lan: c, on: p1 }, b: { lan: c, on: p2 } }`
  )
  const moved = succeeded(await home.runViolin(['migrate', 'old/c', '--to', 'p3', '--json']))
  assert.match(moved.stderr, /no vSwitch to move/)
  assert.equal(JSON.parse(moved.stdout).active, 'p1')
  assert.deepEqual((await show(lab.host('p2'), 'old')).lans[0]?.vswitch, {
    active: 'p1',
    standby: null,
    term: 1
  })
  assert.match(await home.violin('ping', 'p2'), /reply from b to a/)
  const ping = new RunningPing(home, 'old/a', '10.0.0.2')
  await ping.waitForReplies(10)
  await lab.host('p3').killAll()
  assert.equal((await ping.finish()).lost, 0)
  await lab.host('p3').startDaemon()
  await lab.waitUntilConverged()
  await remove(home, 'old')
})

test('a cable follows a machine that moves or is replaced, and the former machine is fenced', async () => {
  const topology = `
name: move
driver: netns
hosts: { a: { on: p1 }, b: {} }
links: { c: { ends: [a:eth0, b:eth0], subnet: 10.0.0.0/30 } }`
  await apply(home, topology)
  const hostOfB = async () => (await show(home, 'move')).entities.find(({ name }) => name === 'b')!
  for (const to of ['p1', 'p3', 'p2']) {
    if ((await hostOfB()).host !== to) await home.violin('migrate', 'move/b', '--to', to)
    await inside(home, 'move/a', 'ping', '-c', '1', '-w', '30', 'b')
  }
  // Only the former machine sends these pings.
  await inside(home, 'move/b', 'sh', '-c', 'ping -i 0.05 -c 4000 a </dev/null >/dev/null 2>&1 &')
  const requestsAtA = async (): Promise<string> =>
    inside(
      home,
      'move/a',
      'awk',
      '/^Icmp:/ { if (at) print $at; for (i = 1; i <= NF; i++) if ($i == "InEchos") at = i }',
      '/proc/net/snmp'
    )
  await until('its pings', requestsAtA, (count) => Number(count) > 5)
  lab.host('p2').disconnect()
  await until('the takeover', hostOfB, ({ host, state }) => host !== 'p2' && state === 'running', 90_000)
  await inside(home, 'move/a', 'ping', '-c', '1', '-w', '30', 'b')
  const before = await requestsAtA()
  lab.host('p2').reconnect()
  const reportOfP2 = async () =>
    (await clientOf(home).api.stats({ name: 'move' })).hosts?.find(({ host }) => host === 'p2')
  await until('the return of p2', reportOfP2, (row) => row?.timing != null, 90_000)
  await inside(home, 'move/a', 'ping', '-c', '3', '-w', '30', 'b')
  assert.equal(await requestsAtA(), before)
})
