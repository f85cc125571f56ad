/** Tests how the files of a guest are merged into the folder of a lab. */
import assert from 'node:assert/strict'
import {
  chownSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { type Merged, mergeFolder } from '#cli/lab-folder/write-back.ts'
import { takesChanges } from '#topology/import/startup/lab-paths.ts'

type Texts = Readonly<Record<string, string>>

const guestTime = 2_000

function labOf(t: TestContext, files: Texts): string {
  const lab = mkdtempSync(join(tmpdir(), 'violin-lab-'))
  t.after(() => rmSync(lab, { recursive: true }))
  mkdirSync(join(lab, 'shared'))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(lab, 'shared', name), text)
  return lab
}

function merge(lab: string, first: Texts, now: Texts): Merged {
  const filesOf = (texts: Texts) =>
    Object.entries(texts).map(([name, text]) => ({ path: `/${name}`, mode: 0o4755, data: Buffer.from(text) }))
  const files = new Map(filesOf(now).map((file) => [file.path, { ...file, modified: guestTime }]))
  return mergeFolder(lab, { source: 'shared', first: filesOf(first), files })
}

function textsOf(folder: string): Texts {
  return Object.fromEntries(
    readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')])
  )
}

test('the later change of a file stays, and no version is lost', (t) => {
  const lab = labOf(t, {
    guest: 'first',
    user: 'user',
    both: 'user',
    older: 'user',
    gone: 'first',
    kept: 'user'
  })
  utimesSync(join(lab, 'shared/older'), guestTime - 1, guestTime - 1)
  const first = Object.fromEntries(readdirSync(join(lab, 'shared')).map((name) => [name, 'first']))
  const now = { guest: 'guest', user: 'first', both: 'guest', older: 'guest', added: 'guest' }
  const { conflicts } = merge(lab, first, now)
  assert.deepEqual(textsOf(join(lab, 'shared')), { ...now, user: 'user', both: 'user', kept: 'user' })
  const [aside = ''] = globSync(join(lab, '.violin-replaced/*/shared'))
  assert.deepEqual(textsOf(aside), { guest: 'first', both: 'guest', older: 'user', gone: 'first' })
  assert.deepEqual(conflicts, [{ file: join(lab, 'shared/both'), aside: join(aside, 'both') }])
  assert.deepEqual(merge(lab, first, now).changed, [])
})

test('links in the lab are not followed', (t) => {
  const [lab, outside] = [labOf(t, {}), join(labOf(t, { file: 'first' }), 'shared')]
  symlinkSync(outside, join(lab, 'shared/folder'))
  symlinkSync(join(outside, 'file'), join(lab, 'shared/file'))
  const { conflicts } = merge(lab, { 'folder/file': 'first' }, { 'folder/new': 'guest', file: 'guest' })
  assert.equal(conflicts.length, 2)
  rmSync(join(lab, '.violin-replaced'), { recursive: true })
  symlinkSync(outside, join(lab, '.violin-replaced'))
  assert.throws(() => merge(lab, {}, { file: 'guest' }), /is not a folder/)
  assert.deepEqual(textsOf(outside), { file: 'first' })
})

test(
  'root writes as the owner of the lab, and sets no set-user-id bit',
  { skip: process.geteuid?.() !== 0 },
  (t) => {
    const lab = labOf(t, {})
    chownSync(lab, 1234, 1234)
    assert.throws(() => merge(lab, {}, { file: 'guest' }), /EACCES/)
    chownSync(join(lab, 'shared'), 1234, 1234)
    merge(lab, {}, { file: 'guest' })
    const { uid, mode } = statSync(join(lab, 'shared/file'))
    assert.deepEqual([uid, mode & 0o7000, process.geteuid?.()], [1234, 0, 0])
  }
)

test('only folders inside the lab that are not hidden get changes', () => {
  const sources = ['shared', 'a/b', '../a', '_../a', '.git/hooks', 'a/.ssh', '', '/etc']
  assert.deepEqual(sources.filter(takesChanges), ['shared', 'a/b'])
})
