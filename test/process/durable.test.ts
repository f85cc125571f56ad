import assert from 'node:assert/strict'
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { removeFile, replaceFile } from '#process/durable.ts'
import { run } from '#process/spawn.ts'
import { needs, program } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

const asRoot = needs('root')
const nobody = 65_534

/** Runs `setup` and then `code` in `folder`, in a mount namespace of their own. Returns the output. */
async function runIsolated(folder: string, setup: string, code: string): Promise<string> {
  const imports = `const { replaceFile } = await import('${import.meta.resolve('#process/durable.ts')}')
    const fs = await import('node:fs')\n`
  const script = `cd "$1" && ${setup} && exec "$2" --input-type=module -e "$3"`
  const args = ['-m', 'sh', '-c', script, 'sh', folder, process.execPath, imports + code]
  return run('/usr/bin/unshare', args)
}

test('a replaced file keeps its mode, its owner and the links to it', asRoot, async (t) => {
  const folder = scratchFolder(t)
  const file = join(folder, 'file')
  const link = join(folder, 'sub/link')
  mkdirSync(join(folder, 'sub'))
  symlinkSync('../file', link)
  await replaceFile(link, 'first', 0o600)
  assert.equal(statSync(file).mode & 0o777, 0o600)
  chmodSync(file, 0o664)
  chownSync(file, nobody, 1)
  await replaceFile(link, 'second', 0o600)
  const { mode, uid, gid } = statSync(file)
  assert.deepEqual([readFileSync(file, 'utf8'), mode & 0o777, uid, gid], ['second', 0o664, nobody, 1])
  assert.ok(lstatSync(link).isSymbolicLink())
  assert.deepEqual(readdirSync(folder), ['file', 'sub'])
})

test('a pipe is written, not replaced', async (t) => {
  const pipe = join(scratchFolder(t), 'pipe')
  await run('/usr/bin/mkfifo', [pipe])
  const [text] = await Promise.all([readFile(pipe, 'utf8'), replaceFile(pipe, 'text')])
  assert.equal(text, 'text')
  assert.ok(statSync(pipe).isFIFO())
})

test(
  'a full disk leaves the former file and nothing else, also for a mount point',
  needs('root', program('mount')),
  async (t) => {
    const setup = `mkdir small && mount -t tmpfs -o size=64k none small && echo old >small/file &&
    touch mounted && mount --bind small/file mounted`
    const output = await runIsolated(
      scratchFolder(t),
      setup,
      `for (const path of ['small/file', 'small/new', 'mounted'])
      await replaceFile(path, 'x'.repeat(100_000)).catch(({ code }) => console.log(code))
    console.log(fs.readFileSync('mounted', 'utf8') + fs.readdirSync('.', { recursive: true }))
    await replaceFile('mounted', 'n')
    console.log(fs.readFileSync('small/file', 'utf8'))`
    )
    assert.equal(output, 'ENOSPC\nENOSPC\nENOSPC\nold\nmounted,small,small/file\nn\n')
  }
)

test("a user can write another's writable file, also in another's folder", asRoot, async (t) => {
  const folder = scratchFolder(t)
  chmodSync(folder, 0o755)
  writeFileSync(join(folder, 'file'), 'old')
  await runIsolated(
    folder,
    'mkdir -m 777 open && cp file open && chmod 666 file open/file',
    `process.setuid(${nobody})
    for (const path of ['file', 'open/file']) await replaceFile(path, 'longer')`
  )
  for (const path of [join(folder, 'file'), join(folder, 'open/file')])
    assert.deepEqual([readFileSync(path, 'utf8'), statSync(path).uid], ['longer', 0])
  assert.deepEqual(readdirSync(join(folder, 'open')), ['file'])
})

test('a file is removed although its folder vanishes before the sync', async (t) => {
  const folder = join(scratchFolder(t), 'folder')
  for (let round = 0; round < 20; round++) {
    mkdirSync(folder)
    writeFileSync(join(folder, 'file'), '')
    const removal = removeFile(join(folder, 'file'))
    while (readdirSync(folder).length > 0) await setImmediate()
    rmdirSync(folder)
    await assert.doesNotReject(removal)
  }
})
