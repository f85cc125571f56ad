import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runViolin } from '../violin.ts'

test('bugreport contains settings and logs, but no key of the host', async (context) => {
  const folder = await mkdtemp(join(tmpdir(), 'violin-report-'))
  context.after(() => rm(folder, { recursive: true, force: true }))
  const dir = join(folder, 'host')
  assert.equal((await runViolin(['--dir', dir, 'init', '--name', 'a'])).status, 0)
  const key = (await readFile(join(dir, 'identity/root.key'), 'utf8')).trim()
  await mkdir(join(dir, 'slices/ab'), { recursive: true })
  await writeFile(join(dir, 'slices/ab/slice.log'), `before ${key} after\n`)
  await writeFile(join(dir, 'settings.json'), '{ "vms": 3 }\n')
  await writeFile(join(dir, 'daemon.log'), `started with ${key}\n`)
  const file = join(folder, 'report.tar.gz')
  const { status, stdout } = await runViolin(['--dir', dir, 'bugreport', file])
  assert.equal(status, 0)
  assert.match(stdout, /^left out: keys and invites, /m)
  assert.equal((await stat(file)).mode & 0o777, 0o600)
  const read = (name: string): string => execFileSync('tar', ['-xzOf', file, `./${name}`]).toString()
  assert.equal(read('slices/ab.log'), 'before [secret] after\n')
  assert.equal(read('daemon.log'), 'started with [secret]\n')
  assert.equal(read('settings.json'), '{ "vms": 3 }\n')
  assert.match(read('hosts.json'), /^not available: no daemon is running/)
  assert.ok(!execFileSync('tar', ['-xzOf', file]).toString().includes(key))
})
