/** The commands that adapt a received copy to the present topology. They run in the machine, with busybox. */
import { quote } from '#core/base/shell.ts'
import type { IncomingCopy } from './contract.ts'

/** A copy with another base is unpacked here, because its deletions would damage this root. */
export const foreignCopyPath = '/.violin-copy'

/** Adds its files. One without data replaces nothing: it stands for a mount point, or for a file of its image. */
const merge = String.raw`merge() {
  local path
  for path in "$1"/* "$1"/.[!.]* "$1"/..?*; do
    if [ -L "$path" ]; then [ -e "/$path" ] || mv "$path" "/$path" || :
    elif [ ! -d "$path" ] && [ ! -f "$path" ]; then continue
    elif [ ! -e "/$path" ] && [ ! -L "/$path" ]; then mv "$path" "/$path"
    elif [ -d "$path" ]; then merge "$path"
    elif [ "$(stat -c %b "$path")" != 0 ]; then mv -f "$path" "/$path"
    fi
  done
}
cd ${foreignCopyPath}
find . -type c -exec rm {} +
merge .
cd /
rm -rf ${foreignCopyPath}
`

/** Returns a script (`sh -e`); empty: there is nothing to do. */
export function installScript({ hasSameBase, removed }: IncomingCopy): string {
  const removals = removed.map((path) => `[ ! -f ${quote(path)} ] || rm ${quote(path)} || :\n`)
  return (hasSameBase ? '' : merge) + removals.join('')
}
