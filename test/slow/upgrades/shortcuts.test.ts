/** Shortcuts, traces and pings between the previous release and this one. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Trace } from '#core/trace/result.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, remove, show } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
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
  assert.deepEqual(trace.unwatched, [])
  assert.deepEqual(
    [...trace.request, ...trace.reply].map(({ from, to }) => [from.entity, to?.entity]),
    [
      ['a', 'c'],
      ['c', 'a']
    ]
  )
  assert.match(await user.violin('ping', 'old'), /^ {2}reply from c to a /m)
  assert.match(await user.violin('ping', 'p2'), /^ {2}reply from b to a /m)
  const { paths = [] } = await show(user, 'net')
  await remove(user, 'net')
  return paths
    .flatMap(({ hosts, shortcuts = [] }) => shortcuts.map(() => hosts.toSorted().join(' ')))
    .toSorted()
}

test('hosts of both releases use shortcuts', async () => {
  assert.deepEqual(await shortcutsWith('p3'), ['old p1', 'old p2', 'p1 p2'])
})

test('a vSwitch of the previous release grants shortcuts', async () => {
  assert.deepEqual(await shortcutsWith('old'), ['p1 p2'])
})
