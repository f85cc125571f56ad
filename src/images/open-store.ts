import { existsSync } from 'node:fs'
import { chmod } from 'node:fs/promises'
import { join } from 'node:path'
import { makeFolder } from '#process/durable.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { ImageStore } from './store.ts'
import { buildTiny } from './tiny.ts'

/** Opens the image store of a host and builds the image `tiny`, unless an earlier start did. */
export async function openImageStore(folder: string): Promise<ImageStore> {
  await makeFolder(folder, 0o755)
  removeDefaultAcl(folder)
  // Under root, slices have users of their own. They must read the images, whatever the umask.
  if (process.getuid?.() === 0) await chmod(folder, 0o755)
  // A host without a guest system offers no driver, but is a member, and can start VIOLINs on others.
  if (existsSync(busyboxPath)) await buildTiny(join(folder, 'tiny'))
  return new ImageStore(folder)
}
