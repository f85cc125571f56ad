/** Says what a pass has left out. */
import { constants } from 'node:fs'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import type { Copy, Pass } from './contract.ts'
import type { GuestState } from './guest-folder.ts'
import type { Merged } from './merge.ts'

const limit = `${maxFilesBytes / 2 ** 20} MiB`
const specialTypes = [constants.S_IFSOCK, constants.S_IFIFO, constants.S_IFCHR, constants.S_IFBLK]

/** `unsent`: the reasons for the changes that did not reach the machines. */
export function reportOf(
  copy: Copy,
  state: GuestState,
  merged: Merged,
  unsent: readonly string[]
): Pick<Pass, 'skipped' | 'isComplete' | 'trouble'> {
  // A socket or a pipe has no data that could be lost.
  const hasData = (path: string): boolean =>
    !specialTypes.includes((state.entries.get(path)?.mode ?? 0) & constants.S_IFMT)
  const omitted = state.skipped.filter(hasData)
  const describe = (paths: readonly string[], why: string): string[] =>
    paths.slice(0, 1).map((path) => `${copy.path}${path}${andMore(paths)}: ${why}`)
  const skipped = [
    ...merged.conflicts.map(
      ({ file, aside }) => `${file} is newer or no plain file, so the file of ${copy.entity} is ${aside}`
    ),
    ...describe(omitted, 'the mirror omits .git and invalid names'),
    ...describe(state.unread, `not readable, or it exceeds ${limit}`),
    ...[merged.failures, merged.skipped, unsent].flatMap((all) =>
      all.slice(0, 1).map((one) => one + andMore(all, ';'))
    )
  ]
  const missing =
    merged.failures.length + state.unread.length + (copy.volume === undefined ? 0 : omitted.length)
  const trouble = troubleOf(copy, state, merged, unsent)
  return {
    skipped,
    isComplete: copy.bind?.isReadOnly === true || missing === 0,
    ...(trouble !== null && { trouble })
  }
}

function troubleOf(
  copy: Copy,
  { isTooLarge }: GuestState,
  { failures, skipped }: Merged,
  unsent: readonly string[]
): string | null {
  const mustArrive = copy.isStarting === true || copy.bind?.isReadOnly === true
  if (mustArrive && unsent.length > 0) return `its files do not fit into ${copy.entity}`
  if (failures.length > 0) return 'files cannot be written there'
  if (isTooLarge) return `its largest files are left out, because it exceeds ${limit}`
  return skipped.length > 0 ? 'files cannot be read there' : null
}

function andMore({ length }: readonly string[], separator = ''): string {
  return length > 1 ? `${separator} and ${length - 1} more` : ''
}
