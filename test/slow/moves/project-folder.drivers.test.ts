/** A project folder of `shared:` on another host, with both drivers. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, readdirSync, symlinkSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { writeTopologyText } from '#topology/output/write.ts'
import { type Editor, topologyRoutes } from '#web/ui/topology.ts'
import type { Progress } from '#api/results.ts'
import { writeFiles } from '../../daemon/up.ts'
import { vmDriver } from '../../support/drivers.ts'
import { clientOf, inside, meshOf, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('p1', 'p2')
after(() => lab[Symbol.asyncDispose]())
const owner = lab.host('p1')
const longName = 'ü'.repeat(90)
const folder = writeFiles(join(owner.folder, '../project'), {
  'net.violin.yaml': `name: net
lans: {}
defaults: { shared: { /app: { from: app, exclude: ["*.log"] } } }
hosts:
  ns: { on: p2, driver: netns }
  vm: { on: p2, driver: ${vmDriver} }`,
  'app/node_modules/tool/run': '#!/bin/sh\ncat "$(dirname "$(readlink -f "$0")")/version"\n',
  'app/node_modules/tool/version': 'one',
  [`app/${longName}`]: 'long',
  'app/debug.log': '',
  settings: 'beside'
})
const app = join(folder, 'app')
chmodSync(join(app, 'node_modules/tool/run'), 0o4700)
for (const name of ['node_modules/.bin', 'empty']) mkdirSync(join(app, name))
symlinkSync('../tool/run', join(app, 'node_modules/.bin/tool'))
symlinkSync('/usr/bin/python3', join(app, 'python'))
symlinkSync('../settings', join(app, 'settings'))
symlinkSync(longName, join(app, 'long'))

const sh = (machine: string, script: string): Promise<string> =>
  inside(owner, `net/${machine}`, 'sh', '-ec', `cd /app; ${script}`)

test('a folder arrives with its links, and without the excluded files', async () => {
  await owner.violin('up', folder)
  for (const machine of ['ns', 'vm']) {
    assert.equal(await sh(machine, 'node_modules/.bin/tool'), 'one')
    assert.equal(await sh(machine, 'readlink python; cat settings long'), '/usr/bin/python3\nbesidelong')
    assert.equal(await sh(machine, 'stat -c %a . empty settings node_modules/tool/run'), '777\n755\n644\n755')
    await sh(machine, '[ ! -e debug.log ]')
  }
})

test('an edit arrives, and a copy that no machine wrote to stays out of the trash', async () => {
  writeFiles(app, { 'node_modules/tool/version': 'two' })
  const { stderr } = succeeded(await owner.runViolin(['up', folder]))
  assert.doesNotMatch(stderr, /started without/)
  assert.equal(await sh('vm', 'node_modules/.bin/tool'), 'two')
  assert.deepEqual(await lab.host('p2').json('trash'), { items: [], unreachable: [] })
})

test('new times and excluded files restart nothing', async () => {
  await sh('ns', 'echo work >written')
  utimesSync(join(app, 'node_modules/tool/version'), 1, 1)
  writeFiles(app, { 'debug.log': 'more' })
  assert.match(succeeded(await owner.runViolin(['up', folder])).stderr, /is unchanged/)
  assert.equal(await sh('vm', 'cat written'), 'work')
})

test("the dashboard's editor applies the text of a running VIOLIN with the same folder", async () => {
  const service = clientOf(owner).api
  const { yaml: text } = writeTopologyText(await service.topology({ name: 'net' }), '')
  const rows = new Map(topologyRoutes).get('/topology/apply')?.({ service } as Editor, {
    violin: 'net',
    text
  })
  for await (const _ of rows as AsyncIterable<Progress>) continue
  assert.equal(await sh('vm', 'cat written'), 'work')
})

test('after an edit, the trash gets only the files that machines have written', async () => {
  await sh('vm', 'mkdir new; echo work >"new/a\nb"; echo edited >>node_modules/tool/run')
  writeFiles(app, { 'node_modules/tool/version': 'three' })
  await owner.violin('up', folder)
  const { items } = await until(
    'the folder',
    () => clientOf(owner).api.trash({}),
    (trash) => trash.items.length > 0
  )
  const restored = join(folder, 'restored')
  await owner.violin('trash', 'restore', items[0]?.id ?? '', restored)
  assert.deepEqual(readdirSync(restored, { recursive: true, encoding: 'utf8' }).toSorted(), [
    'new',
    'new/a\nb',
    'node_modules',
    'node_modules/tool',
    'node_modules/tool/run',
    'written'
  ])
})

test('the results of an experiment have the files of the folder', async () => {
  await owner.violin('save', 'net', join(folder, 'net.violin.yaml'))
  await owner.violin('down', 'net', '--yes')
  const steps = '[{ name: tool, exec: ns, run: /app/node_modules/.bin/tool }]'
  writeFiles(folder, { 'try.yaml': `{ name: try, topology: net.violin.yaml, steps: ${steps} }` })
  await owner.violin('run', join(folder, 'try.yaml'), '-o', join(folder, 'results'))
  assert.deepEqual(readdirSync(join(folder, 'results/experiment/app/node_modules/tool')), ['run', 'version'])
})
