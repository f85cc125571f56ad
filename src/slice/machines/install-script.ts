/** The commands that adapt a received copy to the present topology. They run in the machine, with busybox. */
import { quote, withVariables } from '#core/base/shell.ts'
import { readShellFile } from '#process/shell-file.ts'
import type { IncomingCopy } from './contract.ts'

/** A copy with another base is unpacked here, because its deletions would damage this root. */
export const foreignCopyPath = '/.violin-copy'

const mergeScript = readShellFile('merge-copy.sh', import.meta.url)

/** Returns a script (`sh -e`); empty: there is nothing to do. */
export function installScript({ hasSameBase, hasOnlyChanges, removed }: IncomingCopy): string {
  const merge = withVariables(mergeScript, {
    copy_folder: foreignCopyPath,
    has_only_changes: String(hasOnlyChanges)
  })
  const removals = removed.map((path) => `[ ! -f ${quote(path)} ] || rm ${quote(path)} || :\n`)
  return (hasSameBase ? '' : `${merge}\n`) + removals.join('')
}
