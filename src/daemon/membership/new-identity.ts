/** Replaces the identity of a clone. Nothing is signed or sent with the copied keys, so the original is not affected. */
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { JoinOptions, Rejoined } from '#api/tasks.ts'
import { ViolinError } from '#core/base/errors.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { renameDurably } from '#process/durable.ts'
import { openOrRepair } from '#store/level.ts'
import { eventsFolderName, loadIdentity } from '../local/identity.ts'
import { pendingJoinsName } from '../local/pending-joins-file.ts'
import { joinMesh, nameOf } from './founding.ts'

/** The state of the former host. The next daemon ends the leases in `doors`, and removes the names from the hosts file. */
const formerState = [
  'store',
  'kept',
  'checkpoints',
  'moved',
  'runs',
  'shared-notes',
  'snapshots',
  eventsFolderName,
  pendingJoinsName
]

/** Joins with new keys, and changes the folder only if that succeeds. No daemon may run. Throws ViolinError. */
export async function replaceIdentity(
  dir: string,
  token: string,
  options: JoinOptions,
  trashFiles: () => Promise<string[]>
): Promise<Rejoined> {
  const former = await loadIdentity(dir)
  const name = nameOf(options.name)
  if (name === former.name)
    throw new ViolinError('name-taken', `the original is named ${name}`, 'choose another name with --name')
  // Fails while a daemon has the store's lock.
  await (await openOrRepair(join(dir, 'store'))).store.close()
  const networkKey = join(dir, 'identity', 'network.key')
  const staging = await mkdtemp(join(dir, 'identity.next-'))
  const joined = await joinMesh(staging, token, {
    ...options,
    name,
    listen: options.listen ?? former.listen,
    networkKey: options.networkKey ?? (existsSync(networkKey) ? networkKey : undefined)
  }).catch(async (error: unknown) => {
    await rm(staging, { recursive: true, force: true })
    throw error
  })
  // A slice ends when its folder is removed.
  await discardGuestFiles(join(dir, 'slices'))
  const trashed = await trashFiles()
  // First, so that an interruption never leaves the new keys with the records of the former host.
  for (const folder of formerState) await discardGuestFiles(join(dir, folder))
  // Kept, because they can be the only copy of a root key or an owner key.
  const formerKeys = await mkdtemp(join(dir, 'identity.former-'))
  await renameDurably(join(dir, 'identity'), formerKeys)
  await renameDurably(join(staging, 'identity'), join(dir, 'identity'))
  await rm(staging, { recursive: true, force: true })
  return { ...joined, formerKeys, trashed }
}
