/** User-Mode Linux misses some interrupts of its console while several vNICs interrupt it, too. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { vmDriver } from '../../support/drivers.ts'
import { apply, meshOf, remove } from '../../support/world.ts'

/** Unless interrupts are repeated, about one in 300 gets no answer. */
const exchanges = 2_000
const silentMs = 20_000

const lab = await meshOf('here')
after(() => lab[Symbol.asyncDispose]())
const here = lab.host('here')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.1.0/24 }
  lan2: { subnet: 10.0.2.0/24 }
hosts:
  a: { lan: lan1 }
  b: { lan: lan2 }
routers:
  r: { nics: [lan1, lan2], driver: ${vmDriver} }
`

test('a command in a router gets each input while the router forwards traffic', async () => {
  await apply(here, topology)
  const start = (entity: string, ...argv: string[]) =>
    here.spawn(here.violinArgv('exec', `net/${entity}`, '--', ...argv))
  const ping = ['ping', '-q', '-w', '120', '-i', '0.001']
  const pings = [start('a', ...ping, 'b'), start('b', ...ping, 'a')]
  const cat = start('r', 'cat')
  for (let count = 0; count < exchanges; count++) {
    cat.stdin?.write('x')
    const echo = once(cat.stdout as Readable, 'data', { signal: AbortSignal.timeout(silentMs) })
    await assert.doesNotReject(echo, `no answer to input ${count}`)
  }
  for (const child of [...pings, cat]) child.kill()
  await remove(here, 'net')
})
