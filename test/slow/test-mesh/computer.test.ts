/** The hosts of a lab leave the files of the computer as they are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { succeeded } from '../../support/world.ts'

/** Runs in a mount namespace with a copy of /etc. The daemon writes the names before `network create` returns. */
const script = `mount -t tmpfs -o mode=755 copies /run
cp -a /etc /run/before
cp -a /run/before /run/etc
mount --bind /run/etc /etc
"$@" network create home --name h1 >&2
"$@" settings get hostsFile
diff -r --no-dereference /run/before /etc`

test('a private network in a lab changes nothing in /etc', async () => {
  await using lab = await Lab.create([{ name: 'h1', delayMs: 0 }])
  const host = lab.host('h1')
  const inCopy = ['unshare', '--mount', '--propagation', 'private', 'sh', '-ec', script, 'sh']
  assert.equal(succeeded(await host.run([...inCopy, ...host.violinArgv()])).stdout, 'null\n')
})
