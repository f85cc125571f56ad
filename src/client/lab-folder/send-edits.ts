/** Sends the changes in the user's folder to a copy. */
import { reasonOf } from '#core/base/errors.ts'
import { isFolderVersion, isSameContent, withMode } from '#core/files/file-versions.ts'
import { type Base, carriedMode, type Entries, type Entry, isFolderMode, versionOf } from './entries.ts'
import type { GuestFolder, GuestState } from './guest-folder.ts'
import type { LocalFolder } from './local-folder.ts'
import type { Merged } from './merge.ts'
import type { Update } from './update-archive.ts'

/** Limits of the updates in one session. The machine stores them beside the files that they replace. */
const maxBatch = { bytes: 32 * 2 ** 20, updates: 5_000 }

/** Adds the changes that arrive to the base. Returns the reasons for those that did not arrive. */
export async function send(
  { outgoing, base }: Merged,
  state: GuestState,
  local: LocalFolder,
  guest: GuestFolder
): Promise<string[]> {
  if (outgoing.size === 0) return []
  const listed = new Map(state.listed)
  const pending = outgoing.entries()
  const unsent: string[] = []
  for (;;) {
    const updates = local.inBatch(() => readBatch(pending, local, hasContentOf(base, listed), unsent))
    if (updates.length === 0) return unsent
    const done = await guest.update(updates, listed)
    for (const { path, content, isModeOnly = false } of updates) {
      // A folder that still has files stays, and the next pass copies it back.
      if (content === null && (done.has(path) || isFolderVersion(base.get(path)))) base.delete(path)
      else if (content === null || !done.has(path))
        unsent.push(
          `${local.fileOf(path)} did not reach the machines: they changed it meanwhile, or have no space`
        )
      else if (isModeOnly) base.set(path, withMode(base.get(path) ?? '', carriedMode(content.mode)))
      else base.set(path, versionOf(content))
    }
  }
}

type ContentTest = (path: string, entry: Entry) => boolean

/** Returns a test for the entries whose content the copy has already. */
function hasContentOf(base: Base, listed: Entries): ContentTest {
  return (path, { version }) => listed.has(path) && isSameContent(version, base.get(path))
}

/** Takes the next updates from `pending`. `unsent` gets the reasons for unreadable files. */
function readBatch(
  pending: Iterator<[string, Entry | undefined]>,
  local: LocalFolder,
  isPresent: ContentTest,
  unsent: string[]
): Update[] {
  const updates: Update[] = []
  for (let bytes = 0; bytes < maxBatch.bytes && updates.length < maxBatch.updates;) {
    const next = pending.next()
    if (next.done === true) break
    const [path, entry] = next.value
    if (entry === undefined) {
      updates.push({ path, content: null })
      continue
    }
    try {
      const { mode, modified } = entry
      const isModeOnly = isPresent(path, entry)
      const data = isModeOnly || isFolderMode(mode) ? new Uint8Array() : local.contentOf(path, entry)
      updates.push({ path, content: { data, mode, modified }, isModeOnly })
      bytes += data.length
    } catch (error: unknown) {
      unsent.push(`${local.fileOf(path)}: ${reasonOf(error)}`)
    }
  }
  return updates
}
