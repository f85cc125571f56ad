/** Tests which bound folders of a lab are mounted, and the topology that mounts them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Notes } from '#importer/foreign.ts'
import { readContainerlab } from '#importer/formats/containerlab/containerlab.ts'
import { chooseSources } from '#importer/formats/lab-mounts.ts'
import { writeTopology } from '#importer/output/write.ts'
import { readerOf } from '#topology/files.ts'
import { parseTopology } from '#topology/parse.ts'
import { folderOf } from './samples.ts'

const files = {
  'frr/frr.conf': 'router ospf\n',
  'data/a': '',
  'data/inner/b': '',
  'keys/authorized_keys': '',
  'dos/start.sh': 'true\r\n',
  '.hidden/c': '',
  'tools/start.sh': '#!/bin/bash\n'
}

function choose(nodes: object, mounted: readonly string[] = []) {
  const text = JSON.stringify({ name: 'lab', topology: { defaults: { kind: 'linux' }, nodes } })
  const lab = readContainerlab(text, 'lab.clab.yml', folderOf(files), new Notes())
  const notes = new Notes()
  const sources = chooseSources(
    lab,
    new Map(),
    { problemOf: () => null, isMounted: (source) => mounted.includes(source) },
    notes
  )
  return { lab, sources: [...sources], notes: notes.all.map(({ text }) => text) }
}

test("only a node with its own image mounts FRR's folder", () => {
  const binds = ['frr:/etc/frr']
  assert.deepEqual(choose({ r: { image: 'frr:1', binds } }).sources, ['frr'])
  const { sources, notes } = choose({ r: { binds } })
  assert.deepEqual(
    [sources, notes],
    [[], ['frr is not mounted, because VIOLIN has files of its own in /etc/frr']]
  )
})

test('keys and hidden folders are not mounted, and neither is a folder around them', () => {
  assert.deepEqual(choose({ a: { binds: ['keys:/root/.ssh', '.hidden:/x', 'data:/data'] } }).sources, [
    'data'
  ])
  assert.deepEqual(choose({ a: { binds: ['keys:/home/u/.ssh', 'data:/home/u'] } }).sources, [])
  assert.deepEqual(
    choose({ a: { binds: ['data/inner:/root/.ssh'] }, b: { binds: ['data:/data'] } }).sources,
    []
  )
})

test('a read-only folder is not mounted around another bind', () => {
  assert.deepEqual(choose({ a: { binds: ['tools:/tools:ro', 'data:/tools/data'] } }).sources, [])
})

test('the line ends of Windows are converted by a mirror, or named', () => {
  assert.deepEqual(choose({ a: { binds: ['dos:/dos:ro'] } }).sources, [])
  assert.deepEqual(choose({ a: { binds: ['dos:/dos:ro'] } }, ['dos']).sources, ['dos'])
  const { sources, notes } = choose({ a: { binds: ['dos:/dos'] } })
  assert.deepEqual(sources, ['dos'])
  assert.deepEqual(notes, ['dos/start.sh keeps the line ends of Windows; save it with those of Unix'])
})

test('a machine with mounts has no copies of their files, no kept root, and the image that their scripts need', () => {
  const { lab, sources } = choose({ a: { binds: ['data:/data', 'tools:/tools:ro'] } })
  const written = writeTopology(lab, new Notes(), {
    filesFolder: 'files',
    missingImages: new Map(),
    driver: 'netns',
    isInSync: true,
    mounts: { host: 'here', folder: '/lab', sources: new Set(sources) }
  })
  const { entities } = parseTopology(written.yaml, { file: 'lab', ...readerOf(written.files, 'missing') })
  const { binds, container, keep, on, image, shared, files } = entities[0] ?? assert.fail('no machine')
  assert.deepEqual(binds, [
    { path: '/data', folder: '/lab/data' },
    { path: '/tools', folder: '/lab/tools' }
  ])
  assert.deepEqual(
    [container?.readOnly, keep, on, image, shared],
    [['/tools'], undefined, 'here', 'router', undefined]
  )
  assert.deepEqual(
    files.filter(({ path }) => /data|tools/.test(path)),
    []
  )
})
