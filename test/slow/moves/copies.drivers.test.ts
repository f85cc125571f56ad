/** Moves, `snapshot:` and checkpoints copy one instant of the whole tree, while a program commits to a database. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { readHistory } from '#slice/copies/archive-history.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { testedDrivers } from '../../support/drivers.ts'
import {
  buildTreeTool,
  checkDatabase,
  fillScript,
  listTree,
  startWriter,
  treeDifferences,
  treeToolPath
} from '../../support/tree-tool.ts'
import { apply, exec, inside, killSlices, meshOf, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')
for (const { folder } of lab.hosts) await giveRouterImage(folder)

const database = '/root/db'
const machine = async () => (await show(home, 'net')).entities[0] ?? assert.fail()
const move = async () =>
  home.violin('migrate', 'net/m', '--to', (await machine()).host === 'p1' ? 'p2' : 'p1')

/** Waits for a new copy on the machine's own host. */
async function nextCopy(): Promise<void> {
  const since = Date.now()
  const { folder } = lab.host((await machine()).host ?? assert.fail())
  const copies = () => setTimeout(100, globSync(join(folder, 'snapshots/*/m.+([a-z0-9-])')))
  await until('a copy', copies, (all) => all.flatMap(readHistory).some((run) => run.until > since))
}

/** Starts a machine, and changes its files in every way. Returns the function that asserts that it still has them. */
async function filled(words: string): Promise<() => Promise<void>> {
  const files = `${treeToolPath}: ${buildTreeTool()}, /opt/edited: "1\\n", /opt/deleted: "1\\n", /opt/old/file: "1\\n"`
  await apply(
    home,
    `{ name: net, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { m: { lan: l, memory: 256M, ${words}, files: { ${files} } } } }`
  )
  const edits =
    'echo 2 >/opt/edited; rm -f /opt/deleted /etc/shells; mv /opt/old /opt/new; echo line >/var/log/own'
  await inside(home, 'net/m', 'sh', '-ec', `${edits}; ${fillScript('/opt/tree')}`)
  const tree = await listTree(home, 'net/m', '/opt')
  return async () => {
    assert.deepEqual(treeDifferences(tree, await listTree(home, 'net/m', '/opt')), [])
    assert.equal(await inside(home, 'net/m', 'sh', '-ec', '[ ! -e /etc/shells ]; cat /var/log/own'), 'line')
  }
}

async function assertRows(acknowledged: readonly string[]): Promise<void> {
  const { integrity, keys } = await checkDatabase(home, 'net/m', database)
  assert.deepEqual([integrity, acknowledged.filter((key) => !keys.has(key))], ['ok', []])
}

for (const driver of testedDrivers) {
  const common = `driver: ${driver}${driver === 'netns' ? ', users: true' : ''}`

  for (const words of ['image: tiny', 'image: router', 'keep: true'])
    test(`a move has the whole tree and every committed row: ${driver}, ${words}`, async (t) => {
      t.after(() => remove(home, 'net'))
      const assertTree = await filled(`${common}, ${words}`)
      for (const _ of ['there', 'back']) {
        const endWriter = await startWriter(home, 'net/m', database)
        await move()
        await assertRows(await endWriter())
        await assertTree()
        assert.deepEqual((await machine()).warnings, [])
      }
    })

  test(`a machine with 80 MiB of random data moves: ${driver}`, async (t) => {
    t.after(() => remove(home, 'net'))
    await filled(common)
    const sum = await inside(
      home,
      'net/m',
      'sh',
      '-c',
      'dd if=/dev/urandom of=/big bs=1M count=80 && md5sum /big'
    )
    await move()
    assert.equal(await inside(home, 'net/m', 'md5sum', '/big'), sum)
  })

  test(`a rollback has the whole tree and an intact database: ${driver}`, async (t) => {
    t.after(() => remove(home, 'net'))
    const assertTree = await filled(`${common}, keep: true`)
    const endWriter = await startWriter(home, 'net/m', database)
    await home.violin('checkpoint', 'net')
    const rows = await endWriter()
    await inside(home, 'net/m', 'rm', '-r', '/opt/tree')
    await home.violin('rollback', 'net')
    await assertRows(rows.slice(0, 1))
    await assertTree()
  })

  test(`a copy of \`snapshot:\` has the whole tree and an intact database: ${driver}`, async (t) => {
    t.after(() => remove(home, 'net'))
    const assertTree = await filled(`${common}, snapshot: 10s`)
    const endWriter = await startWriter(home, 'net/m', database)
    await nextCopy()
    const rows = await endWriter()
    for (const host of lab.hosts) killSlices(host)
    await until(
      'the restart',
      () => exec(home, 'net/m', 'true'),
      ({ status }) => status === 0,
      120_000
    )
    await assertRows(rows.slice(0, 1))
    await assertTree()
  })
}

test("a start from a copy keeps the image's links in a folder that got a file since", async (t) => {
  t.after(() => remove(home, 'net'))
  const words = 'lan: l, driver: netns, image: router, snapshot: 10s'
  const withFiles = (files: string) =>
    apply(
      home,
      `{ name: net, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { m: { ${words}, files: { ${files} } } } }`
    )
  await withFiles('')
  await inside(home, 'net/m', 'touch', '/root/own')
  await nextCopy()
  await withFiles('/usr/sbin/added: "1\\n"')
  await inside(home, 'net/m', 'ls', '/root/own', '/usr/sbin/added', '/usr/sbin/addgroup')
})
