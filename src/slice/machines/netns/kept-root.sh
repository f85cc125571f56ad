# Changes to the root of a machine with `keep:`, whose folder is at $kept_mount. /run stays in memory.
# shellcheck shell=dash
: "${tools:?}" "${kept_mount:?}"

PATH=$tools
cd "$kept_mount" && mkdir -p upper work && rm -rf upper/dev upper/proc upper/run || exit

# Adds a whiteout for each entry that a folder has only in the image.
hide() {
  local folder="$1" path
  for path in "$folder"/* "$folder"/.[!.]*; do
    [ -e "$path" ] || [ -L "$path" ] || continue
    [ ! -L "upper$path" ] || continue
    [ -e "upper$path" ] || mknod "upper$path" c 0 0
    [ -L "$path" ] || [ ! -d "upper$path" ] || hide "$path"
  done
}

# After a move, the folders in this list have lost the attribute by which they hide those of the image.
[ ! -f opaque ] || while read -r folder; do
  getfattr -n user.overlay.opaque "upper$folder" 2>&1 | grep -q '^user' || hide "$folder"
done <opaque
rm -f opaque

# /sys is still empty, and a folder in every root.
mounts=$(cat /proc/mounts)
mount -t overlay -o userxattr,lowerdir=/,upperdir=upper,workdir=work overlay /sys 2>/dev/null || {
  echo 'keep: needs overlays of Linux 5.11, and a host folder on a local file system' >&2
  exit 1
}
echo "$mounts" | while read -r _ path _; do
  case $path in / | /run | "$kept_mount" | /dev/* | /proc/*) continue ;; esac
  # shellcheck disable=SC3060 # busybox has this expansion.
  path=${path//\\040/ }
  said=$(mount -o rbind "$path" "/sys$path" 2>&1) && continue
  # The guest may have removed the mount point, or put a file of another kind in its place.
  [ "$(stat -c %F "$path" 2>&1)" != "$(stat -c %F "/sys$path" 2>&1)" ] || { echo "keep: $said" >&2; exit 1; }
done || exit
mount -o bind /run /sys/run && cd /sys && pivot_root . ".$kept_mount" && umount -l "$kept_mount" && rmdir "$kept_mount"
