/** A host whose folder has a default ACL, as below the shared folder of a project. */
import assert from 'node:assert/strict'
import { mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ImageStore } from '#images/store.ts'
import { Lab } from '#test-mesh/lab.ts'
import { check, libc } from '#syscalls/libc.ts'
import { apply, inside, nearMs } from '../../support/world.ts'

/** Does the same as `setfacl --default --set u::rwx,g::rwx,o::- FOLDER`. */
function shareWithGroup(folder: string): void {
  // The version, and then the tag, permissions and id of each entry (linux/posix_acl_xattr.h).
  const acl = Buffer.from(
    ['02000000', '01000700ffffffff', '04000700ffffffff', '20000000ffffffff'].join(''),
    'hex'
  )
  const setxattr = libc.func(
    'int setxattr(const char *path, const char *name, void *value, size_t size, int flags)'
  )
  check(setxattr(folder, 'system.posix_acl_default', acl, acl.length, 0) as number, 'setxattr')
}

test('machines start below a default ACL, and their files and new images get the usual modes', async () => {
  await using lab = await Lab.create([{ name: 'h1', delayMs: nearMs }])
  const host = lab.host('h1')
  mkdirSync(host.folder, { recursive: true, mode: 0o700 })
  shareWithGroup(host.folder)
  await lab.foundMesh()
  await apply(
    host,
    `name: net
lans: { lan1: { subnet: 10.9.0.0/24 } }
hosts: { a: { lan: lan1, driver: netns, keep: true }, b: { lan: lan1, driver: uml } }`
  )
  await inside(host, 'net/a', 'ping', '-c', '1', '-W', '10', 'b')
  assert.equal(await inside(host, 'net/a', 'sh', '-c', 'umask 022; touch /new; stat -c %a /new'), '644')
  const root = join(await new ImageStore(join(host.folder, 'images')).staging(), 'root')
  mkdirSync(root)
  assert.equal(statSync(root).mode & 0o777, 0o777 & ~process.umask())
})
