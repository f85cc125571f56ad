/** Folders of `shared:` on a disk: their links, `exclude:`, and the advice for `files:`. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { digestOf } from '#api/digest.ts'
import { uploadFiles } from '#api/file-upload.ts'
import { danglingLinkNote, loadEntries, type PackedFolder, packFolder } from '#client/input/pack-folder.ts'
import { readBeside, readTopology } from '#client/input/topology-file.ts'
import type { Topology } from '#core/spec/spec.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { excludedBy } from '#core/files/folder-entries.ts'
import { parseTopology } from '#topology/parse.ts'

const top = mkdtempSync(join(tmpdir(), 'violin-pack-'))
after(() => rmSync(top, { recursive: true }))

/** Returns a new folder of a topology. A value that begins with `>` is the target of a link. */
function folderWith(entries: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(top, 'net-'))
  for (const [path, text] of Object.entries(entries)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    if (text.startsWith('>')) symlinkSync(text.slice(1), join(folder, path))
    else writeFileSync(join(folder, path), text)
  }
  return folder
}

function pack(root: string, beside: string, exclude: readonly string[] = []): PackedFolder {
  return packFolder(root, beside, exclude) ?? assert.fail()
}

const textOf = (machine: string): string => `name: t\nlans: {}\nhosts:\n  a: { ${machine} }\n`

function parse(folder: string, machine: string, onNote: (text: string) => void = () => undefined): Topology {
  return parseTopology(textOf(machine), { file: 't', ...readBeside(folder), onNote })
}

test("a link becomes a copy only if it would dangle, and its file is in the topology's folder", () => {
  writeFileSync(join(top, 'secret'), 'secret')
  const folder = folderWith({
    beside: 'beside',
    'app/.git/HEAD': 'head',
    'app/.env': 'excluded',
    'app/file': 'file',
    'app/back': '>../app/file',
    'app/env': '>../app/.env',
    'app/folder': '>.',
    'app/git': '>.git/HEAD',
    'app/inside': '>file',
    'app/loop': '>loop',
    'app/near': '>../beside',
    'app/secret': '>../../secret'
  })
  const found = loadEntries(pack(join(folder, 'app'), folder, ['.env'])).map((entry) =>
    entry.kind === 'file' ? `${entry.path}: ${Buffer.from(entry.data).toString()}` : entry.path
  )
  assert.deepEqual(found, [
    'back: file',
    'env',
    'file: file',
    'folder',
    'git: head',
    'inside',
    'loop',
    'near: beside',
    'secret'
  ])
})

test("a link to a folder beside the shared one gets a note, and a link to the system's files gets none", () => {
  const folder = folderWith({ 'lib/x': '', 'app/lib': '>../lib', 'other/sh': '>/bin/sh' })
  const noteOf = (name: string) =>
    danglingLinkNote(join(folder, name), folder, pack(join(folder, name), folder).entries)
  assert.match(noteOf('app') ?? '', /^the link app\/lib may dangle/)
  assert.equal(noteOf('other'), null)
})

test('`exclude:` matches names at any depth, and paths from the top', () => {
  const paths = ['a.log', 'b/.c.log', 'b/out/x', 'out', 'p/[id]', 'p/b/y']
  const folder = folderWith(Object.fromEntries(paths.map((path) => [path, ''])))
  const omittedBy = (pattern: string): string[] => {
    const kept = pack(folder, folder, [pattern]).entries.map(({ name }) => name)
    return paths.filter((path) => !kept.includes(path))
  }
  for (const [pattern, omitted] of Object.entries({
    '*.log': ['a.log', 'b/.c.log'],
    out: ['b/out/x', 'out'],
    'out/': ['b/out/x'],
    '/out': ['out'],
    './b': ['b/.c.log', 'b/out/x'],
    'b/*': ['b/.c.log', 'b/out/x'],
    '**/b/?': ['p/b/y'],
    '[id]': ['p/[id]'],
    '*.l[a-z][fg]': ['a.log', 'b/.c.log']
  }))
    assert.deepEqual(omittedBy(pattern), omitted, pattern)
})

test('`exclude:` has the ranges and escapes of .gitignore, and no comments', () => {
  const paths = ['#draft', 'LOG3.txt', 'a*', 'log3.txt', 'log7.txt', 'src/[...all]/x', 'src/deep/a.map']
  for (const [pattern, omitted] of Object.entries({
    'log[1-5].txt': ['log3.txt'],
    'log[!1-5].txt': ['log7.txt'],
    'log[[:digit:]].txt': ['log3.txt', 'log7.txt'],
    'a\\*': ['a*'],
    '#draft': ['#draft'],
    '[...all]/': ['src/[...all]/x'],
    'src/**/*.map': ['src/deep/a.map'],
    'src/**.map': ['src/deep/a.map'],
    '[z-a': []
  }))
    assert.deepEqual(paths.filter(excludedBy([pattern])), omitted, pattern)
})

test('the archive of the same entries never changes, because that would restart machines', () => {
  const folder = folderWith({ [`a/${'b'.repeat(100)}`]: 'b', c: '>a' })
  const { data } = pack(folder, folder).archive
  assert.equal(digestOf(data), 'c658fb6e2af79516dda3d945c01f33213f434b64f0ebdc7f457bf65e0150934b')
})

test('a large folder is uploaded as it was when it was read', async () => {
  const folder = folderWith({ 'app/large': 'start', 'app/small': 'small' })
  truncateSync(join(folder, 'app/large'), 40 * 2 ** 20)
  const topology = parse(folder, 'shared: { /app: app }')
  writeFileSync(join(folder, 'app/small'), 'later')
  const { hash, bytes } = topology.entities[0]?.shared?.[0]?.archive?.stored ?? assert.fail()
  const received = Buffer.alloc(bytes)
  const service = {
    missingFiles: () => Promise.resolve([hash]),
    putFiles: async ({ parts }) => {
      for (const { at, data } of parts) received.set(data, at)
      return {}
    }
  } as Pick<Service, 'missingFiles' | 'putFiles'>
  await uploadFiles(service, topology)
  assert.equal(digestOf(received), hash)
  assert.equal(execFileSync('tar', ['-xOf', '-', 'small'], { input: received, encoding: 'utf8' }), 'small')
})

test('the memory for a folder does not grow with its size', () => {
  const script = `
    import { uploadFiles } from '#api/file-upload.ts'
    import { readTopology } from '#client/input/topology-file.ts'
    const service = { missingFiles: async ({ hashes }) => hashes, putFiles: () => new Promise(setImmediate) }
    await uploadFiles(service, await readTopology(process.argv[1]))
    console.log(process.resourceUsage().maxRSS / 1024)`
  const [smallMiB = NaN, largeMiB = NaN] = [100, 400].map((sizeMiB) => {
    const folder = folderWith({ 'net.violin.yaml': textOf('shared: { /app: app }'), 'app/large': '' })
    truncateSync(join(folder, 'app/large'), sizeMiB * 2 ** 20)
    const args = ['--input-type=module', '-e', script, folder]
    return Number(execFileSync(process.execPath, args, { cwd: import.meta.dirname, encoding: 'utf8' }))
  })
  assert.ok(largeMiB < smallMiB + 150, `${smallMiB} MiB, and then ${largeMiB} MiB`)
})

test('a mistake in the long form has its place and a remedy', () => {
  const folder = folderWith({ 'app/file': '' })
  execFileSync('sh', ['-c', 'mkfifo app/pipe'], { cwd: folder })
  for (const [shared, message] of [
    ['{ from: ap }', /^t:4:\d+: ap is not a folder$/],
    ['{ exclude: [a] }', /`from:` is missing$/],
    ['{ from: app, exclude: ["!a"] }', /entry 1 of `exclude`: is not a pattern/],
    ['app', /app cannot be read: pipe: not a regular file$/]
  ] as const)
    assert.throws(() => parse(folder, `shared: { /app: ${shared} }`), { code: 'topology-invalid', message })
  parse(folder, 'shared: { /app: { from: app, exclude: [pipe] } }')
})

test('a written topology has the same `exclude:`, and a class gets single files', async () => {
  const folder = folderWith({ 'app/file': '', 'app/out/x': '' })
  const machine = 'shared: { /app: { from: app, exclude: [out] } }'
  const topology = parse(folder, machine)
  assert.deepEqual(
    parseTopology(writeTopologyText(topology, '').yaml, { file: 't', ...readBeside(folder) }),
    topology
  )
  const listed = await readTopology({ text: textOf(machine), file: 't', folder }, undefined, {
    listsFolders: true
  })
  assert.deepEqual(
    listed.entities[0]?.shared?.[0]?.files.map(({ path }) => path),
    ['/file']
  )
})

test('`files:` suggests `shared:` for links and for many files', () => {
  const many = Object.fromEntries(Array.from({ length: 201 }, (_, index) => [`many/${index}`, '']))
  const folder = folderWith({ ...many, 'few/a': '', 'links/a': '', 'links/b': '>a' })
  const notes: string[] = []
  parse(folder, 'files: { /f: few, /l: links, /m: many }', (text) =>
    notes.push(text.replace(/; `shared:`.*/, ''))
  )
  assert.deepEqual(notes, [
    '`files:` copies links as files, such as links/b',
    '`files:` copies the 201 files of many one by one'
  ])
})
