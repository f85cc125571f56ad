/** Gives up a mesh that has only this host, so that the host can join another. */
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { StoredState } from '#api/recovery.ts'
import type { Rejoined, ReplaceOptions, SoleMesh } from '#api/tasks.ts'
import { parseToken } from '#core/admission/token.ts'
import { usesOfMesh } from '#core/admission/unused-mesh.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { PublicKey, WallTime } from '#core/base/ids.ts'
import { hasRoomForTrash } from '#core/files/trash-eviction.ts'
import type { RecordSet } from '#core/records/set.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import { listClasses } from '#store/classes/class-file.ts'
import { passOnVolumes } from '../files/kept-store.ts'
import { storedViolins } from '../files/last-runs.ts'
import { crypto, publicKeyOfSeed } from '../local/crypto.ts'
import { type Identity, loadIdentity } from '../local/identity.ts'
import { isTaken } from '../local/listen-port.ts'
import { settingsTask } from '../local/settings-task.ts'
import { assertNotExpired, type SubnetCheck } from '../membership/founding.ts'
import { hasInviteExpired } from '../membership/invites.ts'
import { replaceIdentity } from './new-identity.ts'
import { readStore } from './backup.ts'
import { trashCloneFiles } from './clone-files.ts'
import { fromBase64, meshRecordsOf, recordSetOf } from './stored-state.ts'

/** Returns what would end. `state` is the daemon's; null: none runs. Throws ViolinError if the mesh must stay. */
export async function describeSoleMesh(
  dir: string,
  token: string,
  state: StoredState | null
): Promise<SoleMesh> {
  const { view, uses } = await readSoleMesh(dir, token, state)
  return { violins: violinNames(view), hasFiles: hasFiles(dir), uses }
}

/** Joins the mesh of an invite, and only then gives up the former one. No daemon may run. Throws ViolinError. */
export async function replaceSoleMesh(
  dir: string,
  token: string,
  { givesUp, mayLend, ...options }: ReplaceOptions,
  checkSubnets: SubnetCheck
): Promise<Rejoined> {
  const { view, uses } = await readSoleMesh(dir, token, null)
  const keepsVolumes = uses.length === 0
  if (!keepsVolumes && !givesUp)
    throw new ViolinError(
      'already-initialised',
      `the mesh of this host now has ${uses[0]}`,
      'repeat the command'
    )
  const { name, listen, announce } = await loadIdentity(dir)
  const needsPort = options.anyPort === true && (await isTaken(listen))
  const next = { name, announce, ...(!needsPort && { listen }), ...options }
  const { lendsByDefault } = await settingsTask(dir, {})
  const prepare = async ({ id, owner }: Identity): Promise<void> => {
    // New keys, because a disk image can contain an unused mesh. Its clones would share the former ones.
    if (keepsVolumes) await passOnVolumes(join(dir, 'kept'), owner.publicKey, id)
    // Before the new identity, so that no daemon lends after an interruption.
    if (lendsByDefault && !mayLend) await settingsTask(dir, { change: { name: 'allow', value: '[]' } })
  }
  const trashFiles = (): Promise<string[]> => trashCloneFiles(dir, { violins: view.violins, keepsVolumes })
  return replaceIdentity(dir, token, next, { checkSubnets, trashFiles, prepare, keepsVolumes })
}

async function readSoleMesh(
  dir: string,
  text: string,
  given: StoredState | null
): Promise<{ readonly view: MeshView; readonly uses: readonly string[] }> {
  const token = parseToken(text.trim(), crypto, publicKeyOfSeed)
  if (token instanceof ViolinError) throw token
  const identity = await loadIdentity(dir)
  const refusal = (which: string, remedy: string): ViolinError =>
    new ViolinError('already-initialised', `${dir} already contains a host of ${which}`, remedy)
  if (token.root === identity.mesh)
    throw refusal('this mesh', 'run the command on another computer, or use another folder (--dir)')
  const state = given ?? (await readStore(dir, identity))
  const records = [...meshRecordsOf(state), ...state.violins.flatMap((one) => one.records.map(fromBase64))]
  const set = recordSetOf(identity.mesh, records)
  const view = viewRecords(set, Date.now() as WallTime)
  const others = knownHosts(state).filter((key) => key !== identity.host.publicKey)
  // A host that has joined may not have received the records of the others yet.
  if (identity.chain.path.length > 1 || others.some((key) => !isGone(view, key)))
    throw refusal('a mesh with other hosts', 'use another folder (--dir), or `violin leave` first')
  assertNotExpired(token)
  const uses = usesOfMesh({
    hadMembers: others.length > 0 || hasRevokedHost(set),
    violins: violinNames(view),
    classes: await listClasses(dir),
    openInvites: countOpenInvites(state, view)
  })
  const { bavail, blocks, bsize } = await statfs(dir)
  const hasRoom = hasRoomForTrash({ freeBytes: bavail * bsize, totalBytes: blocks * bsize })
  if (uses.length > 0 && hasFiles(dir) && !hasRoom)
    throw new ViolinError(
      'disk-full',
      `${dir} has kept files, and its disk is too full for a trash`,
      'free some space, or use another folder (--dir)'
    )
  return { view, uses }
}

/** Includes the members that have been off for long, and those that never started. */
function knownHosts({ entries }: StoredState): PublicKey[] {
  return entries.flatMap(({ section, key }) => {
    if (section === 'admitted' || section === 'known-joins') return key
    const [kind, author = ''] = key.split(' ')
    return section === 'records' && kind === 'host' ? author : []
  }) as PublicKey[]
}

function isGone({ members, revoked }: MeshView, host: PublicKey): boolean {
  return revoked.has(host) || members.values().some(({ key, body }) => key === host && body.left)
}

/** The cancellation of an invite is a revocation, too. */
function hasRevokedHost(set: RecordSet): boolean {
  return set
    .entries('mesh')
    .some((one) => one.kind === 'revocation' && one.body.target.at(-1)?.kind !== 'token')
}

function countOpenInvites({ entries }: StoredState, { revoked }: MeshView): number {
  return entries.filter(
    ({ section, key, value }) =>
      section === 'invites' &&
      !revoked.has(key as PublicKey) &&
      !hasInviteExpired(fromBase64(value), Date.now())
  ).length
}

function violinNames({ violins }: MeshView): string[] {
  return [...violins.values()].flatMap(({ spec }) => spec?.name ?? []).toSorted()
}

function hasFiles(dir: string): boolean {
  return ['kept', 'checkpoints'].some((folder) => storedViolins(join(dir, folder)).length > 0)
}
