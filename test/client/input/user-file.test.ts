import assert from 'node:assert/strict'
import {
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { Notes } from '#importer/foreign.ts'
import { readSource } from '#client/input/import-source.ts'
import { readTopology, readTopologyPaths } from '#client/input/topology-file.ts'
import { listLocal } from '#client/base/user-file.ts'

test('a folder above the limit of files is refused before any of them is read', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
  for (const name of ['a', 'b']) {
    writeFileSync(join(folder.path, name), '')
    truncateSync(join(folder.path, name), maxFilesBytes / 2)
  }
  assert.deepEqual(listLocal(folder.path), ['a', 'b'])
  writeFileSync(join(folder.path, 'c'), 'x')
  assert.throws(() => listLocal(folder.path), /its files together are larger than/)
})

/** Returns a topology file with these `files:`. Its folder `site` has the link `note` to `target`. */
function withLink(root: string, target: string, files: string): string {
  mkdirSync(join(root, 'lab/site'), { recursive: true })
  writeFileSync(join(root, 'secret'), 'of the host')
  writeFileSync(join(root, 'lab/common'), 'of the topology')
  symlinkSync(target, join(root, 'lab/site/note'))
  const file = join(root, 'lab/web.violin.yaml')
  writeFileSync(file, `name: web\nlans: { l: {} }\nhosts:\n  a: { lan: l, files: { ${files} } }\n`)
  return file
}

test("`apply` and `save` refuse a link in a folder that leaves the topology's folder", async () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
  const file = withLink(root.path, '../../secret', '/site: site')
  const refusal = { message: /site\/note cannot be read: it is a link out of/, remedy: /name its target/ }
  await assert.rejects(readTopology(file), refusal)
  assert.throws(() => readTopologyPaths(file, new Map()), refusal)
})

for (const [what, target, files, content] of [
  ['a link inside the folder', '../common', '/site: site', 'of the topology'],
  ['a link that the topology names', '../../secret', '/site/note: site/note', 'of the host'],
  ['the named target of a link', '../../secret', '/site: site, /site/note: ../secret', 'of the host']
] as const)
  test(`${what} is read, and reported if it is outside`, async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
    const outside: string[] = []
    const confirmOutside = async (_: string, paths: readonly string[]) => void outside.push(...paths)
    const { entities } = await readTopology(withLink(root.path, target, files), undefined, { confirmOutside })
    assert.equal(Buffer.from(entities[0]?.files[0]?.data ?? []).toString(), content)
    assert.deepEqual(outside, content === 'of the host' ? [realpathSync(join(root.path, 'secret'))] : [])
  })

for (const [swapped, target] of [
  ['site/sub/note', '../../../other/note'],
  ['site/sub', '../../other']
] as const)
  test(`\`save\` does not write through ${swapped} if it becomes a link after it was read`, async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
    const file = withLink(root.path, '../common', '/site: site')
    for (const folder of ['lab/site/sub', 'other']) {
      mkdirSync(join(root.path, folder))
      writeFileSync(join(root.path, folder, 'note'), 'before')
    }
    const { beside } = readTopologyPaths(file, new Map())
    await beside.writeFile('site/note', Buffer.from('saved'))
    assert.equal(readFileSync(join(root.path, 'lab/common'), 'utf8'), 'saved')
    rmSync(join(root.path, 'lab', swapped), { recursive: true })
    symlinkSync(target, join(root.path, 'lab', swapped))
    await assert.rejects(beside.writeFile('site/sub/note', Buffer.from('saved')), /it is a link out of/)
    assert.equal(readFileSync(join(root.path, 'other/note'), 'utf8'), 'before')
  })

test('the main file of a lab is read through a link out of its folder only if it is named', () => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
  const lab = join(root.path, 'lab')
  mkdirSync(lab)
  writeFileSync(
    join(root.path, 'other'),
    'name: x\ntopology:\n  nodes:\n    a: { kind: linux, image: alpine }\n'
  )
  symlinkSync('../other', join(lab, 'x.clab.yml'))
  assert.throws(() => readSource(lab, new Notes()), /a link to a target outside the lab/)
  assert.equal(readSource(join(lab, 'x.clab.yml'), new Notes()).nodes.length, 1)
})
