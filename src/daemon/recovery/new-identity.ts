/**
 * Replaces the identity of a clone, or of the only host of a mesh. Nothing is signed or sent with the former keys, so the
 * original of a clone is not affected.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { JoinOptions, Rejoined } from '#api/tasks.ts'
import { ViolinError } from '#core/base/errors.ts'
import { removeUnusedGroups } from '#process/confinement/host-groups.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { renameDurably } from '#process/durable.ts'
import { waitForExit } from '#process/process-id.ts'
import { openOrRepair } from '#store/level.ts'
import { eventsFolderName, loadIdentity } from '../local/identity.ts'
import { dialHintsName } from '../local/dial-hints-file.ts'
import { readFolderVersion, saveFolderVersion } from '../local/folder-version.ts'
import { pendingJoinsName } from '../local/pending-joins-file.ts'
import { readJail } from '../slices/start.ts'
import { joinMesh, nameOf } from '../membership/founding.ts'

/** The state of the former host. The next daemon ends the leases in `doors`, and removes the names from the hosts file. */
const formerState = [
  'store',
  'kept',
  'kept-copies',
  'checkpoints',
  'moved',
  'renewed',
  'runs',
  'seeds',
  'shared-notes',
  'snapshots',
  'logs',
  eventsFolderName,
  dialHintsName,
  pendingJoinsName
]

/** Time for machines to write their kept files and shut down. */
const sliceEndMs = 30_000

/** Returns the options with which a clone joins its mesh again. Throws ViolinError `name-taken`. */
export async function cloneOptions(dir: string, options: JoinOptions): Promise<JoinOptions> {
  const { name, listen } = await loadIdentity(dir)
  if (nameOf(options.name) === name)
    throw new ViolinError('name-taken', `the original is named ${name}`, 'choose another name with --name')
  const networkKey = join(dir, 'identity', 'network.key')
  return { listen, ...(existsSync(networkKey) && { networkKey }), ...options }
}

/** Joins with new keys, and changes the folder only if that succeeds. No daemon may run. Throws ViolinError. */
export async function replaceIdentity(
  dir: string,
  token: string,
  options: JoinOptions,
  trashFiles: () => Promise<string[]>
): Promise<Rejoined> {
  const former = await loadIdentity(dir)
  // Fails while a daemon has the store's lock.
  await (await openOrRepair(join(dir, 'store'))).store.close()
  const staging = await mkdtemp(join(dir, 'identity.next-'))
  const joined = await joinMesh(staging, token, options).catch(async (error: unknown) => {
    await rm(staging, { recursive: true, force: true })
    throw error
  })
  await endSlices(join(dir, 'slices'))
  const trashed = await trashFiles()
  // First, so that an interruption never leaves the new keys with the records of the former host.
  for (const folder of formerState) await discardGuestFiles(join(dir, folder))
  // The trash and the classes stay, and may still need a migration.
  await saveFolderVersion(staging, await readFolderVersion(dir))
  // Kept, because they can be the only copy of a root key or an owner key.
  const formerKeys = await mkdtemp(join(dir, 'identity.former-'))
  await renameDurably(join(dir, 'identity'), formerKeys)
  await renameDurably(join(staging, 'identity'), join(dir, 'identity'))
  await rm(staging, { recursive: true, force: true })
  // The groups are named after the former id, so no later daemon would find them.
  await removeUnusedGroups(former.id)
  return { ...joined, formerKeys, trashed }
}

async function endSlices(folder: string): Promise<void> {
  const homes = existsSync(folder) ? await readdir(folder) : []
  const jails = await Promise.all(homes.map((home) => readJail(join(folder, home))))
  // A slice ends when its folder is removed.
  await discardGuestFiles(folder)
  await waitForExit(
    jails.filter((jail) => jail !== null),
    sliceEndMs
  )
}
