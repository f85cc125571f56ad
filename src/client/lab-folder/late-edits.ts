/** Names the bound files that the user has edited since their machine started. Its programs may still use the former ones. */
import { lstatSync } from 'node:fs'
import type { Service } from '#api/contract.ts'
import { printable } from '#core/base/printable.ts'
import { isSameContent } from '#core/files/file-versions.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { startedPath } from '#core/routing/config-paths.ts'
import { readOutput } from '../streams/entity-output.ts'
import { baseOf, hasContent, isCopied } from './entries.ts'
import { LocalFolder } from './local-folder.ts'
import type { LabFolder } from './save-folders.ts'

const maxNamed = 3
const answerWithinMs = 10_000

/** Returns a line for each folder with such files. Throws the system's errors, and ViolinError. */
export async function* describeLateEdits(
  service: Service,
  violin: string,
  lab: string,
  folders: readonly LabFolder[]
): AsyncGenerator<string> {
  // The common folder of Kathará has results, and no configuration.
  for (const one of folders.filter(({ folder }) => folder.path !== '/shared')) {
    const edits = editsIn(lab, one)
    if (edits.length === 0) continue
    const startedMs = await startOf(service, violin, one.entity)
    const paths = edits.filter(({ atMs }) => atMs > startedMs).map(({ path }) => printable(one.source + path))
    if (paths.length === 0) continue
    const more = paths.length > maxNamed ? ` and ${paths.length - maxNamed} more` : ''
    const remedy = `if its programs must read that: violin restart ${violin}/${one.entity}`
    yield `${paths.slice(0, maxNamed).join(', ')}${more} changed after ${one.entity} started; ${remedy}`
  }
}

/** Returns the files that the user has written since the folder began. Throws the system's errors. */
function editsIn(lab: string, { source, bind, folder }: LabFolder): { path: string; atMs: number }[] {
  const local = new LocalFolder(lab, source, { inside: bind?.path })
  const first = baseOf(folder.files)
  return [...local.list()].flatMap(([path, entry]) => {
    if (!hasContent(entry.mode) || !isCopied(path)) return []
    if (first.has(path) && isSameContent(local.versionAt(path, entry), first.get(path))) return []
    return local.hasMachineTime(path) ? [] : { path, atMs: lstatSync(local.fileOf(path)).ctimeMs }
  })
}

async function startOf(service: Service, violin: string, entity: string): Promise<number> {
  const argv = ['sh', '-c', `${busyboxFirst}; stat -c %y ${startedPath}`]
  const signal = AbortSignal.timeout(answerWithinMs)
  const output = await readOutput(service, { violin, entity, argv, maxBytes: 100, signal })
  return Date.parse(Buffer.from(output ?? []).toString())
}
