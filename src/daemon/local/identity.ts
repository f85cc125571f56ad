/**
 * Reads and writes the identity of this host: its keys and membership, in `identity/` of its folder. Keys are files
 * outside the store, so that the identity survives a damaged store. The folder is written atomically.
 */
import { existsSync } from 'node:fs'
import { chmod, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import * as z from 'zod'
import { type Chain, isInvalidChain, verifyChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { networkKeyBytes } from '#core/admission/token.ts'
import { quote } from '#core/base/shell.ts'
import { hex, unhex } from '#core/base/derive.ts'
import { reasonOf, noHostRemedy, ViolinError, nullOn } from '#core/base/errors.ts'
import { hex256, type HostId, type PublicKey, type Signer } from '#core/base/ids.ts'
import { makeFolder, placeFolder, removeFile, renameDurably, replaceFile } from '#process/durable.ts'
import { parseJson } from '#core/base/json.ts'
import { bodyLimits } from '#core/records/format/bodies.ts'
import { unpackedFolderName } from '#images/layers/unpacked.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { dialHintsName } from './dial-hints-file.ts'
import { folderVersion, readFolderVersion, stopFile, versionName } from './folder-version.ts'
import { pendingJoinsName } from './pending-joins-file.ts'
import { allowMarkName, settingsCopyName } from './settings.ts'
import { crypto, signerOf } from './crypto.ts'
import type { UdpPorts } from '#syscalls/sockets/udp.ts'
import { udpPortsOf } from './ports.ts'
import { reserveFolderName } from './disk-reserve.ts'

export const eventsFolderName = 'events'
/** Unknown fields come from newer releases and are ignored. */
const hostFile = z.object({
  name: z.string(),
  /** The mesh: its root's public key. */
  mesh: z.string().regex(hex256),
  listen: z.array(z.string()),
  /** UDP ports of trunks. */
  ports: z.object({ first: z.int().min(1).max(65_535), last: z.int().min(1).max(65_535) })
})

export interface Identity {
  readonly name: string
  readonly mesh: PublicKey
  readonly listen: readonly string[]
  /** Addresses at which others reach this host through a NAT. */
  readonly announce: readonly string[]
  readonly ports: UdpPorts
  readonly id: HostId
  readonly hostSeed: Uint8Array
  readonly host: Signer
  /** The host's own owner key. */
  readonly owner: Signer
  /** The owner keys of other hosts at the time of loading. `Host.ownerKeys` has the current ones. */
  readonly furtherOwners: readonly Signer[]
  /** The encoded chain from the root to this host. */
  readonly membership: Uint8Array
  /** The verified membership, which may have expired. */
  readonly chain: Chain
  /** The key of a closed network; null: it is open. */
  readonly networkKey: Uint8Array | null
  /** Addresses of known members, each with `/p2p/ID`. */
  readonly addresses: readonly string[]
}

export interface NewIdentity {
  readonly name: string
  readonly mesh: PublicKey
  readonly listen: readonly string[]
  readonly announce?: readonly string[]
  readonly ports: { readonly first: number; readonly last: number }
  readonly rootSeed?: Uint8Array
  readonly hostSeed: Uint8Array
  readonly ownerSeed: Uint8Array
  readonly membership: Uint8Array
  /** The key of a closed network. */
  readonly networkKey?: Uint8Array | null
  /** The invite's text, if its other slots may be needed after the join. */
  readonly invite?: string
  readonly addresses?: readonly string[]
}

export function noHostError(dir: string): ViolinError {
  return new ViolinError('not-initialised', `${dir} contains no host`, noHostRemedy)
}

/** All hosts of a closed network have the same key. */
export const networkKeyName = 'network.key'
/** The invite by which this host joined, stored while another of its slots may be needed. */
export const inviteName = 'invite'
/**
 * Addresses of members, one per line, at which this host finds its mesh after a restart. They are also in this folder
 * because backups contain it, and a restored host without addresses could not request a renewal.
 */
const addressesName = 'addresses'
/** Addresses at which others reach this host, one per line. */
const announceName = 'announce'
/** Maximum number of addresses that are read: some eight members with a few addresses each. */
const maxAddresses = 64

/** Returns whether a file of the identity has a further owner key. */
export function isFurtherOwnerName(name: string): boolean {
  return /^owner-[\w-]+\.key$/.test(name) && name !== stopFile.name
}

/** The folders that outlive a host that leaves its mesh. */
const lastingFolders = ['trash', 'classes']

/** The folder in which a replacement of the host prepares the new identity. */
export const nextIdentityName = 'identity.next'

const newHostCommands = '`violin init` or `violin join TOKEN`'

export const folderOf = (dir: string): string => join(dir, 'identity')

/**
 * Returns the path of the root key, which exists on the founding host until the operator moves the key to a safe place.
 */
export function rootKeyFile(dir: string): string {
  return join(folderOf(dir), 'root.key')
}

/** Returns the seed of the root key; null: this host does not have it. */
export async function loadRootSeed(dir: string): Promise<Uint8Array | null> {
  return readSeed(rootKeyFile(dir))
}

/** Replaces the stored membership. */
export async function saveMembership(dir: string, membership: Uint8Array): Promise<void> {
  await replace(join(folderOf(dir), 'membership'), membership)
}

/** Stores the root key of the mesh. */
export async function saveRootKey(dir: string, seed: Uint8Array): Promise<void> {
  await replace(rootKeyFile(dir), `${hex(seed)}\n`)
}

/** Stores a further owner key. */
export async function saveOwnerKey(dir: string, seed: Uint8Array): Promise<void> {
  await replace(join(folderOf(dir), `owner-${signerOf(seed).publicKey.slice(0, 16)}.key`), `${hex(seed)}\n`)
}

async function furtherOwnerNames(folder: string): Promise<string[]> {
  return (await readdir(folder)).filter(isFurtherOwnerName).toSorted()
}

/** Returns the signers of further owner keys, without duplicates and without the host's own key. */
function furtherSigners(seeds: readonly Uint8Array[], own: Signer): Signer[] {
  const signers = new Map(seeds.map((seed) => signerOf(seed)).map((signer) => [signer.publicKey, signer]))
  signers.delete(own.publicKey)
  return [...signers.values()].slice(0, bodyLimits.furtherOwners)
}

/** Replaces the stored name, and keeps all other fields. */
export function saveName(dir: string, name: string): Promise<void> {
  return changeHostFile(dir, { name })
}

export function saveListen(dir: string, listen: readonly string[]): Promise<void> {
  return changeHostFile(dir, { listen })
}

async function changeHostFile(dir: string, fields: object): Promise<void> {
  const path = join(folderOf(dir), 'host.json')
  await replace(path, hostFileText({ ...(JSON.parse(await readFile(path, 'utf8')) as object), ...fields }))
}

/** Replaces the stored addresses of members. */
export async function saveAddresses(dir: string, addresses: readonly string[]): Promise<void> {
  await replace(join(folderOf(dir), addressesName), addressText(addresses))
}

function replace(path: string, content: Uint8Array | string): Promise<void> {
  return replaceFile(path, content, 0o600)
}

function addressText(addresses: readonly string[]): string {
  return addresses.map((address) => `${address}\n`).join('')
}

/** Reads stored addresses. Skips invalid ones, because a host also works without any. */
async function loadAddresses(folder: string, name: string): Promise<readonly string[]> {
  const text = await readFile(join(folder, name), 'utf8').catch(() => '')
  return text.split('\n', maxAddresses).filter((line) => line.length <= 256 && /^\/[\x21-\x7e]+$/.test(line))
}

function hostFileText(file: object): string {
  return `${JSON.stringify(file, null, 2)}\n`
}

/** Returns the invite by which this host joined, while another of its slots may be needed; null: none is stored. */
export async function loadInvite(dir: string): Promise<string | null> {
  return readFile(join(folderOf(dir), inviteName), 'utf8').catch(() => null)
}

/** Deletes the stored invite. */
export async function dropInvite(dir: string): Promise<void> {
  await removeFile(join(folderOf(dir), inviteName))
}

const joinKeyFile = (dir: string): string => join(dir, 'join.key')

/**
 * Returns the host key that was created for a future join, so that an invite can be limited to this key; null: there is
 * none. Throws `store-damaged` if the file cannot be read: a new key would not match the invite.
 */
export async function loadJoinKey(dir: string): Promise<Uint8Array | null> {
  const path = joinKeyFile(dir)
  const seed = await readSeed(path)
  if (seed !== null || !existsSync(path)) return seed
  throw new ViolinError(
    'store-damaged',
    `${path} is damaged`,
    'remove it, and ask for an invite for the id that `violin join --id` prints'
  )
}

/** Stores a host key for a future join. Throws `refused` if the folder cannot be written. */
export async function saveJoinKey(dir: string, seed: Uint8Array): Promise<void> {
  try {
    await makeFolder(dir, 0o755)
    await replace(joinKeyFile(dir), `${hex(seed)}\n`)
  } catch (error: unknown) {
    throw unwritable(dir, error)
  }
}

/** Deletes the key for a future join: after the join, the identity contains it. */
export async function dropJoinKey(dir: string): Promise<void> {
  await removeFile(joinKeyFile(dir))
}

function unwritable(dir: string, error: unknown): ViolinError {
  return new ViolinError(
    'refused',
    `cannot write ${dir}: ${reasonOf(error)}`,
    'choose a writable folder with --dir'
  )
}

/**
 * Throws `already-initialised` if the folder has an identity, and `store-damaged` if it has a damaged one whose keys
 * may still be needed.
 */
export async function assertNotInitialised(dir: string): Promise<void> {
  const folder = folderOf(dir)
  if (!existsSync(folder) || (await hasLostAllKeys(folder))) return
  await loadIdentity(dir)
  throw new ViolinError(
    'already-initialised',
    `${dir} already contains a host`,
    'use another folder (--dir), or `violin leave` first'
  )
}

/** Returns whether no key file has content, as a power cut can leave them. */
async function hasLostAllKeys(folder: string): Promise<boolean> {
  try {
    const names = (await readdir(folder)).filter((name) => name.endsWith('.key') && name !== stopFile.name)
    const keys = await Promise.all(names.map((name) => readFile(join(folder, name))))
    // Some file systems keep the length of a lost file, and return zeroes.
    return keys.every((bytes) => bytes.every((byte) => byte === 0))
  } catch {
    return false
  }
}

/** Returns the error for a file of the identity that is missing or invalid. */
function damagedIdentity(dir: string, name: string): ViolinError {
  const folder = folderOf(dir)
  return new ViolinError(
    'store-damaged',
    `${join(folder, name)} is missing or damaged`,
    `restore it from a backup, or start as a new host: mv ${quote(folder)} ${quote(asideOf(dir))}, then ${newHostCommands}`
  )
}

/** Returns an unused path for a damaged identity. */
function asideOf(dir: string): string {
  for (let number = 1; ; number++) {
    const path = `${folderOf(dir)}.damaged-${number}`
    if (!existsSync(path)) return path
  }
}

/** Writes a new identity completely or not at all, even if the power fails. */
export function saveIdentity(dir: string, identity: NewIdentity): Promise<void> {
  return placeIdentity(dir, async (staging) => {
    const secret = async (name: string, seed: Uint8Array): Promise<void> => {
      await writeFile(join(staging, name), `${hex(seed)}\n`, { mode: 0o600 })
    }
    if (identity.rootSeed !== undefined) await secret('root.key', identity.rootSeed)
    await secret('host.key', identity.hostSeed)
    await secret('owner.key', identity.ownerSeed)
    const { networkKey = null } = identity
    if (networkKey !== null) await secret(networkKeyName, networkKey)
    await writeFile(join(staging, 'membership'), identity.membership, { mode: 0o600 })
    if (identity.invite !== undefined)
      await writeFile(join(staging, inviteName), `${identity.invite}\n`, { mode: 0o600 })
    const { name, mesh, listen, announce = [], ports, addresses = [] } = identity
    await writeFile(join(staging, addressesName), addressText(addresses), { mode: 0o600 })
    await writeFile(join(staging, announceName), addressText(announce), { mode: 0o600 })
    await writeFile(join(staging, 'host.json'), hostFileText({ name, mesh, listen, ports }))
    await writeFile(join(staging, versionName), `${folderVersion}\n`, { mode: 0o600 })
    await writeFile(join(staging, stopFile.name), stopFile.text, { mode: 0o600 })
  })
}

/** As {@link saveIdentity}, with the files of a backup by their names. */
export function saveIdentityFiles(dir: string, files: ReadonlyMap<string, Uint8Array>): Promise<void> {
  return placeIdentity(dir, async (staging) => {
    for (const [name, bytes] of files) await writeFile(join(staging, name), bytes, { mode: 0o600 })
  })
}

async function placeIdentity(dir: string, write: (staging: string) => Promise<void>): Promise<void> {
  await assertNotInitialised(dir)
  let staging: string
  try {
    await makeFolder(dir, 0o755)
    staging = await mkdtemp(join(dir, 'identity.new-'))
  } catch (error: unknown) {
    throw unwritable(dir, error)
  }
  try {
    await write(staging)
    // The data of a former host can have any version, so the first daemon runs all migrations.
    if (lastingFolders.some((name) => existsSync(join(dir, name))))
      await rm(join(staging, versionName), { force: true })
    if (await hasLostAllKeys(folderOf(dir))) await rename(folderOf(dir), asideOf(dir))
    // Fails if another command has created an identity meanwhile.
    await placeFolder(staging, folderOf(dir))
  } catch (error: unknown) {
    await rm(staging, { recursive: true, force: true })
    await assertNotInitialised(dir)
    throw error
  }
}

/** Reads the identity. Throws `not-initialised`, `refused` for a later release, or `store-damaged` if a file is invalid. */
export async function loadIdentity(dir: string): Promise<Identity> {
  await readFolderVersion(dir)
  const folder = folderOf(dir)
  if ((await hasLostAllKeys(folder)) && (await readdir(folder)).length > 0)
    throw new ViolinError(
      'store-damaged',
      `the keys in ${folder} are lost, probably by a power cut`,
      `restore the folder from a backup, or start as a new host: ${newHostCommands}`
    )
  const text = await readFile(join(folder, 'host.json'), 'utf8').catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === 'EACCES')
      throw new ViolinError(
        'needs-root',
        `${folder} belongs to another user`,
        'run as that user, or use --dir'
      )
    if (existsSync(folder)) throw damagedIdentity(dir, 'host.json')
    throw noHostError(dir)
  })
  const parsed = hostFile.safeParse(parseJson(text))
  if (!parsed.success) throw damagedIdentity(dir, 'host.json')
  const { name, mesh, listen, ports } = parsed.data
  const loadSeed = async (file: string): Promise<Uint8Array> => {
    const seed = await readSeed(join(folder, file))
    if (seed === null) throw damagedIdentity(dir, file)
    return seed
  }
  const hostSeed = await loadSeed('host.key')
  const host = signerOf(hostSeed)
  const owner = signerOf(await loadSeed('owner.key'))
  const membership = await readFile(join(folder, 'membership')).catch(() => new Uint8Array())
  const chain = verifyChain(membership, mesh as PublicKey, crypto)
  if (isInvalidChain(chain) || chain.subject !== host.publicKey) throw damagedIdentity(dir, 'membership')
  // `violin status` also reads a folder that is read-only.
  await chmod(folder, 0o700).catch(nullOn('EROFS'))
  return {
    name,
    mesh: mesh as PublicKey,
    listen,
    announce: await loadAddresses(folder, announceName),
    ports: udpPortsOf(dir, { listen, ports }),
    id: hostIdOf(host.publicKey),
    hostSeed,
    host,
    owner,
    furtherOwners: furtherSigners(await Promise.all((await furtherOwnerNames(folder)).map(loadSeed)), owner),
    membership,
    chain,
    networkKey: existsSync(join(folder, networkKeyName)) ? await loadSeed(networkKeyName) : null,
    addresses: (await loadAddresses(folder, addressesName)).filter((address) => /\/p2p\/[^/]+$/.test(address))
  }
}

/**
 * Deletes the host and all its data except the owner keys, which VIOLINs elsewhere may need. Returns the path of its own
 * key.
 */
export async function deleteIdentity(dir: string): Promise<string> {
  const savedKey = join(dir, `owner-${Date.now()}.key`)
  await replace(savedKey, await readFile(join(folderOf(dir), 'owner.key')))
  for (const name of await furtherOwnerNames(folderOf(dir)))
    await replace(join(dir, name), await readFile(join(folderOf(dir), name)))
  // One rename ends the host, so that an interruption leaves no damaged identity.
  const left = await mkdtemp(join(dir, 'identity.left-'))
  await renameDurably(folderOf(dir), left)
  for (const name of [
    basename(left),
    nextIdentityName,
    'store',
    'slices',
    'doors',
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
    'programs',
    'images',
    unpackedFolderName,
    reserveFolderName,
    eventsFolderName,
    dialHintsName,
    pendingJoinsName,
    settingsCopyName,
    allowMarkName
  ])
    await discardGuestFiles(join(dir, name))
  return savedKey
}

/** Reads a network key from a file with 64 hex digits. Throws ViolinError `usage`. */
export async function readNetworkKey(path: string): Promise<Uint8Array> {
  const key = unhex((await readFile(path, 'utf8').catch(() => '')).trim())
  if (key?.length === networkKeyBytes) return key
  throw new ViolinError(
    'usage',
    `${path} is missing or contains no network key`,
    'choose a file with 64 hex digits, such as identity/network.key of a host of the mesh'
  )
}

/** Returns null if the file is missing or contains no key. */
async function readSeed(path: string): Promise<Uint8Array | null> {
  const seed = unhex((await readFile(path, 'utf8').catch(() => '')).trim())
  return seed?.length === 32 ? seed : null
}
