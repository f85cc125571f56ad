/** The scripts that install the files from a former host or a copy. They read the archive as input, and need busybox. */

/** Unpacks the files with their modes and times. */
export const unpackScript = 'set -o pipefail; umask 0; cd / && gunzip -c | cpio -idmu'

/**
 * Runs if unpacking has failed, before it is repeated. Removes each folder that the machine had replaced by a file or a
 * link, and the reverse, because cpio cannot. A folder with a mount stays: that can be a shared folder.
 */
export const makeWayScript: string = String.raw`set -o pipefail; cd / || exit
gunzip -c | cpio -tv | while read -r mode _ _ _ _ path; do
  case $mode in
    d?????????) [ -d "$path" ] || rm -f "./$path" || exit; continue ;;
    l?????????) path=${'$'}{path%% -> *} ;;
  esac
  [ -d "$path" ] && [ ! -L "$path" ] || continue
  [ "$(find "./$path" -xdev -type d -exec stat -c %d {} + | sort -u)" != "$(stat -c %d .)" ] || rm -rf "./$path" || exit
done`
