/** `up` keeps a machine whose input is unchanged, and applies every edit. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { readTopology } from '#client/input/topology-file.ts'
import { readRequest, type SourceOptions } from '#client/lifecycle/source.ts'
import { addNic } from '#core/layout/nics.ts'
import type { Topology } from '#core/spec/spec.ts'
import { graphml } from '../../importer/samples.ts'
import { collect, meshOf, type TestHost, until } from '../hosts.ts'
import { applyRequest, type Files, loadedSpec, restartsOf, serviceOf, writeFiles } from '../up.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner] = (await meshOf(['one'], stack)) as [TestHost]

interface UpOptions extends SourceOptions {
  /** Stands for a release that gives every machine another variable and script. */
  readonly release?: string
  readonly host?: TestHost
}

/** Returns the machines that restart. */
async function up(
  name: string,
  files: Files,
  { release, host = owner, ...options }: UpOptions = {}
): Promise<string[]> {
  const folder = writeFiles(join(host.dir, name), files)
  const request = await readRequest(serviceOf(host), folder, { name, driver: 'netns', ...options })
  const topology = release === undefined ? request.topology : asReadBy(release, request.topology)
  return restartsOf(await applyRequest(host, { ...request, topology }))
}

function asReadBy(reader: string, topology: Topology): Topology {
  const entities = topology.entities.map((one) =>
    one.driver === 'tap'
      ? one
      : { ...one, env: { ...one.env, READER: reader }, run: `${one.run ?? ''}# ${reader}\n` }
  )
  return { ...topology, entities, ...(topology.inputs && { inputs: { ...topology.inputs, reader } }) }
}

const earlier = { release: 'earlier' }

function edited(files: Files, before: string, next: string): Files {
  assert.ok(
    Object.values(files).some((text) => text.includes(before)),
    before
  )
  return Object.fromEntries(Object.entries(files).map(([path, text]) => [path, text.replace(before, next)]))
}

const native = {
  'net.violin.yaml': `name: net # comment
vars: { level: low }
defaults: { env: { SITE: north } }
lans: { wire: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: wire, env: { PYTHON: "3.1", RATE: 0.5 }, files: { /srv/page: page } }
  b: { lan: wire, env: { LEVEL: "\${level}" }, run: b.sh }
`,
  page: 'welcome\n',
  'b.sh': 'echo started\n'
}
const containerlab = {
  'net.clab.yml': `name: net # comment
prefix: clab
topology:
  defaults: { env: { SITE: north } }
  kinds: { linux: { env: { KIND: plain } } }
  nodes:
    a: { kind: linux, env: { PYTHON: "3.1" }, env-files: [a.env], binds: [page:/srv/page] }
    b: { exec: [echo started], aliases: [www] }
    c: {}
  links:
    - { type: veth, endpoints: [{ node: a, interface: eth1, mac: "02:00:00:00:00:01" }, { node: b, interface: eth1 }] }
`,
  'a.env': 'LEVEL=low\n',
  page: 'welcome\n'
}
const kathara = {
  'lab.conf': '# comment\na[0]=wire\na[env]="PYTHON=3.1"\nb[0]=wire\n',
  'a/srv/page': 'welcome\n',
  'b.startup': 'echo started\n',
  'shared.startup': 'echo north\n'
}

/** A text, its replacement, and the machines that the edit concerns. */
type Edit = readonly [string, string, string]
const commonEdits: readonly Edit[] = [
  ['comment', 'remark', ''],
  ['3.1', '3.10', 'a'],
  ['welcome', 'hello', 'a'],
  ['started', 'ready', 'b']
]
const samples: Readonly<Record<string, readonly [Files, ...Edit[]]>> = {
  native: [native, ['north', 'south', 'a b'], ['0.5', '0.50', 'a'], ['low', 'high', 'b']],
  large: [{ ...native, page: 'welcome\n'.repeat(50_000) }],
  containerlab: [
    containerlab,
    ['north', 'south', 'a b c'],
    ['plain', 'rich', 'a'],
    ['low', 'high', 'a'],
    [':01', ':02', 'a b'],
    ['www', 'web', 'a b c'],
    ['prefix: clab', 'prefix: my', 'a b c'],
    ['echo started', 'ip -6 route', 'a b c'],
    ['c: {}', 'c: { mgmt-ipv4: 10.9.0.9 }', 'a b c'],
    ['c: {}', 'c: {}\n    d: {}', '']
  ],
  kathara: [kathara, ['north', 'south', 'a b'], ['b[0]=wire', 'b[0]=wire\nc[0]=wire', '']]
}

for (const [name, [files, ...edits]] of Object.entries(samples)) {
  test(`${name}: a release that reads an unchanged input differently restarts nothing until --update`, async () => {
    await up(name, files, earlier)
    const before = owner.violins.find(name).spec
    for (const options of [{}, {}, { release: 'later' }, {}])
      assert.deepEqual(await up(name, {}, options), [])
    assert.deepEqual(owner.violins.find(name).spec, before)
    const request = await readRequest(serviceOf(owner), join(owner.dir, name), { name, driver: 'netns' })
    assert.match(
      (await applyRequest(owner, request)).notes?.join() ?? '',
      /kept from an earlier release: env READER, run;/
    )
    assert.deepEqual(await up(name, edited(files, 'started', 'ready')), ['b'])
    assert.match(loadedSpec(owner, name).entities[0]?.run ?? '', /# earlier/)
    assert.ok((await up(name, {}, { update: true })).includes('a'))
    assert.deepEqual(await up(name, {}), [])
  })

  test(`${name}: an edit at the first \`up\` of that release restarts the machines that it concerns`, async () => {
    for (const [before, next, concerned] of [...commonEdits, ...edits]) {
      await up(name, files, { ...earlier, update: true })
      assert.equal((await up(name, edited(files, before, next))).join(' '), concerned, next)
    }
    await collect(owner.topologies.delete(name, 20_000))
  })
}

test('the whole file is the input of the nodes of a graph', async () => {
  await up('graph', { 'net.graphml': graphml }, earlier)
  assert.deepEqual(await up('graph', {}), [])
  assert.notDeepEqual(await up('graph', { 'net.graphml': `${graphml}\n` }, { release: 'later' }), [])
})

test('variables and flags are input', async () => {
  await up('flags', native, earlier)
  assert.deepEqual(await up('flags', {}, { variables: new Map([['level', 'high']]) }), ['b'])
  assert.deepEqual(await up('flags', {}, { driver: 'uml' }), ['a', 'b'])
})

test('a new result of the same reader is an edit, even if no digest covers it', async () => {
  await up('uncovered', native)
  const options = { name: 'uncovered', driver: 'netns' } as const
  const { topology } = await readRequest(serviceOf(owner), join(owner.dir, 'uncovered'), options)
  const changed = asReadBy(topology.inputs?.reader ?? '', topology)
  assert.deepEqual(restartsOf(await applyRequest(owner, { topology: changed })), ['a', 'b'])
})

test('an unchanged file undoes a rollback and an added vNIC', async () => {
  await up('undone', native, earlier)
  const checkpoint = loadedSpec(owner, 'undone')
  await up('undone', edited(native, '3.1', '3.10'), earlier)
  await owner.changes.change('undone', () => addNic(checkpoint, 'b', { lan: 'wire' }).spec)
  assert.deepEqual(await up('undone', {}), ['a'])
  const [a, b] = loadedSpec(owner, 'undone').entities
  assert.deepEqual([a?.env['PYTHON'], b?.nics.length], ['3.10', 1])
})

test('the edit of a failed `up` takes effect at the next one', async () => {
  await up('failed', native, earlier)
  const next = edited(native, '3.1', '3.10')
  await assert.rejects(up('failed', edited(next, 'run:', 'on: nowhere, run:'), earlier), /nowhere/)
  assert.deepEqual(await up('failed', next), ['a'])
})

test('a co-owner changes "3.1" to "3.10", and the unchanged file of the creator changes it back', async () => {
  await using own = new AsyncDisposableStack()
  const [ada, bob] = (await meshOf(['ada', 'bob'], own)) as [TestHost, TestHost]
  const pythonOn = (host: TestHost) => loadedSpec(host, 'net').entities[0]?.env['PYTHON']
  await up('net', native, { host: ada })
  await collect(ada.sharing.share({ name: 'net', host: 'bob', role: 'owner' }))
  await collect(bob.sharing.answer({ name: 'net', accepts: true }))
  assert.deepEqual(await up('net', edited(native, '3.1', '3.10'), { host: bob }), ['a'])
  await until([ada], () => pythonOn(ada) === '3.10')
  assert.deepEqual(await up('net', {}, { host: ada, release: 'later' }), ['a'])
  assert.equal(pythonOn(ada), '3.1')
})

test('a lab counts as another VIOLIN only if it has none of the machines that another owner defined', async () => {
  const read = (folder: string, files: Files) => readTopology(writeFiles(join(owner.dir, folder), files))
  const { labFolder: _, ...topology } = await read('clash', { 'lab.conf': 'a[0]=A\n' })
  await applyRequest(owner, { topology })
  await owner.changes.change('clash', (spec) => ({
    ...spec,
    entities: spec.entities.map((one) => ({ ...one, run: 'true' }))
  }))
  const plan = await owner.topologies.plan(await read('clash', { 'a.startup': 'echo edited\n' }))
  assert.deepEqual([restartsOf(plan), plan.replacesViolin], [['a'], undefined])
  const other = await read('week2/clash', { 'lab.conf': 'b[0]=A\n' })
  assert.equal((await owner.topologies.plan(other)).replacesViolin, true)
})

test('a host without the image `router` runs a lab whose plain commands do not need it', async () => {
  const files = { 'lab.conf': 'a[0]=wire\n', 'a.startup': 'if tcpdump -D; then true; fi\n' }
  await up('tools', files)
  assert.equal(loadedSpec(owner, 'tools').entities[0]?.image.name, 'tiny')
  assert.equal((await readTopology(join(owner.dir, 'tools'))).entities[0]?.image, 'router')
  await assert.rejects(
    up('tools', { 'a.startup': 'tcpdump -D\n' }),
    /image router, which this host does not have/
  )
})
