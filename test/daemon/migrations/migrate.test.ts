/** The chain of migrations, on the folder of release 0.3.0, which needs all steps. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  createReadStream,
  globSync,
  linkSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { gzipSync, zstdDecompressSync } from 'node:zlib'
import { Readable } from 'node:stream'
import type { SpecEntity } from '#core/spec/spec.ts'
import { treeFormat } from '#daemon/files/kept-formats.ts'
import { folderVersion, readFolderVersion, stopFile } from '#daemon/local/folder-version.ts'
import { loadIdentity } from '#daemon/local/identity.ts'
import { foundMesh } from '#daemon/membership/founding.ts'
import { steps } from '#daemon/migrations/migrate.ts'
import { newcArchive } from '#images/newc.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { openCopy } from '#slice/copies/archive.ts'
import { foreignCopyPath, installScript } from '#slice/machines/install-script.ts'
import { readClass } from '#store/classes/class-file.ts'
import { peekSection } from '#store/level.ts'
import { forMachines, needs, program } from '../../support/abilities.ts'
import { asOrdinaryUser, ordinaryUser } from '../../support/limited-rights.ts'
import { unpackFolders } from './folders.ts'
import { migrate } from './migrated.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'
import { silentLog } from '#core/base/log.ts'

const asRoot = needs('root', ...forMachines)
const child = join(import.meta.dirname, 'killed-migration.ts')

function oldFolder(t: TestContext): string {
  const parent = scratchFolder(t)
  unpackFolders('0.3.0', parent)
  // The other host has the latest copies.
  cpSync(join(parent, 'h2/snapshots'), join(parent, 'h1/snapshots'), {
    recursive: true,
    preserveTimestamps: true
  })
  return join(parent, 'h1')
}

const sha256 = (path: string): string => createHash('sha256').update(readFileSync(path)).digest('hex')
const find = (dir: string, pattern: string): string => globSync(join(dir, pattern))[0] ?? assert.fail(pattern)

/** Returns the names, owners, modes, links and hashes of the files in a stream of copy-tree. */
async function listTree(t: TestContext, stream: AsyncIterable<Uint8Array>, isDisk: boolean): Promise<string> {
  const folder = join(scratchFolder(t), 'files')
  mkdirSync(folder)
  await treeFormat(isDisk ? 'disk' : 'folder').unpack({ folder, name: 'tree' }, stream)
  const script = `find tree -printf '%p %y %U %m %l\\n' -type f -exec sha256sum {} ';' | sort`
  return execFileSync('sh', ['-c', script], { cwd: folder, encoding: 'utf8' })
}

/** Returns all that the steps convert, and the paths of the other files, among which a step could leave some. */
async function contentOf(t: TestContext, dir: string): Promise<Record<string, unknown>> {
  const content: Record<string, unknown> = {
    paths: globSync('**', { cwd: dir, exclude: ['store/**'] }).toSorted(),
    version: await readFolderVersion(dir),
    students: (await readClass(dir, 'ex')).students,
    labs: (await peekSection(join(dir, 'store'), 'lab-sources')).map((one) => Buffer.from(one).toString())
  }
  const list = find(dir, 'checkpoints/*/*/part.json')
  for (const saved of JSON.parse(readFileSync(list, 'utf8')) as { entity: string; sha256: string }[]) {
    const path = join(dirname(list), `${saved.entity}.files`)
    assert.equal(sha256(path), saved.sha256)
    content[saved.entity] = await listTree(t, createReadStream(path), saved.entity === 'disk')
  }
  for (const name of ['copied', 'vm']) {
    const path = find(dir, `snapshots/*/${name}.*`)
    const bytes = readFileSync(path)
    const stream = Readable.from([zstdDecompressSync(bytes.subarray(bytes.indexOf('\n') + 1))])
    content[name] = await listTree(t, stream, name === 'vm')
  }
  return content
}

async function convertedContent(t: TestContext): Promise<Record<string, unknown>> {
  const dir = oldFolder(t)
  await migrate(dir)
  return contentOf(t, dir)
}

test('the version is the number of steps, and a new host has it', async (t) => {
  assert.equal(steps.length, folderVersion)
  const dir = scratchFolder(t)
  await foundMesh(dir, { name: 'a' })
  assert.equal(await readFolderVersion(dir), folderVersion)
  assert.deepEqual((await loadIdentity(dir)).furtherOwners, [])
})

test('a new host converts the trash of a former host', async (t) => {
  const dir = scratchFolder(t)
  mkdirSync(join(dir, 'trash'))
  await foundMesh(dir, { name: 'a' })
  assert.equal(await readFolderVersion(dir), 0)
})

test('a conversion keeps owners, modes and links, and a second one changes nothing', asRoot, async (t) => {
  const dir = oldFolder(t)
  const copy = find(dir, 'snapshots/*/copied.*')
  const before = { history: readHistory(copy), second: Math.floor(statSync(copy).mtimeMs / 1_000) }
  await migrate(dir)
  const content = await contentOf(t, dir)
  assert.match(String(content['folder']), /^tree\/upper\/root\/note f 1000 640 $/m)
  assert.match(String(content['folder']), /^tree\/upper\/sbin c /m)
  assert.match(String(content['copied']), /^tree\/root\/own d 0 750 $/m)
  assert.match(String(content['copied']), /^tree\/root\/link l 0 777 own\/note$/m)
  assert.deepEqual({ history: readHistory(copy), second: Math.floor(statSync(copy).mtimeMs / 1_000) }, before)
  assert.deepEqual(content['labs'], ['["work"]'])
  const [ada] = (await readClass(dir, 'ex')).students
  assert.equal(ada?.hostId, (await loadIdentity(join(dir, '../h2'))).id)
  writeFileSync(join(dir, 'identity/version'), '0\n')
  await migrate(dir)
  assert.deepEqual(await contentOf(t, dir), content)
})

test('kills before and after each rename lose nothing', asRoot, async (t) => {
  const dir = oldFolder(t)
  const versions = new Set<number>()
  const isKilled = (moment: string): boolean => {
    const { signal, stdout, stderr } = spawnSync(process.execPath, [child, dir, moment], { encoding: 'utf8' })
    assert.equal(stdout + stderr, '')
    return signal === 'SIGKILL'
  }
  for (let renames = 0; isKilled('before') && isKilled('after'); renames++) {
    assert.ok(renames < 30, 'a step repeats its work')
    versions.add(await readFolderVersion(dir))
  }
  assert.ok(steps.every((_, index) => versions.has(index + 1)))
  assert.deepEqual(await contentOf(t, dir), await convertedContent(t))
})

test(
  'a full disk gives one line, and leaves the old files until there is room',
  needs('root', program('mount'), ...forMachines),
  async (t) => {
    const dir = oldFolder(t)
    const disk = scratchFolder(t)
    const script = `mount -t tmpfs -o size=32M none "$1" || exit; cp -a "$2" "$1/h1"
    for kib in 0 64 160; do
      head -c 32M /dev/zero >"$1/filler" 2>/dev/null; truncate -s -$((kib + 256))K "$1/filler"; "$3" "$4" "$1/h1"
    done
    rm -r "$2"; cp -a "$1/h1" "$2"`
    const args = ['-m', 'sh', '-c', script, 'sh', disk, dir, process.execPath, child]
    const archives = (): string[] => globSync(join(dir, 'checkpoints/*/*/disk.*')).map(sha256)
    const before = archives()
    const lines = execFileSync('unshare', args, { encoding: 'utf8' }).trimEnd().split('\n')
    assert.equal(lines.length, 3)
    for (const line of lines)
      assert.match(line, /^cannot convert the checkpoints in \S+: its disk is full; free disk space/)
    assert.deepEqual(archives(), before)
    assert.deepEqual(globSync(['converting', `identity/${stopFile.name}`], { cwd: dir }), [])
    await migrate(dir)
    assert.deepEqual(await contentOf(t, dir), await convertedContent(t))
  }
)

test(
  'a copy restores the modes of changed folders of the image, and leaves the others',
  asRoot,
  async (t) => {
    const dir = oldFolder(t)
    const path = find(dir, 'snapshots/*/copied.*')
    const archive = newcArchive([
      { kind: 'folder', path: 'srv', mode: 0o777 },
      { kind: 'file', path: 'srv/www/page', mode: 0o644, data: Buffer.from('new') },
      { kind: 'folder', path: 'srv/www/keys', mode: 0o700 }
    ])
    writeFileSync(path, gzipSync(archive))
    await migrate(dir)

    const root = join(scratchFolder(t), 'root')
    for (const folder of ['bin', 'srv/www/keys'])
      mkdirSync(join(root, folder), { recursive: true, mode: 0o750 })
    cpSync(busyboxPath, join(root, 'busybox'))
    const copy = openCopy(path, {
      driver: 'netns',
      image: { name: 'tiny' },
      files: []
    } as unknown as SpecEntity)
    await treeFormat('folder').unpack({ folder: root, name: foreignCopyPath.slice(1) }, copy.stream)
    const script = `for name in $(/busybox --list); do /busybox ln -s /busybox /bin/$name; done; PATH=/bin
    ${installScript(copy)}
    stat -c %a /srv /srv/www /srv/www/keys; cat /srv/www/page`
    const output = execFileSync(busyboxPath, ['chroot', root, '/busybox', 'sh', '-ec', script], {
      encoding: 'utf8'
    })
    assert.equal(output, '777\n750\n700\nnew')
  }
)

test("a slice's link to a copy keeps its content", asRoot, async (t) => {
  const dir = oldFolder(t)
  const link = join(dir, '../copied')
  linkSync(find(dir, 'snapshots/*/copied.*'), link)
  const before = sha256(link)
  await migrate(dir)
  assert.equal(sha256(link), before)
})

test('a checkpoint in the trash is converted', asRoot, async (t) => {
  const dir = oldFolder(t)
  const item = join(dir, 'trash/0123456789')
  mkdirSync(join(item, 'files'), { recursive: true })
  writeFileSync(join(item, 'item.json'), JSON.stringify({ kind: 'checkpoint' }))
  renameSync(find(dir, 'checkpoints/*/*'), join(item, 'files/content'))
  await migrate(dir)
  const files = await listTree(t, createReadStream(join(item, 'files/content/folder.files')), false)
  assert.match(files, /^tree\/upper\/root\/note f /m)
})

test('damaged archives stay as they are, and do not stop the conversion', asRoot, async (t) => {
  const dir = oldFolder(t)
  const damaged = ['checkpoints/*/*/folder.files', 'snapshots/*/copied.*'].map((one) => find(dir, one))
  for (const path of damaged) truncateSync(path, statSync(path).size - 40)
  const before = damaged.map(sha256)
  const warned: unknown[] = []
  await migrate(dir, { ...silentLog, warn: (_, fields) => void warned.push(fields?.['path']) })
  assert.deepEqual(warned, damaged)
  assert.deepEqual(damaged.map(sha256), before)
  assert.equal(await readFolderVersion(dir), folderVersion)
})

test(
  'without subordinate ids, a checkpoint with owners stays whole until a start that has them',
  needs('root', ...forMachines, program('mount'), program('ip')),
  async (t) => {
    const dir = oldFolder(t)
    execFileSync('chown', ['-R', `${ordinaryUser}:${ordinaryUser}`, dirname(dir)])
    const path = find(dir, 'checkpoints/*/*/folder.files')
    const before = sha256(path)
    for (const start of ['first', 'second']) {
      const [command, ...args] = [...asOrdinaryUser, process.execPath, child, dir]
      const output = execFileSync(command, args, { encoding: 'utf8' })
      assert.deepEqual(
        [output, sha256(path), await readFolderVersion(dir)],
        ['', before, folderVersion],
        start
      )
    }
    execFileSync('chown', ['-R', '0:0', dirname(dir)])
    await migrate(dir)
    assert.deepEqual(await contentOf(t, dir), await convertedContent(t))
  }
)
