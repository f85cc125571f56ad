/** Gives up a mesh that has only this host, so that the host can join another. */
import { statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { StoredState } from '#api/recovery.ts'
import type { JoinOptions, Rejoined, SoleMesh } from '#api/tasks.ts'
import { parseToken } from '#core/admission/token.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { PublicKey, WallTime } from '#core/base/ids.ts'
import { hasRoomForTrash } from '#core/files/trash-eviction.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import { storedViolins } from '../files/last-runs.ts'
import { crypto, publicKeyOfSeed } from '../local/crypto.ts'
import { loadIdentity } from '../local/identity.ts'
import { isTaken } from '../local/listen-port.ts'
import { assertNotExpired } from '../membership/founding.ts'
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
  const { violins } = await readSoleMesh(dir, token, state)
  return {
    violins: [...violins.values()].flatMap(({ spec }) => spec?.name ?? []).toSorted(),
    hasFiles: hasFiles(dir)
  }
}

/** Joins the mesh of an invite, and only then gives up the former one. No daemon may run. Throws ViolinError. */
export async function replaceSoleMesh(dir: string, token: string, options: JoinOptions): Promise<Rejoined> {
  const { violins } = await readSoleMesh(dir, token, null)
  const { name, listen, announce } = await loadIdentity(dir)
  const needsPort = options.anyPort === true && (await isTaken(listen))
  const next = { name, announce, ...(!needsPort && { listen }), ...options }
  return replaceIdentity(dir, token, next, () => trashCloneFiles(dir, violins))
}

async function readSoleMesh(dir: string, text: string, given: StoredState | null): Promise<MeshView> {
  const token = parseToken(text.trim(), crypto, publicKeyOfSeed)
  if (token instanceof ViolinError) throw token
  const identity = await loadIdentity(dir)
  const refusal = (which: string, remedy: string): ViolinError =>
    new ViolinError('already-initialised', `${dir} already contains a host of ${which}`, remedy)
  if (token.root === identity.mesh)
    throw refusal('this mesh', 'run the command on another computer, or use another folder (--dir)')
  const state = given ?? (await readStore(dir, identity))
  const records = [...meshRecordsOf(state), ...state.violins.flatMap((one) => one.records.map(fromBase64))]
  const view = viewRecords(recordSetOf(identity.mesh, records), Date.now() as WallTime)
  // A host that has joined may not have received the records of the others yet.
  if (identity.chain.path.length > 1 || membersIn(state, view).some((key) => key !== identity.host.publicKey))
    throw refusal(
      'a mesh with other hosts',
      'use another folder (--dir), or `violin leave` first, while its daemon runs'
    )
  assertNotExpired(token)
  const { bavail, blocks, bsize } = await statfs(dir)
  if (hasFiles(dir) && !hasRoomForTrash({ freeBytes: bavail * bsize, totalBytes: blocks * bsize }))
    throw new ViolinError(
      'disk-full',
      `${dir} has kept files, and its disk is too full for a trash`,
      'free some space, or use another folder (--dir)'
    )
  return view
}

/** Includes the members that have been off for long, and those that never started. */
function membersIn({ entries }: StoredState, { members, revoked }: MeshView): PublicKey[] {
  const left = new Set([...members.values()].flatMap(({ key, body }) => (body.left ? key : [])))
  const keys = entries.flatMap(({ section, key }) => {
    if (section === 'admitted' || section === 'known-joins') return key
    const [kind, author = ''] = key.split(' ')
    return section === 'records' && kind === 'host' ? author : []
  })
  return (keys as PublicKey[]).filter((key) => !left.has(key) && !revoked.has(key))
}

function hasFiles(dir: string): boolean {
  return ['kept', 'checkpoints'].some((folder) => storedViolins(join(dir, folder)).length > 0)
}
