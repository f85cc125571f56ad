/** Moves the files of a replaced host to the trash. Those of a clone can be newer than those of the original. */
import { join } from 'node:path'
import { silentLog } from '#core/base/log.ts'
import type { TrashContent } from '#core/files/trash.ts'
import type { MeshView } from '#core/records/view.ts'
import { volumeNameOf } from '#core/spec/volumes.ts'
import { sharedNamePattern } from '#slice/shared-name.ts'
import { namesIn, readManifest } from '../files/checkpoints/store.ts'
import { storedViolins } from '../files/last-runs.ts'
import { originOf, Trash } from '../files/trash.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'

interface Options {
  /** A VIOLIN that is missing here is named by its id. */
  readonly violins?: MeshView['violins']
  readonly keepsVolumes?: boolean
}

/** Returns the events of the trash. No daemon may run. */
export async function trashCloneFiles(
  dir: string,
  { violins, keepsVolumes = false }: Options = {}
): Promise<string[]> {
  const events: string[] = []
  const kept = join(dir, 'kept')
  const checkpoints = join(dir, 'checkpoints')
  const trash = new Trash({
    folder: join(dir, 'trash'),
    records: { clockIsWrong: false },
    eventLog: { add: (_kind, _violin, text) => void events.push(text) },
    log: silentLog
  })
  try {
    for (const violin of new Set([...storedViolins(kept), ...storedViolins(checkpoints)])) {
      const files = keptFilesFolder(kept, violin)
      const parts = join(checkpoints, violin)
      const origin = originOf(violin, violins?.get(violin))
      for (const name of namesIn(files)) {
        const content = contentOf(name)
        if (content === null || (keepsVolumes && content.kind === 'volume')) continue
        await trash.put({ folder: files, name }, origin, content)
      }
      for (const name of namesIn(parts)) {
        const content = await readManifest(join(parts, name))
        if (content !== null) await trash.put({ folder: parts, name }, origin, content)
      }
    }
  } finally {
    await trash.close()
  }
  return events
}

function contentOf(entry: string): TrashContent | null {
  if (sharedNamePattern.test(entry)) return { kind: 'shared', name: '(unknown)' }
  const [, name, since] = /^([^.].*)\.(\d+)$/.exec(entry) ?? []
  if (name === undefined) return null
  const volume = volumeNameOf(name)
  return volume === null ? { kind: 'kept', name, since: Number(since) } : { kind: 'volume', name: volume }
}
