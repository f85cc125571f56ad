/**
 * The folder in which a slice has the files of its machines with `keep:`. It outlives the slice, and so does the user id
 * that owns it.
 *
 *     FOLDER/VIOLIN/            for the daemon only
 *       ENTITY.SINCE.json       whether this host has the files (runtime/kept-store.ts)
 *       ids                     the subordinate ids of these files, if the daemon is not root
 *       files/ENTITY.SINCE      for the slice: a folder (`netns`) or a disk (`uml`, `qemu`)
 *       files/_volume-NAME.SINCE  for the slice: a volume, with a note like that of a root
 *       files/_shared-DIGEST    for the slice: a folder of `shared:` (files/shared-files.ts)
 *       files/_binds-DIGEST     for the slice: a machine's bind store (slice/machines/binds/store.ts)
 *       files/_CAUSE-root-ENTITY-ID  from the slice: changed files on their way to the trash (files/former-roots.ts)
 */
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import type { ViolinId } from '#core/base/ids.ts'
import { replaceFile } from '#process/durable.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import { inFolder } from '#process/folder-jail.ts'
import { type GrantedIds, grantedIds } from '#process/ids/subordinate-ids.ts'
import { runSync } from '#process/spawn.ts'
import { allocateUser, isSliceUser } from '#process/ids/jail-user.ts'

/** Gives files to the user `$1`. A change of the owner clears the set-ID bits, so these files get their mode again. */
const giveFiles = String.raw`export owner=$1:$1; shift
/busybox find "$@" -type f -perm /6000 -exec /busybox sh -ec 'for file; do
  mode=$(/busybox stat -c %a "$file"); /busybox chown $owner "$file"; /busybox chmod $mode "$file"
done' sh {} + && /busybox find "$@" ! -user ${'$'}{owner%:*} -exec /busybox chown -h $owner {} +`

const idsName = 'ids'

export function keptFilesFolder(folder: string, violin: ViolinId): string {
  return join(folder, violin, 'files')
}

/**
 * Creates the folder for a slice unless it exists. Returns the user id of the slice; null: the daemon is not root.
 * `taken`: the ids of running slices. `former`: a deleted VIOLIN of the same owner, whose user it gets if that is free.
 */
export function openKeptFolder(
  folder: string,
  violin: ViolinId,
  taken: ReadonlySet<number>,
  former?: ViolinId
): number | null {
  const files = keptFilesFolder(folder, violin)
  mkdirSync(files, { recursive: true, mode: 0o700 })
  // The folder of a machine is prepared beside `files`.
  for (const path of [dirname(files), files]) removeDefaultAcl(path)
  if (process.getuid?.() !== 0) return null
  const { uid } = statSync(files)
  // A running slice of an earlier release can have a user from another range.
  if (isSliceUser(uid) || taken.has(uid)) return uid
  const owners = readdirSync(folder).flatMap(
    (name) => statSync(keptFilesFolder(folder, name as ViolinId), { throwIfNoEntry: false })?.uid ?? []
  )
  const formerUser = former && statSync(keptFilesFolder(folder, former)).uid
  const isFree = formerUser !== undefined && isSliceUser(formerUser) && !taken.has(formerUser)
  const user = isFree ? formerUser : allocateUser(new Set([...taken, ...owners]))
  // Files from a backup, an earlier release or a daemon of another user have other owners.
  const names = readdirSync(files).map((name) => `./${name}`)
  if (names.length > 0)
    runSync(...inFolder(files, ['sh', '-c', giveFiles, 'sh', String(user), ...names], { user: 0 }))
  chownSync(files, user, user)
  return user
}

/**
 * Returns the ids of an ordinary user for a folder of kept files. The first call stores them. Null: the user has no ids, or
 * they differ from the stored ones, so the files would lose their owners.
 */
export async function idsForFiles(files: string): Promise<GrantedIds | null> {
  const granted = grantedIds()
  if (granted === null) return null
  const path = join(dirname(files), idsName)
  const text = `${granted.asRoot.users}\n${granted.asRoot.groups}\n`
  if (!existsSync(path)) await replaceFile(path, text, 0o600)
  return readFileSync(path, 'utf8') === text ? granted : null
}

/** Removes the folder of a VIOLIN without a slice, unless it has files of machines or notes about them. */
export function closeKeptFolder(folder: string, violin: ViolinId): void {
  const files = keptFilesFolder(folder, violin)
  if (!existsSync(files) || readdirSync(files).length > 0) return
  if (readdirSync(dirname(files)).filter((name) => name !== idsName).length > 1) return
  rmSync(join(dirname(files), idsName), { force: true })
  rmdirSync(files)
  rmdirSync(dirname(files))
}
