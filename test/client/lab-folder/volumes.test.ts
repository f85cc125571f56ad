/** Tests how a volume and the user's folder follow each other. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, closeSync, cpSync, existsSync, globSync, mkdirSync, openSync, readdirSync } from 'node:fs'
import {
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { test, type TestContext } from 'node:test'
import type { Service } from '#api/contract.ts'
import type { Copy } from '#client/lab-folder/contract.ts'
import { FolderSync } from '#client/lab-folder/folder-sync.ts'
import { listRejectedEdits } from '#client/lab-folder/rejected-edits.ts'
import type { FreezeRequest, SessionRequest } from '#core/base/session.ts'
import { fileNeeds } from '../../support/abilities.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { listOf, session, type Texts, textsOf, write } from './shell-machine.ts'

await fileNeeds('the guest system')

function projectOf(t: TestContext, first: Texts, isReadOnly = false) {
  const root = realpathSync(scratchFolder(t))
  const project = join(root, 'project')
  const ours = join(project, 'app')
  const volume = join(root, 'volume')
  const theirs = join(volume, 'data')
  write(ours, first)
  write(theirs, {})
  const scripts: string[] = []
  const service = {
    session(request: SessionRequest | FreezeRequest) {
      if ('freeze' in request) return Promise.reject(new Error('a shell cannot be frozen'))
      scripts.push(request.argv[2] ?? '')
      return session(root, request)
    }
  } as unknown as Service
  const copy: Copy = {
    id: 'violin/volume',
    violin: 'shop',
    entity: 'web',
    host: '',
    path: '/app',
    source: 'app',
    first: [],
    bind: { path: '/app', source: 'app', isReadOnly, others: ['/hidden'] },
    volume: { name: 'volume', folder: ours, stateFolder: root }
  }
  const background = new FolderSync(service, project, false)
  return {
    root,
    project,
    ours,
    volume,
    theirs,
    scripts,
    pass: (changes: Partial<Copy> = {}) => background.pass({ ...copy, ...changes }),
    /** As a command does, in a new process. */
    save: () => new FolderSync(service, project, true).pass({ ...copy, isExact: true }),
    aside: (): Texts => textsOf(...globSync(join(project, '.violin-replaced/*/app')))
  }
}

test('links and modes pass both ways, and replace files and folders', async (t) => {
  const { ours, theirs, pass } = projectOf(t, { key: '', 'a/x': '', 'b/x': '', 'hidden/x': '' })
  execFileSync('chmod', ['-R', 'u=rwX,go=rX', ours])
  chmodSync(join(ours, 'key'), 0o600)
  const long = `../${'t'.repeat(200)}`
  symlinkSync(long, join(ours, 'link'))
  await pass({ isStarting: true })
  assert.deepEqual(listOf(theirs), [
    'd 755 a',
    'd 755 b',
    'f 600 key',
    'f 644 a/x',
    'f 644 b/x',
    `l 777 link ${long}`
  ])
  const change = (folder: string, script: string) =>
    execFileSync('sh', ['-ec', `umask 022; ${script}`], { cwd: folder })
  change(ours, 'rm -r hidden a link; ln -s b a; mkdir -m 700 link; touch link/y; chmod 750 b')
  change(theirs, 'rm b/x; ln -s /nowhere b/x; chmod 664 key; mkdir -m 777 open')
  assert.deepEqual((await pass()).skipped, [])
  const all = [
    'd 700 link',
    'd 750 b',
    'd 777 open',
    'f 644 link/y',
    'f 664 key',
    'l 777 a b',
    'l 777 b/x /nowhere'
  ]
  assert.deepEqual([listOf(ours), listOf(theirs)], [all, all])
  assert.deepEqual((await pass()).changed, [])
})

test('a machine plants no set-ID bit, and its links lead the mirror nowhere', async (t) => {
  const { root, project, ours, theirs, pass, save } = projectOf(t, {})
  const outside = join(root, 'outside')
  write(outside, { secret: 'secret' })
  await pass({ isStarting: true })
  write(theirs, { tool: 'tool' })
  chmodSync(join(theirs, 'tool'), 0o6755)
  symlinkSync(outside, join(theirs, 'door'))
  symlinkSync(join(outside, 'secret'), join(theirs, 'leak'))
  execFileSync('mkfifo', [join(theirs, 'pipe')])
  assert.ok((await save()).isComplete)
  assert.deepEqual(listOf(ours), ['f 755 tool', `l 777 door ${outside}`, `l 777 leak ${outside}/secret`])
  for (const name of ['door', 'leak']) rmSync(join(theirs, name))
  write(theirs, { 'door/secret': 'guest', leak: 'secret and more' })
  await pass()
  assert.deepEqual(textsOf(ours), { tool: 'tool', 'door/secret': 'guest', leak: 'secret and more' })

  // A service with a mount of the project can do this.
  renameSync(ours, join(project, 'former'))
  symlinkSync(outside, ours)
  await assert.rejects(pass(), /is below a link/)
  assert.deepEqual([textsOf(outside), existsSync(join(theirs, 'secret'))], [{ secret: 'secret' }, false])
})

test('an edit of a file that a program writes is kept aside, and the others arrive', async (t) => {
  const { project, ours, theirs, pass } = projectOf(t, { log: 'first', main: 'first' })
  for (const path of ['log', 'main']) utimesSync(join(ours, path), 1_000, 1_000)
  await pass({ isStarting: true })
  const writer = openSync(join(theirs, 'log'), 'a')
  t.after(() => closeSync(writer))
  write(ours, { log: 'user', main: 'user' })
  await pass()
  for (const folder of [ours, theirs]) assert.deepEqual(textsOf(folder), { log: 'first', main: 'user' })
  assert.deepEqual(listRejectedEdits(project), ['app/log'])
})

test('a save leaves a database in place that a program of this computer writes', async (t) => {
  const { ours, pass, save } = projectOf(t, {})
  const file = join(ours, 'app.db')
  const database = new DatabaseSync(file)
  database.exec('pragma journal_mode = wal; create table rows (n); insert into rows values (1)')
  await pass({ isStarting: true })
  await save()
  database.exec('insert into rows values (2); pragma wal_checkpoint(truncate)')
  database.close()
  using reopened = new DatabaseSync(file)
  assert.equal(reopened.prepare('select * from rows').all().length, 2)
})

test('a renamed folder deletes nothing in the volume', async (t) => {
  const { ours, theirs, pass } = projectOf(t, { 'base/table': 'rows' })
  await pass({ isStarting: true })
  renameSync(ours, `${ours}.bak`)
  await assert.rejects(pass(), /it is missing/)
  assert.deepEqual([textsOf(theirs), existsSync(ours)], [{ 'base/table': 'rows' }, false])
})

test('names that cannot be copied are reported on both sides', async (t) => {
  const { ours, theirs, pass, save } = projectOf(t, { plain: 'user', 'Icon\r': '' })
  writeFileSync(Buffer.from(`${ours}/caf\xe9`, 'latin1'), '')
  const { skipped } = await pass({ isStarting: true })
  assert.match(skipped.join(), /omits invalid names; and 1 more/)
  write(theirs, { 'plain\nsecond': 'guest' })
  const saved = await save()
  assert.match(saved.skipped.join(), /plain\nsecond: the mirror omits/)
  assert.ok(!saved.isComplete)
})

test('an outdated or a new volume changes nothing in the folder, and its own files are kept aside', async (t) => {
  const { root, ours, volume, theirs, pass, aside } = projectOf(t, { main: 'one', old: 'old' })
  await pass({ isStarting: true })
  write(theirs, { unsaved: 'guest' })
  cpSync(volume, join(root, 'checkpoint'), { recursive: true })
  rmSync(join(theirs, 'unsaved'))
  rmSync(join(ours, 'old'))
  const latest = { main: 'two', added: 'user' }
  write(ours, latest)
  await pass()
  rmSync(volume, { recursive: true })
  renameSync(join(root, 'checkpoint'), volume)
  await pass()
  assert.deepEqual(
    [textsOf(ours), textsOf(theirs), aside()],
    [latest, latest, { main: 'one', old: 'old', unsaved: 'guest' }]
  )
  rmSync(volume, { recursive: true })
  mkdirSync(theirs, { recursive: true })
  await pass({ isStarting: true })
  assert.deepEqual([textsOf(ours), textsOf(theirs)], [latest, latest])
})

test('a read-only volume gets the files of the folder again, and needs no session without an edit', async (t) => {
  const { ours, theirs, pass, save, scripts } = projectOf(t, { page: 'one' }, true)
  await pass({ isStarting: true })
  write(theirs, { page: 'root', added: 'root' })
  await save()
  assert.deepEqual([textsOf(ours), textsOf(theirs)], [{ page: 'one' }, { page: 'one' }])
  await pass()
  scripts.length = 0
  await pass()
  assert.deepEqual(scripts, [])
  write(ours, { page: 'two' })
  await pass()
  assert.deepEqual(textsOf(theirs), { page: 'two' })
})

test('a pass of a large folder finds edits at once, and every other change in turn', async (t) => {
  const names = Array.from({ length: 10_500 }, (_, index) => `modules/m${index % 50}/lib/${index}`)
  const first = Object.fromEntries(['src/deep/main', ...names].map((name) => [name, '']))
  const { ours, theirs, pass, save, scripts } = projectOf(t, first)
  for (const name of Object.keys(first)) utimesSync(join(ours, name), 1_000, 1_000)
  await pass({ isStarting: true })
  scripts.length = 0
  assert.deepEqual(await save(), { changed: [], skipped: [], isComplete: true })
  assert.equal(scripts.length, 1, 'a new process lists the volume, and reads no file again')

  await pass()
  write(ours, { 'src/deep/main': 'edit', 'modules/added/lib/x': 'user' })
  rmSync(join(theirs, 'modules/m7'), { recursive: true })
  const inModules = names.slice(8, 50)
  write(theirs, Object.fromEntries(inModules.map((name) => [name, 'guest'])))
  const arrived = (): number =>
    inModules.filter((name) => readFileSync(join(ours, name), 'utf8') === 'guest').length
  await pass()
  assert.deepEqual(textsOf(join(theirs, 'src'), join(theirs, 'modules/added')), {
    'deep/main': 'edit',
    'lib/x': 'user'
  })
  assert.ok(!existsSync(join(ours, 'modules/m7')))
  assert.ok(arrived() < inModules.length / 2)
  for (let count = 0; count < 10; count++) await pass()
  assert.equal(arrived(), inModules.length)

  rmSync(join(ours, 'modules'), { recursive: true })
  await pass()
  assert.deepEqual([readdirSync(ours), readdirSync(theirs)], [['src'], ['src']])
  assert.deepEqual((await save()).changed, [])
})
