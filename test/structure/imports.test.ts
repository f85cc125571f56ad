import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { test } from 'node:test'

const root = resolve(import.meta.dirname, '../..')

/** For each folder of a layer, the others that it may import. Files beside the folders may import all of them. */
const layers: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  core: {
    async: [],
    base: [],
    ip: [],
    spec: ['base', 'ip'],
    admission: ['base', 'ip'],
    debian: ['base'],
    election: ['base'],
    shortcuts: ['base', 'election'],
    members: ['base', 'election', 'shortcuts'],
    wires: ['base', 'spec', 'election'],
    layout: ['base', 'ip', 'spec', 'wires'],
    liveness: ['base', 'admission'],
    trace: ['base', 'ip', 'spec'],
    checks: ['base', 'ip', 'spec', 'trace'],
    class: ['base', 'spec'],
    routing: ['base', 'ip', 'spec', 'layout'],
    faults: ['base', 'ip', 'spec', 'layout', 'routing'],
    networks: ['base', 'ip', 'spec', 'layout'],
    doors: ['base', 'ip', 'spec', 'layout', 'networks'],
    access: ['base', 'ip', 'spec', 'layout', 'networks'],
    names: ['base', 'ip', 'spec', 'layout', 'networks', 'doors', 'access'],
    records: ['base', 'ip', 'spec', 'admission', 'layout', 'networks'],
    run: ['base', 'spec', 'wires', 'layout', 'routing', 'faults', 'access', 'records'],
    status: ['base', 'spec', 'admission', 'wires', 'layout', 'faults', 'doors', 'access', 'records', 'run'],
    files: ['base', 'spec', 'routing', 'records', 'run', 'status'],
    plan: ['base', 'spec', 'wires', 'layout', 'faults', 'access', 'names', 'records', 'run', 'files']
  },
  daemon: {
    slices: [],
    local: [],
    classes: ['local', 'events'],
    events: ['local'],
    records: ['local', 'events'],
    dns: ['local'],
    doors: ['local', 'events', 'records', 'dns'],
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
    recovery: [
      'slices',
      'local',
      'classes',
      'records',
      'peers',
      'membership',
      'files',
      'status',
      'violins',
      'networks'
    ],
    migrations: ['local', 'files', 'recovery'],
    moves: ['local', 'records', 'peers', 'images', 'files', 'runtime', 'status', 'violins'],
    share: ['local', 'events', 'records', 'peers', 'membership', 'runtime', 'status', 'violins']
  }
}

/** The folders of `src`. Each imports only those before it. */
const order =
  `core archive terminal frame syscalls process plot topology importer store mesh images slice api picture packet
  dashboard test-mesh daemon client experiment library class web cli`.split(/\s+/)

const sources = new Map(
  globSync('{src,sim}/**/*.{ts,tsx}', { cwd: root }).map((file) => [
    file,
    readFileSync(join(root, file), 'utf8')
  ])
)

type Edge = readonly [from: string, to: string]

/** All imports, also those of types and dynamic ones. */
const imports = [...sources].flatMap(([file, text]) =>
  Array.from(text.matchAll(/(?:from |import[ (])'([.#][^']+\.tsx?)'/g), ([, target = '']): Edge => [
    file,
    target.startsWith('#') ? join('src', target.slice(1)) : join(dirname(file), target)
  ])
)

/** Returns the imports between the entries of a folder, by their names. */
function importsIn(folder: string): Edge[] {
  const entryOf = (file: string): string => relative(folder, file).split('/')[0] as string
  return imports
    .filter((edge) => edge.every((file) => file.startsWith(`${folder}/`)))
    .map(([from, to]): Edge => [entryOf(from), entryOf(to)])
    .filter(([from, to]) => from !== to)
}

const isFile = (name: string): boolean => /\.tsx?$/.test(name)

function assertNoCycle(edges: readonly Edge[]): void {
  const targets = Map.groupBy(edges, ([from]) => from)
  const done = new Set<string>()
  const visit = (node: string, path: readonly string[]): void => {
    assert.ok(!path.includes(node), [...path.slice(path.indexOf(node)), node].join(' imports '))
    if (done.has(node)) return
    for (const [, to] of targets.get(node) ?? []) visit(to, [...path, node])
    done.add(node)
  }
  for (const node of targets.keys()) visit(node, [])
}

test('no files import each other in a circle, types included', () => assertNoCycle(imports))

test('no folders of src import each other in a circle', () => {
  for (const folder of globSync('src/**/', { cwd: root }))
    assertNoCycle(importsIn(folder).filter((edge) => !edge.some(isFile)))
})

test('the folders of src import only lower layers', () => {
  const upward = importsIn('src').filter(
    ([from, to]) => !order.includes(to) || order.indexOf(to) > order.indexOf(from)
  )
  assert.deepEqual(upward, [])
})

for (const [layer, folders] of Object.entries(layers))
  test(`the folders of src/${layer} import only the listed ones`, () => {
    const unlisted = importsIn(`src/${layer}`).filter(
      ([from, to]) => !isFile(from) && !folders[from]?.includes(to)
    )
    assert.deepEqual(unlisted, [])
  })

test('only the lifecycle asks the daemon to start, stop, move or delete machines', () => {
  const call = /\b(?:service|api)\s*\.(?:apply|power|move|rollback|delete|drain|leave)\(/
  const callers = [...sources].flatMap(([file, text]) =>
    call.test(text) && !file.startsWith('src/daemon/') ? file : []
  )
  assert.deepEqual(callers, ['src/client/lifecycle/lifecycle.ts'])
})
