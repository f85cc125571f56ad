/** On a vLAN of more than eight hosts, two edges have a trunk only while they exchange frames. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { apply, inside, meshOf, show, until } from '../../support/world.ts'

const names = Array.from({ length: 9 }, (_, index) => `h${index + 1}`)
const lab = await meshOf(...names)
after(() => lab[Symbol.asyncDispose]())

test('two edges of a large vLAN get a trunk and a shortcut by their frames', async () => {
  const user = lab.host('h1')
  const machines = names.slice(1).map((host) => `m-${host}: { lan: lan1, on: ${host} }`)
  await apply(
    user,
    `{ name: net, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [h1] } }, hosts: { ${machines.join(', ')} } }`
  )
  const betweenEdges = async () =>
    ((await show(user, 'net')).paths ?? []).flatMap(({ hosts, shortcuts }) =>
      hosts.includes('h1') ? [] : [[...hosts.toSorted(), shortcuts]]
    )
  assert.deepEqual(await betweenEdges(), [])
  assert.match(
    await inside(user, 'net/m-h8', 'ping', '-c', '60', '-i', '0.05', 'm-h9'),
    /60 packets received, 0%/
  )
  const paths = await until(
    'a shortcut',
    () => setTimeout(200).then(betweenEdges),
    (all) => all[0]?.[2]?.length === 1
  )
  assert.deepEqual(paths, [['h8', 'h9', ['lan1']]])
})
