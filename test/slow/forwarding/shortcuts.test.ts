/** Two near hosts exchange frames on a vLAN whose vSwitch is far away. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Stats } from '#api/results.ts'
import type { Trace } from '#core/trace/result.ts'
import { Lab } from '#test-mesh/lab.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, inside, nearMs, show, until } from '../../support/world.ts'

const farMs = 40
const lab = await Lab.create([
  ...['p1', 'p2'].map((name) => ({ name, delayMs: nearMs })),
  { name: 'far', delayMs: farMs }
])
after(() => lab[Symbol.asyncDispose]())
await lab.foundMesh()
const user = lab.host('p1')

const topology = (switching: string): string => `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [far], switching: ${switching} }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1 }
  b: { lan: lan1, on: p2, ip: 10.0.0.2 }
`

const trace = async (): Promise<Trace> => (await user.json('trace', 'net/a', 'b')) as Trace

/** Returns the shortest round trip of pings from a to b, of which none may get lost or doubled. */
async function roundTripMs(): Promise<number> {
  // The socket of busybox's ping holds 20 answers that come at once.
  const output = await inside(user, 'net/a', 'ping', '-c', '16', '-i', '0.125', '10.0.0.2')
  assert.match(output, /16 packets transmitted, 16 packets received, 0% packet loss/)
  return Number(/min\/avg\/max = ([\d.]+)/.exec(output)?.[1])
}

test('frames bypass the vSwitch, and `ping` and `show` say so', async () => {
  await apply(user, topology('direct'))
  const shortestMs = await roundTripMs()
  assert.ok(shortestMs < 4 * farMs, 'no frame was faster than the way through the vSwitch permits')
  recordTime('round trip of a shortcut', shortestMs, farMs)
  assert.match(await user.violin('ping', 'p2'), /^frames of net: direct, /m)
  const { paths = [] } = await show(user, 'net')
  assert.deepEqual(
    paths.flatMap(({ vswitch }) => vswitch ?? []),
    []
  )
  assert.deepEqual(
    paths.flatMap(({ hosts, shortcuts = [] }) => shortcuts.map((lan) => [...hosts.toSorted(), lan])),
    [['p1', 'p2', 'lan1']]
  )
})

test('the counters, from which the dashboard draws, name the shortcut', async () => {
  await roundTripMs()
  const { trunks } = (await user.json('show', 'net', '--stats')) as Stats
  const named = trunks.flatMap(({ host, peer, shortcuts = [] }) =>
    shortcuts.map((lan) => [...[host, peer].toSorted(), lan].join(' '))
  )
  assert.deepEqual(new Set(named), new Set(['p1 p2 lan1']))
})

test('`trace` observes the shortcut', async () => {
  const isShortcut = ({ request }: Trace): boolean => request[0]?.way === 'shortcut'
  const { request } = await until('a shortcut', trace, isShortcut)
  assert.deepEqual(request[0]?.trunks, [{ from: 'p1', to: 'p2', path: 'direct', via: null }])
})

test('with `switching: central` they pass it, without a restart of the machines', async () => {
  await inside(user, 'net/a', 'touch', '/root/file')
  await apply(user, topology('central'))
  assert.ok((await roundTripMs()) > 4 * farMs)
  assert.match(await user.violin('ping', 'p2'), /^frames of net: through the vSwitch on far$/m)
  assert.equal((await show(user, 'net')).lans[0]?.switching, 'central')
  assert.match(await user.violin('show', 'net'), /^p[12] – p[12] +through the vSwitch on far[ -]*$/m)
  await inside(user, 'net/a', 'ls', '/root/file')
  const [hop] = (await trace()).reply
  assert.deepEqual([hop?.vswitch, hop?.trunks.map(({ to }) => to)], ['far', ['far', 'p1']])
})
