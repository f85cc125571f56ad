/** A host of release 0.2.0 knows no shortcuts, and shares vLANs with hosts that use them. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Trace } from '#core/trace/result.ts'
import type { Outcome } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, refused, remove, show, succeeded, until } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.2.0')
const lab = await Lab.create(['p1', 'p2', 'p3', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
lab.host('old').program = release.program
await lab.foundMesh()
const user = lab.host('p1')

/** Pings between all machines of a vLAN with this vSwitch. Returns the pairs of hosts that then have a shortcut. */
async function shortcutsWith(vswitch: string): Promise<string[]> {
  await apply(
    user,
    `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [${vswitch}] }
hosts:
  a: { lan: lan1, on: p1 }
  b: { lan: lan1, on: p2 }
  c: { lan: lan1, on: old }
`
  )
  for (const [from, to] of ['ac', 'cb', 'ab']) {
    const output = await inside(user, `net/${from}`, 'ping', '-c', '16', '-i', '0.125', to as string)
    assert.match(output, /16 packets transmitted, 16 packets received, 0% packet loss/)
  }
  const trace = (await user.json('trace', 'net/a', 'c')) as Trace
  assert.deepEqual(trace.unwatched, [{ host: 'old', reason: 'runs a release before 0.3.0' }])
  assert.deepEqual(
    [...trace.request, ...trace.reply].map(({ from, to }) => [from.entity, to?.entity]),
    [
      ['a', 'c'],
      ['c', 'a']
    ]
  )
  refused(await user.runViolin(['trace', 'net/c', 'a']), /its host old runs a release before 0\.3\.0/)
  assert.match(await user.violin('ping', 'old'), /^ {2}no frame sent: old runs a release before 0\.4\.0$/m)
  assert.match(await user.violin('ping', 'p2'), /^ {2}reply from b to a /m)
  const { paths = [] } = await show(user, 'net')
  await remove(user, 'net')
  return paths.flatMap(({ hosts, shortcuts = [] }) => shortcuts.map(() => hosts.toSorted().join(' ')))
}

test('frames of an older host pass the vSwitch, while the other hosts use a shortcut', async () => {
  assert.deepEqual(await shortcutsWith('p3'), ['p1 p2'])
})

test('all frames pass a vSwitch of the older release', async () => {
  assert.deepEqual(await shortcutsWith('old'), [])
})

test('a hub is refused for an older host, and a slice of that release is a warning after the upgrade', async () => {
  const input = (switching: string): string => `
name: hub
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, switching: ${switching} } }
hosts: { a: { lan: lan1, on: old }, b: { lan: lan1, on: p1 } }
`
  const applyHub = (): Promise<Outcome> => user.runViolin(['apply', '-'], { input: input('hub') })
  await apply(user, input('direct'))
  await inside(user, 'hub/a', 'touch', '/tmp/mark')
  refused(await applyHub(), /old .*`switching: hub` of lan1/)
  const old = lab.host('old')
  await old.stopDaemon()
  old.program = user.program
  await old.startDaemon()
  const { stderr } = succeeded(await until('the upgrade', applyHub, ({ status }) => status === 0))
  assert.match(stderr, /an older release started hub on this host, and does not know `switching: hub`/)
  await inside(user, 'hub/a', 'ls', '/tmp/mark')
  refused(await user.runViolin(['trace', 'hub/a', 'b']), /a release before 0\.3\.0 started the VIOLIN there/)
})
