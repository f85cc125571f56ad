/**
 * Puts the topology's files into a machine with `keep:`, for all drivers. The user's edits of such a file stay until the
 * topology changes or removes that file. Files that the host generates are written at every start.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { quote } from '#core/base/shell.ts'
import { correctionCommands, correctionsFolder, isCorrection, isInstalled } from '#core/files/corrections.ts'
import { firstStartPath, stampsFolder } from '#core/files/kept-files.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { smallFileBytes } from '#core/spec/stored-files.ts'
import { fileStamp } from '#process/file-stamp.ts'
import { contentsMount } from './stored-files.ts'

/** Folder with the edits that each start has replaced, until the daemon has them in its trash (daemon/files/replaced-edits.ts). */
export const editsFolder = '/var/lib/violin/trash'
/** Folder in memory from which the script takes the files. */
const staging = '/run/violin/files'

/**
 * Each file of the topology has a stamp, which is named by its digest and contains its path. A missing file with a stamp was
 * deleted by the user, unless its place is in memory, as /run is. A checksum shows whether the user has edited the file.
 * At the first start, all other files are those of the image. The corrections of a class empty the stamps of the files that
 * they handle (class/update/shell-functions.ts). `retire` takes the start of the paths, and the stamps that stay.
 */
const functions = String.raw`stamps=${stampsFolder}
sums=/var/lib/violin/sums
edits=
[ -d $stamps ] && has_run=1 || has_run=
mkdir -p $stamps $sums
[ -n "$has_run" ] || : >${firstStartPath}
put_aside() {
  [ -e "$1" ] || return 0
  if [ -z "$has_run" ] && is_kept "$1"; then rm -rf "$1"; return; fi
  [ -n "$edits" ] || { mkdir -p ${editsFolder}; edits=$(mktemp -d ${editsFolder}/XXXXXX); }
  mkdir -p "$edits$(dirname "$1")"
  mv -f "$1" "$edits$1"
}
retire() {
  for stamp in $stamps/*; do
    case " $* " in *" $(basename "$stamp") "*) continue ;; esac
    [ -e "$stamp" ] || continue
    path=$(cat $stamp) sum=$sums/$(basename $stamp)
    case $path in "$1"*) ;; *) continue ;; esac
    if [ -f "$path" ] && [ -f $sum ] && [ "$(md5sum <"$path")" = "$(cat $sum)" ]; then rm "$path"; else put_aside "$path"; fi
    rm -f $stamp $sum
  done
}
write() {
  mkdir -p "$(dirname "$2")"
  if [ $# = 2 ]; then cp -p ${staging}/$1 "$2.$1"; else cp ${contentsMount}/$3 "$2.$1"; chmod $4 "$2.$1"; fi
  sync "$2.$1"
  mv -f "$2.$1" "$2"
  md5sum <"$2" >$sums/$1
  printf %s "$2" >$stamps/$1
}
is_kept() {
  [ -d "$1" ] || { is_kept "$(dirname "$1")"; return; }
  [ $(stat -L -c %d "$1") = $(stat -c %d $stamps) ]
}
offer() {
  [ -e $stamps/$1 ] && { [ -e "$2" ] || is_kept "$2"; } || { put_aside "$2"; write "$@"; }
}`

/** Returns the files to write into the machine, and the script (`sh -e`, with busybox) that then installs them. `contents`: the folder with its stored files. */
export function keptSetup(
  { files, generated = [] }: Pick<MachineSpec, 'files' | 'generated'>,
  contents: string = ''
): {
  readonly files: readonly EntityFile[]
  readonly script: string
} {
  // The last file with a path counts, as in other machines.
  const entries = [...new Map(files.filter(isInstalled).map((file) => [file.path, file])).values()].map(
    (file) => {
      const isGenerated =
        generated.includes(file.path) && files.find(({ path }) => path === file.path) === file
      return {
        file,
        isGenerated,
        digest: fileStamp(file, isGenerated ? null : stampedContent(file, contents))
      }
    }
  )
  const install = (prefix: string, some: typeof entries): string[] => [
    `retire ${quote(prefix)} ${entries.map(({ digest }) => digest).join(' ')}`,
    ...some.map(({ file: { path, mode, stored }, isGenerated, digest }) => {
      const source = stored === undefined ? '' : ` ${stored.hash} ${mode.toString(8)}`
      return `${isGenerated ? 'write' : 'offer'} ${digest} ${quote(path)}${source}`
    })
  ]
  const corrections = entries.filter(({ file }) => isCorrection(file))
  const others = entries.filter(({ file }) => !isCorrection(file))
  const lines = [
    functions,
    ...(corrections.length === 0 ? [] : install(`${correctionsFolder}/`, corrections)),
    ...correctionCommands(files, 'own', contentsMount).map((command) => `[ -z "$has_run" ] || ${command}`),
    ...install('', others),
    `rm -rf ${staging}`
  ]
  return {
    files: entries.flatMap(({ file, digest }) =>
      file.stored === undefined ? [{ ...file, path: `${staging}/${digest}` }] : []
    ),
    script: `${lines.join('\n')}\n`
  }
}

/** A small file is stored or not depending on the other files of its entity, and must have the same stamp in both forms. */
function stampedContent({ data, stored }: EntityFile, contents: string): Uint8Array | string {
  if (stored === undefined) return data
  return stored.bytes <= smallFileBytes ? readFileSync(join(contents, stored.hash)) : stored.hash
}
