/** Moves a machine without `keep:` that has written more to its disk than other machines may take along. */
import assert from 'node:assert/strict'
import { globSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { ShowEntity } from '#api/results.ts'
import { bootsOf, importCounter } from '../../support/boot-sectors.ts'
import { apply, meshOf, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const topology = `
name: large
lans: { a: { subnet: 10.0.1.0/24 } }
hosts: { vm: { lan: a, driver: qemu, seed: none, memory: 32M, image: filler } }
`

test('a large disk moves up to the limit of the new host, and show says why it waits', async () => {
  await importCounter(home, 'filler', true)
  await apply(home, topology)
  assert.equal(await bootsOf(home, 'large'), 1)
  const machine = async (): Promise<ShowEntity | undefined> => (await show(home, 'large')).entities[0]
  const name = (await machine())?.host === 'p1' ? 'p2' : 'p1'
  const target = lab.host(name)
  await target.violin('settings', 'set', 'keptMiB', '64')
  await home.runViolin(['migrate', 'large/vm', '--to', name, '--timeout', '1s'])
  const reason = /^moves to p\d, .*its disk has 8\d MiB, and the new host has room for 64; raise keptMiB/
  await until('the reason', machine, (vm) => reason.test(vm?.warnings?.[0] ?? ''))
  assert.equal(await bootsOf(home, 'large'), 1)
  await target.violin('settings', 'set', 'keptMiB', '100')
  await home.violin('migrate', 'large/vm', '--to', name)
  assert.equal(await bootsOf(home, 'large'), 2)
  const [overlay = ''] = globSync(join(target.folder, 'slices/*/run/entities/vm/overlay'))
  assert.ok(statSync(overlay).size > 80 * 2 ** 20)
})
