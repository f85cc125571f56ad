import assert from 'node:assert/strict'
import { chmod, lstat, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { NetworkNames } from '#daemon/networks/network-names.ts'

const folder = await mkdtemp(join(tmpdir(), 'violin-names-'))
after(() => rm(folder, { recursive: true }))
const path = join(folder, 'hosts')
const rows = [{ address: '10.84.3.2', name: 'purdue.home.violin', short: 'purdue' }]

test('replaces the hosts file as a whole, with its permissions, and removes every trace', async () => {
  const own = Buffer.from([...Buffer.from('127.0.0.1 localhost # '), 0xfc, 0x0a])
  await writeFile(path, own)
  await chmod(path, 0o640)
  const before = await stat(path)
  const names = new NetworkNames(() => path, '/a')
  await Promise.all([names.write([]), names.write(rows)])
  assert.match(await readFile(path, 'latin1'), /^10\.84\.3\.2 purdue\.home\.violin purdue$/m)
  const now = await stat(path)
  assert.notEqual(now.ino, before.ino)
  assert.equal(now.mode, before.mode)
  await names.write([])
  assert.deepEqual(await readFile(path), own)
  assert.deepEqual(await readdir(folder), ['hosts'])
})

test('several daemons that write the file at once keep the names of each other', async () => {
  const own = await readFile(path)
  const daemons = Array.from({ length: 8 }, (_, number) => new NetworkNames(() => path, `/${number}`))
  const row = (number: number) => ({ address: '10.0.0.1', name: `h${number}.home.violin`, short: null })
  await Promise.all(daemons.map((names, number) => names.write([row(number)])))
  const text = await readFile(path, 'utf8')
  for (const number of daemons.keys()) assert.ok(text.includes(row(number).name), `h${number} is missing`)
  await Promise.all(daemons.map((names) => names.write([])))
  assert.deepEqual(await readFile(path), own)
})

test('a linked hosts file stays a link', async () => {
  const link = join(folder, 'linked')
  await symlink(path, link)
  await new NetworkNames(() => link, '/a').write(rows)
  assert.equal((await lstat(link)).isSymbolicLink(), true)
  assert.match(await readFile(path, 'latin1'), /purdue/)
})

test('writes nothing if the settings name no file', async () => {
  const text = await readFile(path, 'latin1')
  await new NetworkNames(() => null, '/b').write(rows)
  assert.equal(await readFile(path, 'latin1'), text)
})
