/** Writes the recovery file. Runs in the user's process, so the daemon never hands out its keys. */
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { lstat, readdir, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { BackupResult, Recovery, StoredState } from '#api/recovery.ts'
import { identityFileName } from '#api/requests.ts'
import type { Tasks } from '#api/tasks.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import type { WallTime } from '#core/base/ids.ts'
import { viewRecords } from '#core/records/view.ts'
import { renameDurably } from '#process/durable.ts'
import { openStore } from '#store/level.ts'
import { saveClasses } from '../classes/saved.ts'
import { type Identity, loadIdentity } from '../local/identity.ts'
import { type LastBackup, lastBackupName, saveLastBackup } from '../local/last-backup.ts'
import { Settings } from '../local/settings.ts'
import { issueOwnerKeys } from '../peers/owner-keys.ts'
import { readFileSets } from './file-sets.ts'
import { encodeRecoveryFile } from './file.ts'
import { finishRestore, restoredName } from './restore.ts'
import { readSavedHost } from './saved-host.ts'
import { fromBase64, readStoredState, recordSetOf, toBase64 } from './stored-state.ts'

/** Writes the recovery file of the host in a folder. Throws ViolinError. */
export async function writeBackup(dir: string, options: Tasks['backup'][0]): Promise<BackupResult> {
  const { file, passphrase, force } = options
  const identity = await loadIdentity(dir)
  const target = await checkTarget(file, force)
  const state = options.state ?? (await readStore(dir, identity))
  const set = recordSetOf(
    identity.mesh,
    state.violins.flatMap(({ records }) => records.map(fromBase64))
  )
  const specs = [...viewRecords(set, Date.now() as WallTime).violins.values()].flatMap(
    ({ spec }) => spec ?? []
  )
  const { fileSets, withoutFiles } = await readFileSets(dir, specs)
  const content: Recovery = {
    writtenAt: new Date().toISOString(),
    identity: await readIdentityFiles(join(dir, 'identity')),
    settings: { ...(await Settings.load(dir, 0, { isReadOnly: true })).file },
    ...state,
    ...(await saveClasses(dir)),
    ...(fileSets.length === 0 ? {} : { fileSets })
  }
  const { summary } = readSavedHost(content, dir)
  await writeSecretFile(target, encodeRecoveryFile(content, passphrase))
  const { writtenAt, hasRootKey, ownerKeys } = summary
  const note: LastBackup = { writtenAt, hasRootKey, ownerKeys, violins: state.violins.map(({ id }) => id) }
  // The host's own disk may be full, and the file matters more than the note.
  await saveLastBackup(dir, note).catch(() => undefined)
  const names = specs.map(({ name }) => name).toSorted()
  const lacking = withoutFiles.length === 0 ? {} : { withoutFiles }
  return { ...summary, file, isEncrypted: passphrase !== null, violins: names, ...lacking }
}

/** Returns the path to replace, behind symbolic links. */
async function checkTarget(file: string, force: boolean): Promise<string> {
  if ((await lstat(file).catch(() => null)) === null) return file
  if ((await stat(file).catch(() => null))?.isFile() !== true)
    throw new ViolinError('refused', `${file} exists and is not a regular file`, 'name a new file')
  if (force) return realpath(file)
  throw new ViolinError('refused', `${file} exists`, 'name a new file, or replace this one with --force')
}

/** Reads the store of a host whose daemon does not run. */
export async function readStore(dir: string, identity: Identity): Promise<StoredState> {
  const folder = join(dir, 'store')
  if (!existsSync(folder) && !existsSync(join(dir, 'identity', restoredName)))
    return { entries: [], violins: [] }
  await using cleanup = new AsyncDisposableStack()
  const store = cleanup.adopt(await openStore(folder), (one) => one.close())
  await finishRestore(dir, identity, store)
  const set = recordSetOf(
    identity.mesh,
    store.entries('records').map(({ value }) => value)
  )
  return readStoredState(store, set, issueOwnerKeys(identity, identity.furtherOwners, identity.chain))
}

async function readIdentityFiles(folder: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {}
  for (const name of await readdir(folder)) {
    if (!identityFileName.test(name) || name === lastBackupName || name === restoredName) continue
    const path = join(folder, name)
    // The root key may be a link to a medium that is not plugged in.
    if ((await stat(path).catch(() => null))?.isFile() === true) files[name] = toBase64(await readFile(path))
  }
  return files
}

/** Unlike `replaceFile`, never keeps the mode of a former file, and never writes into it. */
async function writeSecretFile(path: string, text: string): Promise<void> {
  const temporary = join(dirname(path), `.violin-${randomBytes(6).toString('hex')}`)
  try {
    await writeFile(temporary, text, { mode: 0o600, flag: 'wx', flush: true })
    await renameDurably(temporary, path)
  } catch (error: unknown) {
    await rm(temporary, { force: true }).catch(() => undefined)
    throw new ViolinError(
      errorData(error).code === 'disk-full' ? 'disk-full' : 'refused',
      `${path} cannot be written: ${reasonOf(error)}`,
      'choose a writable folder with free space'
    )
  }
}
