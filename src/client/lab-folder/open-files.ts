/** Finds the files of a folder that programs of a machine have open or mapped for writing. */

/**
 * Reads paths, and prints those with a writer. Inodes identify the files, because a program may know them by other paths.
 * The device of a mapping differs from that of its file in an overlay, so its name counts instead. An incomplete list has
 * no last line.
 */
export const listOpenFiles: string = String.raw`[ -e /proc/self/fd/0 ] || exit
{
  find /proc/[0-9]*/fd -type l -perm -200 -exec stat -L -c 'open %d:%i' {} + </dev/null
  grep -h '^[^ ]* .w.s ' /proc/[0-9]*/maps </dev/null
  tr '\n' '\0' | xargs -0 stat -c 'file %d:%i %i %n'
} 2>/dev/null | awk '
{ name = $0; sub(/.*\//, "", name) }
$1 == "open" { opened[$2]; next }
$1 != "file" { mapped[$5 "/" name]; next }
($2 in opened) || (($3 "/" name) in mapped) { print substr($0, index($0, "/")) }
END { print "end" }'`

/** Returns the paths in the output of that script; null: it has failed. */
export function parseOpenFiles(output: string): string[] | null {
  const lines = output.split('\n').slice(0, -1)
  return lines.pop() === 'end' ? lines : null
}
