/** Errors about a host that does not answer have its name. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apply, meshOf } from '../../support/world.ts'

const topology = `name: shop
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts: { server: { lan: lan, on: den } }
`

test('`exec` names a host whose daemon hangs, and a host that is off', async () => {
  await using lab = await meshOf('laptop', 'den')
  const den = lab.host('den')
  await apply(lab.host('laptop'), topology)
  const assertNamed = async (): Promise<void> => {
    const outcome = await lab.host('laptop').runViolin(['exec', 'shop/server', '--', 'true'])
    assert.notEqual(outcome.status, 0)
    assert.match(outcome.stderr, /\bden\b/)
    assert.doesNotMatch(outcome.stderr, /12D3KooW/)
  }
  for (const { pid } of den.daemonProcesses()) process.kill(pid, 'SIGSTOP')
  await assertNamed()
  await den.killAll()
  await assertNamed()
})
