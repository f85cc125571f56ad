/** Places machines and vSwitches on hosts whose daemons have just started, so that they have no network coordinates yet. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Plan } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, remove, show, succeeded } from '../../support/world.ts'

const lab = await Lab.create([
  { name: 'west', delayMs: 20 },
  { name: 'middle', delayMs: 1 },
  { name: 'east', delayMs: 20 }
])
after(() => lab[Symbol.asyncDispose]())
await lab.foundMesh()
const user = lab.host('west')

/** Four machines on another host than the owner's, and a router that may run anywhere. */
const routed = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.1.0/24 }
  lan2: { subnet: 10.0.2.0/24 }
hosts:
  a: { lan: lan1, on: east }
  b: { lan: lan1, on: east }
  c: { lan: lan2, on: east }
  d: { lan: lan2, on: east }
routers:
  r: { nics: [{ lan: lan1 }, { lan: lan2 }] }
`

async function assertRouterAtMachines(): Promise<void> {
  await apply(user, routed)
  const { entities } = await show(user, 'net')
  assert.equal(entities.find(({ name }) => name === 'r')?.host, 'east')
  await remove(user, 'net')
}

test('a router runs at its machines in a new mesh', assertRouterAtMachines)

test('it also does after their host has restarted', async () => {
  await lab.host('east').stopDaemon()
  await lab.host('east').startDaemon()
  await lab.waitUntilConverged()
  await assertRouterAtMachines()
})

test('the host between the ports is the first candidate for vSwitches after the owner has restarted', async () => {
  await user.stopDaemon()
  await user.startDaemon()
  await lab.waitUntilConverged()
  const names = ['lan1', 'lan2', 'lan3', 'lan4']
  const nics = names.map((lan) => ({ lan }))
  const input = JSON.stringify({
    name: 'net',
    driver: 'netns',
    lans: Object.fromEntries(names.map((lan, i) => [lan, { subnet: `10.0.${i}.0/24` }])),
    hosts: Object.fromEntries(lab.hosts.map(({ name }) => [name, { nics, on: name }]))
  })
  const { steps } = JSON.parse(
    succeeded(await user.runViolin(['plan', '-', '--json'], { input })).stdout
  ) as Plan
  assert.deepEqual(
    steps.filter(({ what }) => what === 'lan').map(({ hosts }) => hosts[0]),
    names.map(() => 'middle')
  )
})
