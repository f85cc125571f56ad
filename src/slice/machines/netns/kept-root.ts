/**
 * The root of a `netns` machine with `keep:`: an overlay of the usual root, whose upper layer is on the host's disk. So the
 * disk has only changed files, and these stay when the image changes.
 */

/** Mount point of the machine's folder while the overlay is mounted. */
export const keptMount = '/run/kept'

/** The kernel's own folder in the machine's folder. It has the mode 000, and no guest reaches it. */
export const overlayWork = 'work/work'

/**
 * Returns the script that changes to this root. It runs inside the jail, because bubblewrap would follow the guest's links
 * while it still sees the files of the slice. /run stays in memory.
 */
export function keptRootScript(tools: string): string {
  return String.raw`PATH=${tools}
cd ${keptMount} && mkdir -p upper work && rm -rf upper/dev upper/proc upper/run || exit
hide() {
  local path
  for path in "$1"/* "$1"/.[!.]*; do
    { [ -e "$path" ] || [ -L "$path" ]; } && [ ! -L "upper$path" ] || continue
    [ -e "upper$path" ] || mknod "upper$path" c 0 0
    [ -L "$path" ] || [ ! -d "upper$path" ] || hide "$path"
  done
}
# After a move, the folders in this list have lost the attribute by which they hide those of the image.
[ ! -f opaque ] || while read -r folder; do
  getfattr -n user.overlay.opaque "upper$folder" 2>&1 | grep -q '^user' || hide "$folder"
done <opaque
rm -f opaque
mounts=$(cat /proc/mounts)
mount -t overlay -o userxattr,lowerdir=/,upperdir=upper,workdir=work overlay /tmp 2>/dev/null || {
  echo 'keep: needs overlays of Linux 5.11, and a host folder on a local file system' >&2
  exit 1
}
echo "$mounts" | while read -r _ path _; do
  case $path in / | ${keptMount} | /dev/* | /proc/*) continue ;; esac
  path=${'$'}{path//\\040/ }
  said=$(mount -o rbind "$path" "/tmp$path" 2>&1) && continue
  # The guest may have removed the mount point, or put a file of another kind in its place.
  [ "$(stat -c %F "$path" 2>&1)" != "$(stat -c %F "/tmp$path" 2>&1)" ] || { echo "keep: $said" >&2; exit 1; }
done || exit
mount -o bind /run /tmp/run && cd /tmp && pivot_root . .${keptMount} && umount -l ${keptMount} && rmdir ${keptMount}`
}
