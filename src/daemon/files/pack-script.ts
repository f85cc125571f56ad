/** The script that packs the changed files of a machine. It runs inside the machine, with busybox. */

/** Exit status if the machine was started by an older release, which did not mark the time. */
export const noMarkStatus = 3

/**
 * Reads lines `CTIME LINKS PATH`, and prints those of changed files. `find` compares times in minutes only. A path gets
 * `H` before it if it may be a hard link, else `P`. Other lines are errors, unless a file has only vanished.
 */
const selectChanged = String.raw`
/^[0-9]+ [0-9]+ \.\// { if ($1 >= started) print ($2 > 1 ? "H" : "P") substr($0, index($0, "./") + 2); next }
!/\.\/.*: No such file or directory$/ { print >"/dev/stderr"; failed = 1 }
END { exit failed }`

/**
 * Prints the part of the list that is not packed yet, after cpio has stopped at the path `$gone`. cpio writes files with
 * several links at its end, so these all remain.
 */
const selectRest = String.raw`
substr($0, 2) == ENVIRON["gone"] { found = 1; next }
found || /^H/
END { exit !found }`

/**
 * Writes the files that changed since the start to standard output, as a compressed cpio archive. Its arguments are paths
 * to leave out. If its status is 0, the archive has every such file that still existed.
 *
 * Programs continue to run meanwhile. cpio ends at a file that has vanished, before it writes anything of it. So another
 * cpio continues the same archive. The `find` of busybox never runs an `-exec … +` that is in parentheses.
 */
export const packScript: string = String.raw`cd / && mark=run/violin/started && [ -e $mark ] || exit ${noMarkStatus}
set -o pipefail
started=$(stat -c %Y $mark)
minutes=$((($(date +%s) - started) / 60 + 2))
for path; do
  shift
  set -- "$@" -path ".$path" -o
done
list=$({
  find . -xdev -mindepth 1 \( "$@" -type s \) -prune -o -name '*
*' -cmin -$minutes -exec echo 'a file has a line break in its name' \; -prune -o \
    -cmin -$minutes -exec stat -c '%Z %h %n' {} + 2>&1
  [ $? -le 123 ] || echo 'the list of files is incomplete'
} | awk -v started=$started '${selectChanged}') || exit
pack() {
  until problem=$(printf %s "$list" | cut -c 2- | cpio -o -H newc 2>&1 >&3); do
    gone=$(printf %s "$problem" | sed -n 's/^cpio: \(.*\): No such file or directory$/\1/p')
    list=$(printf %s "$list" | gone=$gone awk '${selectRest}') || { echo "$problem" >&2; return 1; }
  done
}
pack 3>&1 | gzip -1`
