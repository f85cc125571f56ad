/**
 * Replaces the identity of a clone, or of the only host of a mesh. Nothing is signed or sent with the former keys, so the
 * original of a clone is not affected.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Joined, JoinOptions, Rejoined } from '#api/tasks.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { removeUnusedGroups } from '#process/confinement/host-groups.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { renameDurably } from '#process/durable.ts'
import { waitForExit } from '#process/process-id.ts'
import { openOrRepair } from '#store/level.ts'
import {
  eventsFolderName,
  folderOf,
  type Identity,
  loadIdentity,
  nextIdentityName
} from '../local/identity.ts'
import { dialHintsName } from '../local/dial-hints-file.ts'
import { readFolderVersion, saveFolderVersion } from '../local/folder-version.ts'
import { loadPendingJoins, savePendingJoins } from '../local/pending-joins-file.ts'
import { readJail } from '../slices/start.ts'
import { joinMesh, nameOf, type SubnetCheck } from '../membership/founding.ts'

/** The state of the former host. The next daemon ends the leases in `doors`, and removes the names from the hosts file. */
const formerState = [
  'store',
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
  dialHintsName
]

/** The name is fixed, so that a repeated command finds the new identity, and needs no second use of the invite. */
const stagingOf = (dir: string): string => join(dir, nextIdentityName)

interface Replacement {
  readonly checkSubnets?: SubnetCheck
  /** Moves files of the former host to the trash, and returns the events. */
  readonly trashFiles: () => Promise<string[]>
  /** Prepares the folder for the new host. It runs again after an interruption. */
  readonly prepare?: (next: Identity) => Promise<void>
  /** Whether the folder of the volumes stays. */
  readonly keepsVolumes?: boolean
}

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
  { checkSubnets, trashFiles, prepare, keepsVolumes = false }: Replacement
): Promise<Rejoined> {
  const former = await loadIdentity(dir)
  const staging = stagingOf(dir)
  // Fails while a daemon or another replacement has the store's lock.
  const { store } = await openOrRepair(join(dir, 'store'))
  const joined = await stageIdentity(staging, token, options, checkSubnets).finally(() => store.close())
  await endSlices(join(dir, 'slices'))
  const trashed = await trashFiles()
  await prepare?.(await loadIdentity(staging))
  // First, so that an interruption never leaves the new keys with the records of the former host.
  for (const folder of keepsVolumes ? formerState : [...formerState, 'kept'])
    await discardGuestFiles(join(dir, folder))
  await savePendingJoins(dir, await loadPendingJoins(staging))
  // The trash and the classes stay, and may still need a migration.
  await saveFolderVersion(staging, await readFolderVersion(dir))
  // Kept, because they can be the only copy of a root key or an owner key.
  const formerKeys = await mkdtemp(join(dir, 'identity.former-'))
  await renameDurably(join(dir, 'identity'), formerKeys)
  await finishReplacement(dir)
  // The groups are named after the former id, so no later daemon would find them.
  await removeUnusedGroups(former.id)
  return { ...joined, formerKeys, trashed }
}

/** Gives a folder without an identity the one that a replacement has prepared. */
export async function finishReplacement(dir: string): Promise<void> {
  const staging = stagingOf(dir)
  if (existsSync(folderOf(dir)) || !existsSync(folderOf(staging))) return
  await renameDurably(folderOf(staging), folderOf(dir))
  await rm(staging, { recursive: true, force: true })
}

/** Joins in the staging folder, unless an interrupted command has joined this mesh there. Throws ViolinError. */
async function stageIdentity(
  staging: string,
  token: string,
  options: JoinOptions,
  checkSubnets: SubnetCheck | undefined
): Promise<Joined> {
  try {
    const { repeated: _, otherInvite: __, ...joined } = await joinMesh(staging, token, options, checkSubnets)
    return joined
  } catch (error: unknown) {
    if (errorData(error).code !== 'already-initialised') throw error
    // The interrupted command had the invite of another mesh.
    await rm(staging, { recursive: true, force: true })
    return joinMesh(staging, token, options, checkSubnets)
  }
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
