/**
 * Restores a host into a folder without one. One rename creates `identity/`, with the settings and the entries of the
 * store in one of its files. The daemon moves them to their places when it starts.
 */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { maxRecoveryBytes } from '#api/methods.ts'
import type { Recovery, RecoverySummary } from '#api/recovery.ts'
import { recovery } from '#api/requests.ts'
import type { Tasks } from '#api/tasks.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { encodeRenewRequest } from '#core/records/renewal.ts'
import { isLoopback, peerOfAddress } from '#mesh/addresses.ts'
import { removeFile } from '#process/durable.ts'
import type { Store } from '#store/contract.ts'
import { restoreClasses } from '../classes/saved.ts'
import { assertNotInitialised, type Identity, saveIdentityFiles } from '../local/identity.ts'
import { type LastBackup, lastBackupName } from '../local/last-backup.ts'
import { settingsFile } from '../local/settings-file.ts'
import { Settings } from '../local/settings.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import { listenOf, parseEndpoints } from '../membership/founding.ts'
import { requestAsNonMember } from '../membership/join-client.ts'
import { renewedChain } from '../membership/renewal-client.ts'
import { addressesWithPeerId, withPeerId } from '../peers/known-peers.ts'
import { restoreFileSets } from './file-sets.ts'
import { decodeEnvelope, decodeRecovery } from './file.ts'
import { readSavedHost, revokedHost, type SavedHost } from './saved-host.ts'
import {
  fromBase64,
  marksIn,
  meshRecordsOf,
  recordSetOf,
  saveUnconfirmed,
  writeEntries
} from './stored-state.ts'

export const restoredName = 'restored.json'
/** Maximum number of members that are asked whether the host was revoked. Each silent address costs two seconds. */
const maxAsked = 4

/** Returns the content of a recovery file; null: it needs a passphrase. Throws ViolinError. */
export async function readRecoveryFile({
  file,
  passphrase
}: Tasks['read-backup'][0]): Promise<Recovery | null> {
  const envelope = decodeEnvelope(await readLimited(file), file)
  if (envelope.isEncrypted && passphrase === null) return null
  return decodeRecovery(envelope, passphrase ?? '', file)
}

async function readLimited(file: string): Promise<Uint8Array> {
  try {
    const info = await stat(file)
    if (!info.isFile()) throw new Error('not a regular file')
    if (info.size > 2 * maxRecoveryBytes) throw new Error('too large for a recovery file')
    return await readFile(file)
  } catch (error: unknown) {
    const remedy = 'choose a file that `violin backup` wrote'
    throw new ViolinError('usage', `${file} cannot be read: ${reasonOf(error)}`, remedy)
  }
}

/** Creates the host of a recovery file completely or not at all. Throws ViolinError. */
export async function restoreHost(dir: string, options: Tasks['restore'][0]): Promise<RecoverySummary> {
  const { file, content } = options
  await assertNotInitialised(dir)
  const saved = readSavedHost(content, file)
  const { summary, chain } = saved
  const files = new Map(Object.entries(content.identity).map(([name, text]) => [name, fromBase64(text)]))
  if (options.listen !== undefined) {
    const hostFile = parseJsonBytes(files.get('host.json') as Uint8Array) as object
    files.set('host.json', encodeJson({ ...hostFile, listen: listenOf(options.listen) }))
  }
  if (options.announce !== undefined)
    files.set('announce', Buffer.from(parseEndpoints(options.announce).join('\n')))
  // Invalid settings, in the file or in the folder, would stop the daemon.
  if (!settingsFile.safeParse(content.settings).success)
    throw new ViolinError(
      'refused',
      `${file} has settings that this release does not know`,
      'upgrade violin on this host'
    )
  await Settings.load(dir, 0, { isReadOnly: true })
  const set = recordSetOf(chain.root, meshRecordsOf(content))
  const listed = set
    .entries('mesh')
    .flatMap((record) =>
      record.kind === 'host' && record.body.host !== summary.id && !record.body.left
        ? record.body.addresses.map((address) => withPeerId(record.body.host, address))
        : []
    )
  const stored = Buffer.from(files.get('addresses') ?? [])
    .toString()
    .split('\n')
  if (set.isRevoked(chain) || (await isRevokedInMesh(saved, addressesWithPeerId([...stored, ...listed]))))
    throw revokedHost(saved, file)
  const { writtenAt, hasRootKey, ownerKeys } = summary
  const note: LastBackup = { writtenAt, hasRootKey, ownerKeys, violins: content.violins.map(({ id }) => id) }
  files.set(lastBackupName, encodeJson(note))
  files.set(restoredName, encodeJson({ ...content, identity: {} }))
  await saveIdentityFiles(dir, files)
  return summary
}

/** Requests a renewal, which every member refuses to a revoked host. False if no member answers. */
async function isRevokedInMesh(
  { chain, hostSeed, networkKey }: SavedHost,
  addresses: readonly string[]
): Promise<boolean> {
  const routable = addresses.toSorted((a, b) => Number(isLoopback(a)) - Number(isLoopback(b)))
  const peers = [...Map.groupBy(routable, peerOfAddress).values()]
  const candidates = peers.slice(0, maxAsked).flatMap((ofPeer) => [...new Set(ofPeer)].slice(0, 2))
  if (candidates.length === 0) return false
  return requestAsNonMember({ meshId: chain.root, hostSeed, networkKey }, candidates, async (request) =>
    renewedChain(chain, await request(encodeRenewRequest(chain)))
  ).then(
    () => false,
    (error: unknown) => errorData(error).code === 'revoked'
  )
}

/** Moves the settings and entries that `violin restore` left in `identity/` to their places. Can be repeated. */
export async function finishRestore(dir: string, { id }: Identity, store: Store): Promise<void> {
  const path = join(dir, 'identity', restoredName)
  const bytes = await readFile(path).catch(() => null)
  if (bytes === null) return
  const content = recovery.safeParse(parseJsonBytes(bytes)).data
  if (content === undefined)
    throw new ViolinError('store-damaged', `${path} is damaged`, 'run `violin restore` in an empty folder')
  await (await Settings.load(dir, 0)).addRestored(content.settings)
  await writeEntries(store, content)
  await restoreFileSets(dir, content)
  await restoreClasses(dir, content)
  await marksIn(store).set('restored', new Uint8Array(), { sync: false })
  await saveUnconfirmed(store, content.violins, id)
  await removeFile(path)
}
