/** A pause of a program that waits in the calls of `waiter.c`. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileNeeds, program } from '../../support/abilities.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { clientOf, inside, meshOf, remove, until } from '../../support/world.ts'

await fileNeeds(program('gcc'))
const lab = await meshOf('home')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const net = clientOf(home).violin('net')
const source = join(import.meta.dirname, 'waiter.c')
execFileSync('gcc', ['-s', '-static', '-o', join(home.folder, 'waiter'), source])

const sh = (script: string) => inside(home, 'net/a', 'sh', '-ec', script)
const results = () => sh('sort /tmp/results')

for (const driver of testedDrivers)
  test(`${driver}: a pause of a waiting program`, async (t) => {
    const a = { lan: 'l', driver, command: ['/waiter'], files: { '/waiter': 'waiter' } }
    const path = join(home.folder, 'net.yaml')
    writeFileSync(path, JSON.stringify({ name: 'net', lans: { l: { subnet: '10.0.0.0/24' } }, hosts: { a } }))
    t.after(() => remove(home, 'net'))
    await home.violin('up', path)
    await sh(`until [ "$(cat /proc/$(pidof waiter)/task/*/stat | grep -c ') S ')" = 6 ]; do sleep 0.1; done`)

    await t.test('interrupts only an event loop with a timer, which would otherwise be late', async () => {
      for (let round = 0; round < 3; round++) {
        await net.pause('a')
        await net.resume('a')
      }
      assert.equal(await until('the event loop', results, Boolean), 'epoll_timeout EINTR')
    })

    await t.test('lets a signal interrupt a call, and the other calls return their results', async () => {
      await net.pause('a')
      await sh('kill -USR1 $(pidof waiter); kill -USR2 $(pidof waiter)')
      await net.resume('a')
      const expected = [
        'epoll_timeout EINTR',
        'epoll_wait ready',
        'recv ready',
        'semtimedop 0',
        'signalled EINTR',
        'sigtimedwait ready'
      ]
      const all = await until('all results', results, (text) => text.split('\n').length >= expected.length)
      assert.deepEqual(all.split('\n'), expected)
    })
  })
