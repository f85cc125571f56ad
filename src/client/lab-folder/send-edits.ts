/** Sends the changes in the lab's folder to a copy. */
import { folderVersion, versionOf } from './entries.ts'
import type { GuestFolder, GuestState, Update } from './guest-folder.ts'
import type { LocalFolder } from './local-folder.ts'
import type { Merged } from './merge.ts'

/** Adds the changes that arrive to the base. Returns the reasons for those that did not arrive. */
export async function send(
  { outgoing, base }: Merged,
  { listed }: GuestState,
  local: LocalFolder,
  guest: GuestFolder
): Promise<string[]> {
  if (outgoing.size === 0) return []
  const versions = new Map<string, string>()
  function* updates(): Generator<Update> {
    for (const [path, entry] of outgoing) {
      const stamp = listed.get(path)?.stamp ?? ''
      if (entry === undefined) yield { path, stamp, content: 'none' }
      else if (entry.version === folderVersion) {
        versions.set(path, folderVersion)
        yield { path, stamp, content: 'folder' }
      } else
        try {
          const content = { data: local.contentOf(path), mode: entry.mode }
          versions.set(path, versionOf(content))
          yield { path, stamp, content }
        } catch {
          // The user removed the file meanwhile.
        }
    }
  }
  const done = await guest.update(updates())
  return [...outgoing].flatMap(([path, entry]) => {
    const version = versions.get(path)
    // A folder that still has files stays, and the next pass copies it back.
    const isGone = entry === undefined && (done.has(path) || base.get(path) === folderVersion)
    if (isGone) base.delete(path)
    else if (done.has(path) && version !== undefined) base.set(path, version)
    else
      return `${local.fileOf(path)} did not reach the machines: they changed it meanwhile, have no space, or refuse its owner`
    return []
  })
}
