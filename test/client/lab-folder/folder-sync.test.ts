/** Tests how a shared folder and the folder of its lab follow each other. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import {
  appendFileSync,
  chmodSync,
  chownSync,
  closeSync,
  existsSync,
  globSync,
  linkSync,
  mkdirSync,
  openSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { Service } from '#api/contract.ts'
import { CopyStateFile } from '#client/lab-folder/copy-state.ts'
import { formerBasePath } from '#client/lab-folder/entries.ts'
import type { Copy } from '#client/lab-folder/contract.ts'
import { FolderSync } from '#client/lab-folder/folder-sync.ts'
import { LocalFolder } from '#client/lab-folder/local-folder.ts'
import type { FreezeRequest, SessionRequest } from '#core/base/session.ts'
import { modeAt } from '#core/files/lab-binds.ts'
import { takesChanges } from '#core/files/lab-paths.ts'
import { fileNeeds, needs } from '../../support/abilities.ts'
import type { ShowEntity } from '#api/results.ts'
import { saveFolders } from '#client/lab-folder/save-folders.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { listOf, session, type Texts, textsOf, write } from './shell-machine.ts'

await fileNeeds('the guest system')

const asRoot = needs('root')
const labMark = '.violin-lab-0123abcd'

function labOf(t: TestContext, first: Texts, owner?: number) {
  const root = scratchFolder(t)
  chmodSync(root, 0o755)
  const lab = join(root, 'lab')
  const ours = join(root, 'lab/shared')
  const theirs = join(root, 'copy')
  for (const folder of [ours, theirs]) write(folder, first)
  if (owner !== undefined) chownSync(lab, owner, owner)
  write(theirs, { [labMark]: '' })
  const files = Object.entries({ ...first, [labMark]: '' }).map(([name, text]) => ({
    path: `/${name}`,
    mode: 0o644,
    data: Buffer.from(text)
  }))
  const service = {
    about: () => Promise.resolve({ version: '0.6.0' }),
    session: (request: SessionRequest | FreezeRequest) =>
      'freeze' in request ? Promise.reject(new Error('a shell cannot be frozen')) : session(root, request)
  } as unknown as Service
  const sync = new FolderSync(service, lab, true)
  const copy = {
    id: 'lab/copy',
    violin: 'lab',
    entity: 'pc',
    host: '',
    path: theirs,
    source: 'shared',
    first: files
  }
  const pass = (changes: Partial<Copy> = {}) => sync.pass({ ...copy, ...changes })
  const passOfNewProcess = () => new FolderSync(service, lab, true).pass(copy)
  const aside = (): Texts => textsOf(...globSync(join(lab, '.violin-replaced/*/shared')))
  const rejected = (): Texts => textsOf(...globSync(join(lab, '.violin-replaced/rejected/*/shared')))
  const folders = [{ entity: 'pc', source: 'shared', folder: { path: theirs, source: 'shared', files } }]
  const entities = [{ name: 'pc', state: 'running' } as ShowEntity]
  const show = () => Promise.resolve({ id: 'lab', name: 'lab', entities })
  const save = () =>
    saveFolders({ violin: 'lab', lab, folders, show }, { sync, exactFor: ['pc'], stopping: [] })
  return { root, lab, ours, theirs, service, copy, pass, passOfNewProcess, save, aside, rejected }
}

test('changes travel in both directions, the machine wins a conflict, and no version of the user is lost', async (t) => {
  const names = ['guest', 'user', 'both', 'older', 'gone', 'kept', 'd/removed']
  const { ours, theirs, pass, aside, rejected } = labOf(
    t,
    Object.fromEntries(names.map((name) => [name, 'first']))
  )
  const odd = "-é 'x' \\ $(y) "
  write(theirs, { guest: 'guest', both: 'guest', older: 'guest', 'new/guest': 'guest' })
  write(ours, {
    user: 'user',
    both: 'user',
    older: 'user',
    kept: 'user',
    empty: '',
    [`n/${odd}`]: 'u'.repeat(70_000)
  })
  for (const file of [join(ours, 'older'), join(theirs, 'both')]) utimesSync(file, 2_000.5, 2_000.5)
  for (const file of [join(theirs, 'gone'), join(theirs, 'kept'), join(ours, 'd')])
    rmSync(file, { recursive: true })
  chmodSync(join(ours, 'user'), 0o755)
  mkdirSync(join(ours, 'captures'))
  const { skipped, isComplete } = await pass()
  const all = {
    guest: 'guest',
    older: 'guest',
    'new/guest': 'guest',
    user: 'user',
    both: 'guest'
  }
  for (const folder of [ours, theirs]) {
    assert.deepEqual(textsOf(folder), { ...all, empty: '', [`n/${odd}`]: 'u'.repeat(70_000) })
    assert.deepEqual(
      ['captures', 'd'].map((name) => existsSync(join(folder, name))),
      [true, false]
    )
  }
  assert.equal(statSync(join(theirs, 'user')).mode & 0o777, 0o755)
  assert.deepEqual(aside(), { guest: 'first', gone: 'first' })
  assert.deepEqual(rejected(), { both: 'user', older: 'user', kept: 'user' })
  assert.deepEqual(skipped, [])
  assert.ok(isComplete)
  assert.deepEqual(await pass(), { changed: [], skipped: [], isComplete: true })
})

test('a private file stays private when the machine changes it', async (t) => {
  const { ours, theirs, pass } = labOf(t, { key: 'first' })
  chmodSync(join(ours, 'key'), 0o600)
  write(theirs, { key: 'new' })
  await pass()
  assert.deepEqual([textsOf(ours), statSync(join(ours, 'key')).mode & 0o777], [{ key: 'new' }, 0o600])
})

test('links and modes travel in both directions', async (t) => {
  const { ours, theirs, pass } = labOf(t, { 'a/key': '', 'b/key': '' })
  await pass()
  for (const [side, folder] of [
    [ours, 'a'],
    [theirs, 'b']
  ] as const) {
    chmodSync(join(side, folder), 0o750)
    chmodSync(join(side, folder, 'key'), 0o640)
    writeFileSync(join(side, folder, 'new'), '', { mode: 0o400 })
    symlinkSync('../missing', join(side, folder, 'link'))
  }
  assert.deepEqual((await pass()).skipped, [])
  const expected = ['a', 'b'].flatMap((folder) => [
    `d 750 ${folder}`,
    `f 400 ${folder}/new`,
    `f 640 ${folder}/key`,
    `l 777 ${folder}/link ../missing`
  ])
  for (const side of [ours, theirs]) assert.deepEqual(listOf(side), expected.toSorted())
})

test('a new mode conflicts with no writer, and changes no file outside the folder', async (t) => {
  const { root, ours, theirs, pass, rejected } = labOf(t, { log: 'line', linked: '' })
  await pass()
  const writer = openSync(join(theirs, 'log'), 'a')
  t.after(() => closeSync(writer))
  linkSync(join(ours, 'linked'), join(root, 'outside'))
  chmodSync(join(theirs, 'linked'), 0o666)
  chmodSync(join(ours, 'log'), 0o600)
  appendFileSync(writer, ' during')
  await pass()
  appendFileSync(writer, ' after')
  await pass()
  for (const side of [ours, theirs])
    assert.deepEqual(
      [listOf(side), textsOf(side)['log']],
      [['f 600 log', 'f 666 linked'], 'line during after']
    )
  assert.deepEqual([rejected(), statSync(join(root, 'outside')).mode & 0o777], [{}, 0o644])
})

test('a key in /root/.ssh becomes private on both sides, whichever side has made it', async (t) => {
  const { ours, theirs, pass } = labOf(t, {})
  t.mock.method(LocalFolder.prototype, 'modeInNode', (path: string, mode: number) =>
    modeAt(`/root/.ssh${path}`, mode)
  )
  write(ours, { mine: 'user' })
  write(theirs, { made: 'guest' })
  await pass()
  chmodSync(join(theirs, 'made'), 0o600)
  await pass()
  for (const side of [ours, theirs]) assert.deepEqual(listOf(side), ['f 600 made', 'f 600 mine'])
})

test('a folder for all users stays sticky, and the replaced files of a private one stay private', async (t) => {
  const { lab, ours, theirs, pass, aside } = labOf(t, { 'private/secret': 'first' })
  chmodSync(join(ours, 'private'), 0o700)
  mkdirSync(join(theirs, 'tmp'))
  chmodSync(join(theirs, 'tmp'), 0o1777)
  write(theirs, { 'private/secret': 'guest' })
  await pass()
  for (const side of [ours, theirs])
    assert.deepEqual(listOf(side), ['d 1777 tmp', 'd 700 private', 'f 644 private/secret'])
  assert.deepEqual(aside(), { 'private/secret': 'first' })
  assert.match(listOf(join(lab, '.violin-replaced')).join('\n'), /^d 700 [^/]+$/m)
})

test('the base of release 0.6.0 has no modes, and each side keeps those that it has chosen', async (t) => {
  const first = { key: 'first', 'pg/rows': 'first', conf: 'first', gone: 'first' }
  const { lab, ours, theirs, passOfNewProcess, rejected } = labOf(t, first)
  rmSync(join(theirs, labMark))
  const base = [['/pg', 'folder'], ...Object.keys(first).map((name) => [`/${name}`, hash('sha256', 'first')])]
  write(join(lab, '.violin-mirror'), { 'lab/copy': JSON.stringify({ base, incoming: [], withheld: [] }) })
  for (const [path, mode] of Object.entries({ key: 0o600, pg: 0o775, 'pg/rows': 0o664, conf: 0o664 }))
    chmodSync(join(ours, path), mode)
  for (const [path, mode] of Object.entries({ pg: 0o700, 'pg/rows': 0o600 }))
    chmodSync(join(theirs, path), mode)
  write(theirs, { key: 'guest', 'pg/rows': 'guest' })
  write(ours, { conf: 'user' })
  rmSync(join(theirs, 'gone'))
  await passOfNewProcess()
  for (const side of [ours, theirs]) {
    assert.deepEqual(textsOf(side), { key: 'guest', 'pg/rows': 'guest', conf: 'user' })
    assert.deepEqual(listOf(side), ['d 700 pg', 'f 600 key', 'f 600 pg/rows', 'f 664 conf'])
  }
  assert.deepEqual(rejected(), {})
})

test('a start fills a folder beyond the limit of a lab, and later passes compare a part of it', async (t) => {
  const { ours, theirs, lab, service, copy } = labOf(t, { 'src/main.js': 'first' })
  const packages = Array.from({ length: 10_500 }, (_, index) => [`modules/${index % 500}/${index}.js`, ''])
  write(ours, Object.fromEntries(packages))
  const sync = new FolderSync(service, lab, false)
  assert.deepEqual((await sync.pass({ ...copy, isStarting: true })).skipped, [])
  assert.deepEqual(listOf(theirs), listOf(ours))
  const read = t.mock.method(LocalFolder.prototype, 'read')
  write(ours, { 'src/main.js': 'user' })
  write(theirs, { 'src/out': 'guest' })
  await sync.pass(copy)
  for (const side of [ours, theirs])
    assert.deepEqual(textsOf(join(side, 'src')), { 'main.js': 'user', out: 'guest' })
  assert.ok(read.mock.calls.every(({ result }) => result!.entries.size < 5_000))
  write(theirs, { 'modules/499/499.js': 'guest' })
  await new FolderSync(service, lab, true).pass(copy)
  assert.equal(textsOf(join(ours, 'modules/499'))['499.js'], 'guest')
  assert.deepEqual(listOf(theirs), listOf(ours))
})

test('a file that is open for writing stays that file, and the edits in its directory are kept aside', async (t) => {
  const first = { 'a/my log': 'line', 'a/conf': 'first', 'a/old': 'first', 'b/conf': 'first' }
  const { ours, theirs, pass, rejected } = labOf(t, first)
  await pass()
  const writer = openSync(join(theirs, 'a/my log'), 'a')
  const reader = openSync(join(theirs, 'b/conf'), 'r')
  t.after(() => [writer, reader].map(closeSync))
  const edits = { 'a/my log': '', 'a/conf': 'user', 'a/new': 'user' }
  write(ours, { ...edits, 'b/conf': 'user' })
  rmSync(join(ours, 'a/old'))
  await pass()
  appendFileSync(writer, ' later')
  await pass()
  for (const folder of [ours, theirs])
    assert.deepEqual(textsOf(folder), { ...first, 'a/my log': 'line later', 'b/conf': 'user' })
  assert.deepEqual(rejected(), { ...edits, 'a/old.deleted': '' })
})

for (const [edited, changed] of [
  ['x.db', 'x.db-wal'],
  ['x.db', 'x.db-journal'],
  ['x.db-wal', 'x.db']
] as const)
  test(`an edit of ${edited} is rejected if the machine has changed ${changed}`, async (t) => {
    const { ours, theirs, pass, rejected } = labOf(t, { 'x.db': 'first' })
    await pass()
    write(theirs, { [changed]: 'guest' })
    write(ours, { [edited]: 'user' })
    await pass()
    for (const folder of [ours, theirs])
      assert.deepEqual(textsOf(folder), { 'x.db': 'first', [changed]: 'guest' })
    assert.deepEqual(rejected(), { [edited]: 'user' })
  })

test('an edited file keeps the owner and the mode that the machine gave it', asRoot, async (t) => {
  const { ours, theirs, pass } = labOf(t, { key: 'first' })
  chownSync(join(theirs, 'key'), 100, 101)
  chmodSync(join(theirs, 'key'), 0o600)
  write(ours, { key: 'user' })
  await pass()
  const { uid, gid, mode } = statSync(join(theirs, 'key'))
  assert.deepEqual([textsOf(theirs), uid, gid, mode & 0o777], [{ key: 'user' }, 100, 101, 0o600])
})

test("an edit during a pass is kept aside, and the machine's file takes its place", (t) => {
  const { lab, ours, rejected } = labOf(t, { log: 'first' })
  const local = new LocalFolder(lab, 'shared')
  const { entries } = local.read()
  write(ours, { log: '', added: 'user' })
  for (const path of ['/log', '/added'])
    local.write(path, { data: Buffer.from('guest'), mode: 0o644, modified: 0 }, entries.get(path))
  assert.deepEqual(textsOf(ours), { log: 'guest', added: 'guest' })
  assert.deepEqual(rejected(), { log: '', added: 'user' })
})

test('a journal is deleted in the machine only with an edit of its database', async (t) => {
  const { ours, theirs, pass } = labOf(t, { a: 'first', 'a-wal': 'rows', b: 'first', 'b-wal': 'rows' })
  await pass()
  write(ours, { b: 'merged' })
  for (const name of ['a-wal', 'b-wal']) rmSync(join(ours, name))
  await pass()
  for (const folder of [ours, theirs])
    assert.deepEqual(textsOf(folder), { a: 'first', 'a-wal': 'rows', b: 'merged' })
})

for (const [reads, isComplete] of [
  [3, true],
  [Infinity, false]
] as const)
  test(`a save ${isComplete ? 'repeats' : 'fails'} while a reader keeps deleting a new journal`, async (t) => {
    const { ours, theirs, save } = labOf(t, { db: 'first' })
    const latest = { db: 'second', 'db-wal': 'rows' }
    write(theirs, latest)
    const original = Reflect.get(LocalFolder.prototype, 'write')
    let count = 0
    t.mock.method(
      LocalFolder.prototype,
      'write',
      function (this: LocalFolder, ...args: Parameters<typeof original>) {
        original.apply(this, args)
        if (args[0] !== '/db-wal' || ++count > reads) return
        write(ours, { db: 'torn' })
        rmSync(join(ours, 'db-wal'))
      }
    )
    assert.equal((await save()).isComplete, isComplete)
    assert.deepEqual(textsOf(theirs), latest)
    if (isComplete) assert.deepEqual(textsOf(ours), latest)
  })

test('a capture grows in place, and the files of machines leave no versions behind', async (t) => {
  const { ours, theirs, pass, aside } = labOf(t, {})
  write(theirs, { capture: 'a', state: '1', temporary: 'x' })
  await pass()
  const { ino } = statSync(join(ours, 'capture'))
  appendFileSync(join(theirs, 'capture'), 'b')
  write(theirs, { state: '2' })
  rmSync(join(theirs, 'temporary'))
  await pass()
  assert.deepEqual([textsOf(ours), aside()], [{ capture: 'ab', state: '2' }, {}])
  assert.equal(statSync(join(ours, 'capture')).ino, ino)
})

test('a pass that is killed while it writes the mirror leaves no edits', async (t) => {
  const { ours, theirs, pass, passOfNewProcess, rejected } = labOf(t, {})
  write(theirs, { capture: 'a' })
  await pass()
  write(theirs, { capture: 'ab', 'db-journal': 'hot' })
  const kill = t.mock.method(CopyStateFile.prototype, 'write')
  kill.mock.mockImplementationOnce(() => assert.fail('killed'), 1)
  await assert.rejects(pass(), /killed/)
  assert.deepEqual(textsOf(ours), { capture: 'ab', 'db-journal': 'hot' })
  write(theirs, { capture: 'abc' })
  rmSync(join(theirs, 'db-journal'))
  await passOfNewProcess()
  assert.deepEqual([textsOf(ours), textsOf(theirs), rejected()], [{ capture: 'abc' }, { capture: 'abc' }, {}])
})

test('a copy that begins again, and that of another host, get the files of the lab and remove none', async (t) => {
  const { root, ours, theirs, pass, aside } = labOf(t, { script: 'first', old: 'first' })
  write(theirs, { script: 'second', capture: 'guest' })
  rmSync(join(theirs, 'old'))
  await pass()
  rmSync(theirs, { recursive: true })
  for (const copy of [{ path: theirs }, { path: join(root, 'other'), id: 'lab/other' }]) {
    write(copy.path, { script: 'first', old: 'first', [labMark]: '' })
    await pass({ ...copy, isStarting: true })
    for (const folder of [ours, copy.path])
      assert.deepEqual(textsOf(folder), { script: 'second', capture: 'guest' })
    assert.deepEqual(readdirSync(copy.path).toSorted(), ['capture', 'script'])
  }
  assert.deepEqual(aside(), { script: 'first', old: 'first' })
})

test('a copy that started unfilled gets only edits while it runs, and the files of the mirror at its next start', async (t) => {
  const { ours, theirs, pass, aside, rejected } = labOf(t, { log: '' })
  const results = { log: 'result', capture: 'packets' }
  write(theirs, results)
  await pass()
  rmSync(theirs, { recursive: true })
  write(theirs, { log: 'again', added: 'guest', [labMark]: '' })
  write(ours, { edit: 'user' })
  await pass({ startedUnfilled: true })
  await pass({ startedUnfilled: true })
  const later = { added: 'guest', edit: 'user' }
  assert.deepEqual(
    [textsOf(ours), textsOf(theirs)],
    [
      { ...results, ...later },
      { log: 'again', ...later }
    ]
  )
  await pass({ isStarting: true })
  for (const folder of [ours, theirs]) assert.deepEqual(textsOf(folder), { ...results, ...later })
  assert.deepEqual([rejected(), Object.keys(aside())], [{}, ['log']])
})

test('a folder of release 0.5.0 loses its bookkeeping, and its base decides the first pass', async (t) => {
  const { lab, ours, theirs, pass, rejected } = labOf(t, { db: 'first', conf: 'first' })
  const version = hash('sha256', 'saved')
  const base = ['db', 'conf', 'journal'].map((name) => `${version} /${name}\n`).join('')
  const bookkeeping = { '.violin-first': '', '.violin-edits-0123abcd-89abcdef': '', 'sub/.violin-folder': '' }
  write(theirs, { db: 'later', conf: 'saved', [formerBasePath(lab)]: base, ...bookkeeping })
  write(ours, { db: 'saved', conf: 'user', journal: 'saved' })
  await pass()
  for (const folder of [ours, theirs]) assert.deepEqual(textsOf(folder), { db: 'later', conf: 'user' })
  assert.deepEqual(
    [readdirSync(theirs, { recursive: true, encoding: 'utf8' }).toSorted(), rejected()],
    [['conf', 'db', 'sub'], {}]
  )
})

test("without its stored state, a pass deletes nothing and takes no machine's file for an edit", async (t) => {
  const { lab, ours, theirs, pass, passOfNewProcess, rejected } = labOf(t, { db: 'first' })
  write(theirs, { db: 'second', capture: 'guest' })
  await pass()
  rmSync(join(lab, '.violin-mirror'), { recursive: true })
  rmSync(join(ours, 'capture'))
  write(theirs, { db: 'third' })
  await passOfNewProcess()
  for (const folder of [ours, theirs]) assert.deepEqual(textsOf(folder), { db: 'third', capture: 'guest' })
  assert.deepEqual(rejected(), {})
})

test('the machine of another lab changes nothing in the mirror, although its mark is gone', async (t) => {
  const { ours, theirs, pass } = labOf(t, { file: 'first' })
  await pass()
  write(theirs, { file: 'guest' })
  const first = [{ path: '/.violin-lab-ffffffff', mode: 0o644, data: new Uint8Array() }]
  await assert.rejects(pass({ id: 'lab/new', first }), /pc has the files of another lab/)
  assert.deepEqual(textsOf(ours), { file: 'first' })
})

test('a file and a folder replace each other, and a removed folder keeps the new files of the other side', async (t) => {
  const { ours, theirs, pass } = labOf(t, { a: '', 'b/x': '', c: '', 'd/x': '', 'e/x': '', 'f/x': '' })
  for (const [folder, names] of [
    [ours, 'abe'],
    [theirs, 'cdf']
  ] as const)
    for (const name of names) rmSync(join(folder, name), { recursive: true })
  write(ours, { 'a/x': '1', b: '2', 'f/new': '6' })
  write(theirs, { 'c/x': '3', d: '4', 'e/new': '5' })
  await pass()
  assert.deepEqual((await pass()).skipped, [])
  for (const folder of [ours, theirs])
    assert.deepEqual(textsOf(folder), { 'a/x': '1', b: '2', 'c/x': '3', d: '4', 'e/new': '5', 'f/new': '6' })
})

test('a lab that was moved, and a copy that is being removed or unmounted, remove nothing', async (t) => {
  const { lab, ours, theirs, pass } = labOf(t, { file: 'first' })
  await pass()
  for (const folder of [lab, theirs]) {
    renameSync(folder, `${folder}.moved`)
    await assert.rejects(pass(), /ENOENT.*\/lab'|cannot list/)
    renameSync(`${folder}.moved`, folder)
  }
  rmSync(join(theirs, 'file'))
  chmodSync(theirs, 0)
  await assert.rejects(pass(), /cannot list/)
  chmodSync(theirs, 0o777)
  await pass()
  assert.deepEqual([textsOf(ours), textsOf(theirs)], [{ file: 'first' }, { file: 'first' }])
})

test('links are copied but never followed, and a forged base leads nowhere', async (t) => {
  const { root, lab, ours, theirs, pass, aside } = labOf(t, { mine: 'user' })
  const outside = join(root, 'outside')
  write(outside, { file: 'secret' })
  symlinkSync(outside, join(ours, 'folder'))
  for (const link of ['file', 'leak']) symlinkSync(join(outside, 'file'), join(ours, link))
  symlinkSync(outside, join(theirs, 'link'))
  write(theirs, { 'folder/new': 'guest', file: 'guest', '.git/config': 'guest', added: 'guest' })
  assert.match((await pass()).skipped.join('\n'), /\.git: the mirror omits \.git/)
  assert.deepEqual(readdirSync(ours).toSorted(), ['added', 'file', 'folder', 'leak', 'link', 'mine'])
  assert.deepEqual(aside(), { 'folder/new': 'guest' })
  assert.deepEqual(
    [readlinkSync(join(theirs, 'leak')), readlinkSync(join(ours, 'link'))],
    [join(outside, 'file'), outside]
  )
  write(theirs, {
    [formerBasePath(lab)]: `folder /../../outside\nfolder /folder/file\n${hash('sha256', 'user')} /mine\n`
  })
  rmSync(join(lab, '.violin-replaced'), { recursive: true })
  symlinkSync(outside, join(lab, '.violin-replaced'))
  write(theirs, { mine: 'guest' })
  const { skipped, isComplete } = await pass()
  assert.match(skipped.join('\n'), /is not a folder/)
  assert.deepEqual(
    [isComplete, textsOf(outside), readFileSync(join(ours, 'mine'), 'utf8')],
    [false, { file: 'secret' }, 'user']
  )
})

test('root reads and writes as the owner of the lab, and sets no set-user-id bit', asRoot, async (t) => {
  const { ours, theirs, pass } = labOf(t, {}, 1234)
  write(theirs, { file: 'guest' })
  chmodSync(join(theirs, 'file'), 0o6755)
  writeFileSync(join(ours, 'secret'), 'root', { mode: 0o600 })
  const { skipped, isComplete } = await pass()
  assert.match(skipped.join('\n'), /shared\/file: .*\n.*shared\/secret: /)
  assert.ok(!isComplete)
  chownSync(ours, 1234, 1234)
  await pass()
  const { uid, mode } = statSync(join(ours, 'file'))
  assert.deepEqual([uid, mode & 0o7000, process.geteuid?.()], [1234, 0, 0])
  assert.deepEqual(textsOf(theirs), { file: 'guest' })
})

test('a folder that cannot be listed keeps its files, and stops no other change', asRoot, async (t) => {
  const { ours, theirs, pass } = labOf(t, { 'a/x': '', 'b/x': '' }, 1234)
  chownSync(ours, 1234, 1234)
  chmodSync(join(ours, 'a'), 0o744)
  chmodSync(join(theirs, 'b'), 0)
  write(theirs, { new: '' })
  const { skipped, isComplete } = await pass()
  assert.match(skipped.join('\n'), /copy\/b: not readable.*\n.*shared\/a: /)
  assert.ok(!isComplete)
  for (const folder of [ours, theirs]) assert.deepEqual(textsOf(folder), { 'a/x': '', 'b/x': '', new: '' })
})

test('only folders inside the lab that are not hidden get changes', () => {
  const sources = ['shared', 'a/b', '../a', '_../a', '.git/hooks', 'a/.ssh', '', '/etc']
  assert.deepEqual(sources.filter(takesChanges), ['shared', 'a/b'])
})
