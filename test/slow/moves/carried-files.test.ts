/** A new `keep:` or `on:` carries the changed files of a running machine along, or leaves the machine as it is. */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, rmSync, statSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import type { Plan } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'
import {
  buildTreeTool,
  fillScript,
  listTree,
  treeDifferences,
  treeToolPath
} from '../../support/tree-tool.ts'
import { apply, exec, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2', 'p3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('p1')

const layer = await layerOf([
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\n', { mode: 0o644 }],
  ['root/'],
  ['opt/image/chmodded', 'data of the image', { mode: 0o644 }],
  ['opt/image/gone', 'gone'],
  ['opt/image/folder/file', 'file'],
  ['opt/image/emptied/file', 'file']
])
const input = await dockerArchive({ layers: [layer], config: { Cmd: ['sleep', '1000'] } })
succeeded(await home.runViolin(['image', 'import', '-', '--as', 'box'], { input }))

/** The words of each machine, by its name. */
type Machines = Readonly<Record<string, string>>

function topology(machines: Machines, common = 'driver: netns'): string {
  const files = `${treeToolPath}: ${buildTreeTool()}, /opt/edited: "1\\n", /opt/deleted: "1\\n"`
  const hosts = Object.entries(machines).map(([name, words]) => `${name}: { lan: l, ${words} }`)
  return `{ name: net, defaults: { ${common}, files: { ${files} } }, lans: { l: { subnet: 10.0.0.0/24 } }, hosts: { ${hosts.join()} } }`
}

function fileOf(text: string): string {
  const path = join(home.folder, 'net.yaml')
  writeFileSync(path, text)
  return path
}

const sh = (name: string, script: string) => inside(home, `net/${name}`, 'sh', '-ec', script)
const machine = async (name = 'm') =>
  (await show(home, 'net')).entities.find((one) => one.name === name) ?? assert.fail()
const seedsOn = ({ folder }: LabHost) =>
  globSync(join(folder, 'seeds/*/*')).filter((path) => statSync(path).size > 0)

/** Returns the last words of each step that the plan has for a machine. */
async function fates(text: string): Promise<string[]> {
  const { steps } = JSON.parse(await home.violin('plan', fileOf(text), '--json')) as Plan
  return steps.flatMap(({ what, why }) => (what === 'entity' ? why.replace(/.*; /, '') : []))
}

/** Starts the machine `m`, and writes a note. Only this run has /run/first. */
async function started(t: TestContext, words: string, common?: string): Promise<void> {
  t.after(() => remove(home, 'net'))
  await apply(home, topology({ m: words }, common))
  await sh('m', 'echo one >/root/note; touch /run/first')
}

async function untilRestarted(host: string): Promise<void> {
  const probe = () => exec(home, 'net/m', 'test', '!', '-e', '/run/first')
  await until('the restart', probe, ({ status }) => status === 0)
  await until('the host', machine, (one) => one.state === 'running' && one.host === host)
}

for (const driver of ['netns', 'uml'])
  for (const image of ['tiny', 'box'])
    test(`a new \`keep:\` and a new \`on:\` keep the whole tree: ${driver}, ${image}`, async (t) => {
      t.after(() => remove(home, 'net'))
      const common = `driver: ${driver}, image: ${image}, memory: 128M${driver === 'netns' ? ', users: true' : ''}`
      const before = { a: 'on: p1', b: 'on: p1', c: 'snapshot: 10m', d: 'on: p1' }
      const next = {
        a: 'on: p1, keep: true',
        b: 'on: p2, env: { NEW: "1" }',
        c: 'keep: true',
        d: 'on: p2, keep: true'
      }
      const names = Object.keys(before)
      await apply(home, topology(before, common))
      const ofImage =
        'cd /opt/image; chmod 600 chmodded; rm -r gone emptied; mkdir emptied; mv folder renamed'
      const edits = `echo 2 >/opt/edited; rm /opt/deleted; rmdir /var/log || :; ${fillScript('/opt/tree')}`
      for (const name of names) await sh(name, image === 'box' ? `${edits}; ${ofImage}` : edits)
      const trees = await Promise.all(names.map((name) => listTree(home, `net/${name}`, '/opt')))
      const assertTrees = async (some: readonly string[]): Promise<void> => {
        for (const name of some) {
          const tree = trees[names.indexOf(name)] ?? assert.fail()
          assert.deepEqual(treeDifferences(tree, await listTree(home, `net/${name}`, '/opt')), [], name)
        }
      }
      const { host } = await machine('c')

      assert.deepEqual(new Set(await fates(topology(next, common))), new Set(['keeps its files']))
      await apply(home, topology(next, common))
      await assertTrees(names)
      const { entities } = await show(home, 'net')
      assert.deepEqual(
        entities.map((one) => [one.host, ...(one.warnings ?? [])]),
        [['p1'], ['p2'], [host], ['p2']]
      )
      assert.deepEqual([entities[1]?.hosts, await sh('b', 'echo $NEW')], [['p2'], '1'])
      assert.deepEqual(new Set(await fates(topology(next, common))), new Set(['unchanged']))
      assert.deepEqual(lab.hosts.flatMap(seedsOn), [])

      for (const name of ['a', 'd']) {
        await sh(name, 'echo later >/root/note')
        await home.violin('restart', `net/${name}`)
        assert.equal(await sh(name, 'cat /root/note'), 'later')
      }
      await assertTrees(['a', 'd'])
      await home.violin('reset', 'net/a', '--yes')
      assert.equal(await sh('a', 'cat /opt/edited'), '1')
    })

test('`plan` warns if the files cannot follow', async (t) => {
  await started(t, 'on: p1')
  for (const words of [
    'on: p2, image: box',
    'on: p1, keep: true, image: box',
    'on: p1, keep: true, driver: uml'
  ])
    assert.deepEqual(
      await fates(topology({ m: words })),
      ['its changed files go to the trash if that has room'],
      words
    )
  await apply(home, topology({ m: 'on: p1, keep: true, driver: uml' }))
  assert.equal(await sh('m', 'ls /root'), '')
})

test('a machine that waits because of `after:` keeps its files', async (t) => {
  t.after(() => remove(home, 'net'))
  await apply(home, topology({ first: 'on: p1', a: 'on: p1', b: 'on: p1' }))
  for (const name of ['a', 'b']) await sh(name, 'touch /root/note')
  const next = { a: 'on: p1, keep: true, after: [first]', b: 'on: p2, after: [first]' }
  await apply(home, topology({ first: 'on: p1, run: sleep 2', ...next }))
  for (const name of ['a', 'b']) await sh(name, 'ls /root/note')
  assert.deepEqual((await machine('b')).hosts, ['p2'])
})

test('a machine moves although its new size does not fit its former host', async (t) => {
  await lab.host('p3').violin('settings', 'set', 'ownerMemoryMiB', '200')
  t.after(() => lab.host('p3').violin('settings', 'set', 'ownerMemoryMiB', '4096'))
  await started(t, 'on: p3, memory: 128M')
  await apply(home, topology({ m: 'on: p2, memory: 256M' }))
  assert.equal(await sh('m', 'cat /root/note'), 'one')
})

test('a machine whose seed cannot be stored keeps running, also under a new daemon', async (t) => {
  await started(t, 'on: p2')
  const host = lab.host('p2')
  const { id } = await show(home, 'net')
  const obstacle = join(host.folder, 'seeds', id, 'm.2.new')
  mkdirSync(obstacle, { recursive: true })
  const up = (words: string) =>
    home.runViolin(['apply', fileOf(topology({ m: words })), '--yes', '--timeout', '4s'])
  const why = /m does not restart, because its files cannot be copied/
  refused(await up('on: p2, keep: true'), why)
  refused(await up('on: p1, keep: true'), /m cannot leave p2/)
  await host.killDaemon()
  await host.startDaemon()
  await until('the reason', machine, ({ reason }) => why.test(reason))
  await sh('m', 'ls /run/first; echo two >/root/note')
  rmSync(obstacle, { recursive: true })
  await untilRestarted('p2')
  assert.equal(await sh('m', 'cat /root/note'), 'two')
})

for (const words of ['driver: netns', 'driver: netns, keep: true', 'driver: uml, keep: true'])
  test(`a machine that does not start on its new host continues on the former one: ${words}`, async (t) => {
    await started(t, 'on: p1', words.split(',')[0])
    const file = fileOf(topology({ m: `on: p2, ${words}, run: exit 1` }))
    refused(
      await home.runViolin(['apply', file, '--yes']),
      /m did not start on p2.*stays on its former host/s
    )
    await sh('m', 'ls /run/first; echo two >/root/note')
    await apply(home, topology({ m: `on: p2, ${words}` }))
    assert.deepEqual([await sh('m', 'cat /root/note'), (await machine()).hosts], ['two', ['p2']])
  })

for (const [words, victim, folder] of [
  ['on: p2, keep: true', 'p2', 'seeds'],
  ['on: p3, keep: true', 'p2', 'moved'],
  ['on: p3, keep: true', 'p3', 'moved'],
  ['on: p3', 'p1', 'moved']
] as const)
  test(`the daemon of ${victim} dies when the copy is complete: ${words}`, async (t) => {
    await started(t, 'on: p2')
    const target = lab.host(words.slice(4, 6))
    const watched = join(target.folder, folder, (await show(home, 'net')).id)
    mkdirSync(watched, { recursive: true })
    const kills: Promise<void>[] = []
    const watcher = watch(join(target.folder, folder), { recursive: true }, (_event, name) => {
      if (/\/m(\.\d+)?$/.test(name ?? '') && kills.length === 0) kills.push(lab.host(victim).killDaemon())
    })
    t.after(() => watcher.close())
    await home.runViolin(['apply', fileOf(topology({ m: words })), '--yes', '--no-wait'])
    await until('the copy', () => kills.length, Boolean)
    await Promise.all(kills)
    await lab.host(victim).startDaemon()
    await untilRestarted(target.name)
    assert.equal(await sh('m', 'cat /root/note'), 'one')
    await apply(home, topology({ m: words }))
    assert.deepEqual([await sh('m', 'cat /root/note'), (await machine()).hosts], ['one', [target.name]])
  })
