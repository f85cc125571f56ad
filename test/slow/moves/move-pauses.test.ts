/** The time in which no program of a machine runs, because it moves or is copied. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { isMeasuring, recordTime } from '../../support/time-limits.ts'
import { apply, inside, meshOf, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

/** Both hosts have the uptime of this computer. */
const clock =
  'echo start >>/ticks; while read -r now _ </proc/uptime; do echo $now >>/ticks; usleep 10000; done &'

for (const keep of [false, true])
  for (const sizeMiB of isMeasuring ? [1, 1_024] : [1]) {
    const what = `${sizeMiB} MiB, keep: ${keep}`
    test(`the programs of a machine run until its move, and after it: ${what}`, async (t) => {
      const words = `lan: l, driver: netns, memory: 3G, keep: ${keep}, run: '${clock}'`
      await apply(home, `{ name: net, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { m: { ${words} } } }`)
      t.after(() => remove(home, 'net'))
      await inside(
        home,
        'net/m',
        'sh',
        '-ec',
        `for n in $(seq ${sizeMiB}); do dd if=/dev/urandom of=/root/$n bs=1M count=1; done`
      )
      const moves = 3
      for (let move = 0; move < moves; move++) {
        const to = (await show(home, 'net')).entities[0]?.host === 'p1' ? 'p2' : 'p1'
        await home.violin('migrate', 'net/m', '--to', to, '--timeout', '5m')
      }
      const ticks = await inside(home, 'net/m', 'cat', '/ticks')
      const gaps = Array.from(
        ticks.matchAll(/(\S+)\nstart\n(?=(\S+))/g),
        ([, end, start]) => Number(start) - Number(end)
      )
      assert.equal(gaps.length, moves)
      for (const seconds of gaps)
        recordTime(`pause of a move: ${what}`, seconds * 1_000, sizeMiB === 1 ? 1_000 : 2_000)
    })
  }

for (const driver of ['netns', 'uml'])
  test(`the programs of a machine continue after a copy of \`snapshot:\`: ${driver}`, async (t) => {
    const words = `lan: l, driver: ${driver}, snapshot: 10s, run: '${clock}'`
    await apply(home, `{ name: net, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { m: { ${words} } } }`)
    t.after(() => remove(home, 'net'))
    const copies = () => setTimeout(200, globSync(join(lab.plan.folder, '*/snapshots/*/m.tiny')))
    await until('the copies', copies, (all) => all.length === lab.hosts.length)
    const ticks = async () => (await inside(home, 'net/m', 'cat', '/ticks')).split('\n').slice(1).map(Number)
    const before = await ticks()
    const all = await until('further ticks', ticks, ({ length }) => length > before.length)
    const gaps = all.slice(1).map((tick, at) => tick - (all[at] as number))
    recordTime(`freeze for a snapshot: ${driver}`, Math.max(...gaps) * 1_000, 1_000)
  })
