import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { readSource } from '#client/input/import-source.ts'
import { Notes } from '#importer/foreign.ts'
import { writeFiles } from '../../daemon/up.ts'

/** Reads a lab whose files are texts, or holes of so many MiB. */
function read(files: Readonly<Record<string, string | number>>, hasRoot = false): void {
  using root = mkdtempDisposableSync(join(tmpdir(), 'violin-lab-'))
  const lab = join(root.path, 'lab')
  for (const [name, content] of Object.entries(files)) {
    const path = join(lab, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, String(content))
    if (typeof content === 'number') truncateSync(path, content * 2 ** 20)
  }
  readSource(lab, new Notes(), hasRoot ? root.path : undefined)
}

const binding = (...sources: string[]): Record<string, string> => ({
  'l.clab.yml': `name: l\ntopology:\n  nodes:\n${sources.map((one, n) => `    n${n}: { binds: ['${one}:/x'] }\n`).join('')}`
})

test('a lab with too large files is refused by the sum of their sizes', () => {
  const refusal = { code: 'topology-invalid', message: /1800 MiB in total; the limit is 1024 MiB$/ }
  assert.throws(() => read({ 'lab.conf': 'a[0]=A', 'a/x': 600, 'shared/y': 600, 'a.startup': 600 }), refusal)
  assert.throws(() => read({ ...binding('x', 'd', 'x'), x: 600, 'd/y': 600, 'd/z': 600 }), refusal)
  assert.throws(() => read({ ...binding('../x', 'y'), '../x': 900, y: 900 }, true), refusal)
  const nodes = ['a', 'b'].map((name) => ({ name, node_id: name, node_type: 'docker', properties: {} }))
  const project = JSON.stringify({ name: 'p', topology: { nodes, links: [] } })
  assert.throws(
    () => read({ 'p.gns3': project, 'project-files/docker/a/x': 900, 'project-files/docker/b/x': 900 }),
    refusal
  )
})

test('files that a lab does not use can have any size', () => {
  read({ 'lab.conf': 'a[0]=A', 'videos/x': 2_000, a: 2_000 })
  read({ ...binding('x'), x: 'text', 'x.qcow2': 2_000 })
})

test('a mirrored folder has its linked scripts, but no file that a link finds outside of it', () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'violin-lab-'))
  writeFiles(root.path, { ...binding('d'), 'd/v1/start.sh': 'true', secret: 'key' })
  const links = { 'start.sh': 'v1/start.sh', current: 'v1', leak: '../secret', passwd: '/etc/passwd' }
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(root.path, 'd', name))
  for (const reading of ['mirrored', 'sampled'] as const) {
    const notes = new Notes()
    const [node] = readSource(root.path, notes, undefined, undefined, () => reading).nodes
    assert.deepEqual(node?.files.map(({ path }) => path).toSorted(), ['/x/start.sh', '/x/v1/start.sh'])
    assert.deepEqual(
      notes.all.map(({ text }) => text),
      reading === 'sampled' ? [] : ['d/leak is not imported: it stays a link, and leads out of d']
    )
  }
})
