import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { test } from 'node:test'

const src = resolve(import.meta.dirname, '../../src')

/** For each folder of a layer, the others that it may import. Files beside the folders may import all of them. */
const layers: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  core: {
    async: [],
    base: [],
    ip: [],
    spec: ['base', 'ip'],
    admission: ['base', 'ip'],
    election: ['base'],
    shortcuts: ['base', 'election'],
    layout: ['base', 'ip', 'spec'],
    liveness: ['base', 'admission'],
    trace: ['base', 'ip', 'spec'],
    checks: ['base', 'ip', 'spec', 'trace'],
    class: ['base', 'spec'],
    routing: ['base', 'ip', 'spec', 'layout'],
    networks: ['base', 'ip', 'spec', 'layout'],
    doors: ['base', 'ip', 'spec', 'layout', 'networks'],
    access: ['base', 'ip', 'spec', 'layout', 'networks'],
    records: ['base', 'ip', 'spec', 'admission', 'layout', 'networks'],
    run: ['base', 'spec', 'layout', 'routing', 'access', 'records'],
    status: ['base', 'spec', 'layout', 'access', 'records', 'run'],
    files: ['base', 'spec', 'routing', 'records', 'run', 'status']
  },
  daemon: {
    slices: [],
    local: [],
    events: ['local'],
    records: ['local', 'events'],
    dns: ['local'],
    doors: ['local', 'events', 'records'],
    exits: ['local', 'events', 'dns', 'doors'],
    peers: ['slices', 'local', 'events', 'records'],
    membership: ['local', 'events', 'records', 'peers'],
    nat: ['local', 'peers'],
    relay: ['local'],
    trunks: ['slices', 'local', 'records', 'peers', 'relay'],
    images: ['local', 'events', 'records', 'peers'],
    files: ['slices', 'local', 'events', 'records', 'peers'],
    runtime: ['slices', 'local', 'events', 'records', 'doors', 'peers', 'images', 'files'],
    status: ['slices', 'local', 'events', 'records', 'peers', 'membership', 'trunks', 'images', 'runtime'],
    violins: [
      'slices',
      'local',
      'events',
      'records',
      'doors',
      'peers',
      'membership',
      'images',
      'files',
      'runtime',
      'status'
    ],
    devices: ['local', 'events', 'dns', 'doors', 'peers', 'runtime', 'status', 'violins'],
    trace: ['slices', 'local', 'records', 'peers', 'status', 'violins'],
    doctor: ['slices', 'local', 'dns', 'doors', 'exits', 'peers'],
    checks: ['slices', 'violins', 'trace'],
    attach: ['local', 'events', 'records', 'doors', 'peers', 'images', 'runtime', 'status', 'violins'],
    networks: [
      'slices',
      'local',
      'events',
      'records',
      'dns',
      'doors',
      'exits',
      'peers',
      'images',
      'runtime',
      'status',
      'violins',
      'attach'
    ],
    recovery: ['local', 'records', 'peers', 'membership', 'status', 'violins', 'networks'],
    moves: ['local', 'records', 'peers', 'images', 'files', 'runtime', 'status', 'violins'],
    share: ['local', 'events', 'records', 'peers', 'membership', 'runtime', 'status', 'violins']
  }
}

for (const [layer, folders] of Object.entries(layers))
  test(`the folders of src/${layer} import each other in one direction`, () => {
    const root = join(src, layer)
    const found = new Set<string>()
    for (const file of globSync('*/**/*.ts', { cwd: root })) {
      const from = file.split('/')[0] as string
      for (const [, target] of readFileSync(join(root, file), 'utf8').matchAll(/ from '(\.[^']+\.ts)'/g)) {
        const imported = relative(root, join(root, dirname(file), target as string)).split('/')
        const to = imported.length === 1 ? `file ${imported[0]}` : (imported[0] as string)
        if (to !== from) found.add(`${from} imports ${to}`)
      }
    }
    const allowed = Object.entries(folders).flatMap(([from, all]) => all.map((to) => `${from} imports ${to}`))
    assert.deepEqual(
      [...found].filter((one) => !allowed.includes(one)),
      []
    )
  })

test('the files of the simulator import each other without a cycle, types included', () => {
  const visit = (file: string, path: readonly string[], done: Set<string>): void => {
    assert.ok(!path.includes(file), [...path, file].join(' imports '))
    if (done.has(file)) return
    for (const [, target] of readFileSync(file, 'utf8').matchAll(/ from '(\.[^']+\.ts)'/g))
      visit(join(dirname(file), target as string), [...path, file], done)
    done.add(file)
  }
  const done = new Set<string>()
  for (const file of globSync(join(src, '../sim/**/*.ts'))) visit(file, [], done)
})
