/** The recovery file of a host whose daemon does not run. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Recovery } from '#api/recovery.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { loadIdentity, rootKeyFile } from '#daemon/local/identity.ts'
import { loadLastBackup } from '#daemon/local/last-backup.ts'
import { foundMesh } from '#daemon/membership/founding.ts'
import { writeBackup } from '#daemon/recovery/backup.ts'
import { decodeEnvelope, decodeRecovery, encodeRecoveryFile } from '#daemon/recovery/file.ts'
import { readRecoveryFile, restoreHost } from '#daemon/recovery/restore.ts'
import { startHost } from '../hosts.ts'

const folder = await mkdtemp(join(tmpdir(), 'violin-recovery-'))
after(() => rm(folder, { recursive: true }))
const dir = join(folder, 'host')
const file = join(folder, 'file')
const options = { file, passphrase: null, force: false, state: null }
const founded = await foundMesh(dir, {
  name: 'princeton',
  networkKey: 'new',
  listen: ['/ip4/127.0.0.1/tcp/0']
})
await writeFile(
  join(dir, 'settings.json'),
  JSON.stringify({ vms: 3, relay: false, refuse: ['ab'.repeat(32)] })
)
const noteBefore = await loadLastBackup(dir)
const written = await writeBackup(dir, options)
const text = await readFile(file, 'utf8')
const content = (await readRecoveryFile({ file, passphrase: null })) as Recovery
const decode = (bytes: Uint8Array, passphrase = ''): Recovery =>
  decodeRecovery(decodeEnvelope(bytes, 'F'), passphrase, 'F')

test('the host notes its last backup', async () => {
  const ownerKeys = [(await loadIdentity(dir)).owner.publicKey]
  assert.equal(noteBefore, null)
  assert.deepEqual(await loadLastBackup(dir), {
    writtenAt: written.writtenAt,
    hasRootKey: true,
    ownerKeys,
    violins: []
  })
})

test('a file survives editors and mail, and damage is detected', () => {
  for (const changed of [text.replaceAll('\n', '\r\n'), `\ufeff\n${text.replaceAll(/\s/g, '\u00a0')}`])
    assert.deepEqual(decode(Buffer.from(changed)), content)
  assert.deepEqual(decode(Buffer.from(`\ufeff${text}`, 'utf16le')), content)
  const flipped = `${text.slice(0, 99)}${text[99] === 'A' ? 'B' : 'A'}${text.slice(100)}`
  for (const changed of [flipped, text.slice(0, -20), text.slice(0, 31)])
    assert.throws(() => decode(Buffer.from(changed)), /F is damaged: its checksum/)
  assert.throws(() => decode(Buffer.from(text.replace('format 1', 'format 2'))), /F has format 2/)
  assert.throws(() => decode(Buffer.from('name: hello')), /F is not a recovery file/)
})

test('a passphrase matches in both Unicode forms, and no other does', () => {
  const bytes = Buffer.from(encodeRecoveryFile(content, 'caf\u00e9'))
  assert.deepEqual(decode(bytes, 'cafe\u0301'), content)
  assert.throws(() => decode(bytes, 'cafe'), /the passphrase of F is wrong/)
})

test('an invalid file creates nothing', async () => {
  const target = join(folder, 'invalid')
  const withFile = (name: string): Recovery => ({
    ...content,
    identity: { ...content.identity, [name]: 'YWJj' }
  })
  assert.throws(
    () => decode(Buffer.from(encodeRecoveryFile(withFile('../outside'), null))),
    /content is not valid/
  )
  for (const name of ['membership', 'owner.key', 'root.key', 'host.json'])
    await assert.rejects(restoreHost(target, { file, content: withFile(name) }), /is damaged: identity\//)
  await assert.rejects(
    restoreHost(target, { file, content: { ...content, settings: { vms: 'x' } } }),
    /settings/
  )
  assert.ok(!existsSync(target))
})

test('a restored host has the keys and settings of the file, and the addresses of its new machine', async () => {
  const target = join(folder, 'restored')
  await mkdir(target)
  await writeFile(join(target, 'settings.json'), JSON.stringify({ vms: 5, refuse: ['cd'.repeat(32)] }))
  const listen = ['/ip4/127.0.0.1/tcp/4999']
  await restoreHost(target, { file, content, listen })
  await assert.rejects(restoreHost(target, { file, content }), /already contains a host/)
  const restored = await loadIdentity(target)
  const original = await loadIdentity(dir)
  assert.deepEqual(
    [restored.id, restored.listen, restored.networkKey],
    [founded.id, listen, original.networkKey]
  )
  const again = join(folder, 'again')
  await writeBackup(target, { ...options, file: again })
  const refuse = ['ab'.repeat(32), 'cd'.repeat(32)]
  assert.deepEqual(decode(await readFile(again)).settings, { vms: 5, relay: false, refuse })
})

test('only --force replaces a file, which then is secret', async () => {
  const existing = join(folder, 'existing')
  await writeFile(existing, 'former', { mode: 0o644 })
  await assert.rejects(writeBackup(dir, { ...options, file: existing }), /existing exists/)
  assert.equal(await readFile(existing, 'utf8'), 'former')
  await rm(rootKeyFile(dir))
  assert.equal((await writeBackup(dir, { ...options, file: existing, force: true })).hasRootKey, false)
  assert.equal((await stat(existing)).mode & 0o777, 0o600)
  assert.deepEqual(
    (await readdir(folder)).filter((name) => name.startsWith('.')),
    []
  )
})

test('a file has the expired record of a host', async (t) => {
  const { host } = await loadIdentity(dir)
  await (await startHost(dir)).close()
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 2 * maxLifetimeMs.host })
  await writeBackup(dir, { ...options, force: true })
  assert.ok(decode(await readFile(file)).entries.some(({ key }) => key === `host ${host.publicKey} `))
})
