/** Kept files follow a renamed machine before its first start, on whichever host they are. */
import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import { readTopology } from '#client/input/topology-file.ts'
import { inside, meshOf, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
const other = lab.host('p2')
const service = connectApi(home.api)

/** Each start of the machine adds its name to a kept file. */
async function rename(formerName: string, name: string, host: string, wait = true): Promise<void> {
  const file = join(home.folder, '../net.violin.yaml')
  writeFileSync(
    file,
    `name: net
lans: { l: {} }
hosts: { ${name}: { lan: l, driver: netns, keep: true, on: ${host}, run: "printf ${name} >>/starts" } }`
  )
  const read = await readTopology(file, service)
  const topology = { ...read, entities: read.entities.map((one) => ({ ...one, formerName })) }
  for await (const _ of service.apply({ topology, wait, timeoutMs: 60_000 })) continue
}

async function assertStarts(name: string, starts: string): Promise<void> {
  assert.equal(await inside(home, `net/${name}`, 'cat', '/starts'), starts)
  assert.deepEqual((await show(home, 'net')).entities[0]?.warnings ?? [], [])
  assert.deepEqual((await service.trash({})).items, [])
}

function untilWaiting(reason: RegExp): Promise<unknown> {
  return until(
    'the reason of the wait',
    () => show(home, 'net'),
    ({ entities }) => reason.test(entities[0]?.reason ?? '')
  )
}

test('a machine starts once under each name, on the same host or another', async () => {
  await rename('a', 'a', 'p1')
  await rename('a', 'b', 'p1')
  await assertStarts('b', 'ab')
  await rename('b', 'a', 'p2')
  await rename('b', 'a', 'p2')
  await assertStarts('a', 'aba')
})

test('a machine waits for the host of its files, which misses two renames', async () => {
  await other.killDaemon()
  await rename('a', 'c', 'p1', false)
  await rename('c', 'd', 'p1', false)
  await untilWaiting(/its files are on p2/)
  await other.startDaemon()
  await home.violin('wait', 'net')
  await assertStarts('d', 'abad')
})

test('a daemon that dies between the new note and the files completes the rename', async () => {
  await rename('d', 'e', 'p2')
  await other.killDaemon()
  await rename('e', 'f', 'p1', false)
  const [folder = ''] = globSync(join(other.folder, 'kept', '*'))
  writeFileSync(join(folder, `f.${(await show(home, 'net')).version}.json`), '{"kind":"here"}')
  await other.startDaemon()
  await home.violin('wait', 'net')
  await assertStarts('f', 'abadef')
})

for (const [former, name] of [
  ['f', 'f'],
  ['f', 'x']
] as const)
  test(`a host hands back files whose arrival it has not published: ${former} as ${name}`, async () => {
    await inside(home, `net/${former}`, 'sh', '-c', 'printf mine >/work')
    await rename(former, former, 'p2', false)
    const [note = ''] = globSync(join(home.folder, 'kept', '*', `${former}.*.json`))
    await until(
      'the hand-over',
      async () => readFileSync(note, 'utf8'),
      (text) => text.includes('moved')
    )
    await other.killDaemon()
    await rename(former, name, 'p1', false)
    await other.startDaemon()
    await home.violin('wait', 'net')
    assert.equal(await inside(home, `net/${name}`, 'cat', '/work'), 'mine')
  })

test('a reset gives up the files of all former names', async () => {
  await rename('x', 'g', 'p2')
  await other.killDaemon()
  await rename('g', 'h', 'p1', false)
  await home.violin('reset', 'net/h', '--yes')
  await other.startDaemon()
  const { items } = await until(
    'the trash',
    () => service.trash({}),
    (trash) => trash.items.length > 0
  )
  assert.deepEqual(
    items.map(({ name }) => name),
    ['g']
  )
  assert.equal(await inside(home, 'net/h', 'cat', '/starts'), 'h')
})
