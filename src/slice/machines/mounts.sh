# Functions (`sh -e`, with busybox) that fill volumes and make the mounts of a machine.
# shellcheck shell=dash
: "${machine:?}" "${data:?}"

# attach_disk NUMBER MOUNT [MAPPING] mounts the disk of a volume in a virtual machine. The first two disks of QEMU are the root and the
# image. `violin fault disk` changes the MAPPING.
attach_disk() {
  local number="$1" mount="$2" device=/run/violin/volume commit=1
  [ ! -e /violin/linux-writeback ] || commit=5
  mkdir -p "$mount"
  if grep -q hostfs /proc/filesystems; then
    mount -t hostfs -o /volumes none "$mount"
    # The layers of the image have lower numbers.
    mknod $device b 7 $((200 + number))
    losetup $device "$mount/$number"
    umount -l "$mount"
  else
    # shellcheck disable=SC2046 # Splits the two numbers of the device.
    mknod $device b $(awk -v wanted=$((number + 3)) '$4 ~ /^vd/ && ++count == wanted { print $1, $2 }' /proc/partitions)
  fi
  [ -z "${3-}" ] || [ ! -e /violin/map-disk ] || /violin/map-disk "$3" create $device || :
  # With `noinit_itable`, the kernel writes nothing while the machine is frozen.
  mount -t ext4 -o commit=$commit,errors=remount-ro,noinit_itable $device "$mount"
  rm $device
}

# fill_volume MOUNT PATH [FILE…] copies the folder PATH of the root into an empty volume, as Docker does. The FILEs below PATH
# are mounts of their own. The next start completes an interrupted call.
fill_volume() {
  local mount="$1" path="$2" entry
  local draft="$mount/draft-$machine" copy="$mount/copy-$machine"
  shift 2
  [ ! -L "$mount/$data" ]
  mkdir -p "$mount/$data"
  if [ -d "$path" ] && [ ! -d "$copy" ] && [ -z "$(find "$mount/$data" -mindepth 1 | head -n 1)" ]; then
    rm -rf "$draft"
    cp -a "$path/." "$draft"
    for entry; do rm -f "$draft$entry"; done
    sync -f "$draft"
    mv "$draft" "$copy"
  fi
  [ -d "$copy" ] || return 0
  # A folder of the host stores no owners for a virtual machine.
  chown "$(stat -c %u:%g "$copy")" "$mount/$data" 2>/dev/null || :
  chmod "$(stat -c %a "$copy")" "$mount/$data"
  find "$copy" -mindepth 1 -maxdepth 1 -exec sh -c 'mv -n "$@" "$0"' "$mount/$data" {} +
  rm -rf "$copy"
}

# adopt_if_empty FOLDER USER gives an empty folder of root to a user.
adopt_if_empty() {
  [ -d "$1" ] && [ -z "$(find "$1" -mindepth 1 | head -n 1)" ] && [ "$(stat -c %u "$1")" = 0 ] || return 0
  # The start of the program reports an unknown user.
  chown "$2" "$1" 2>/dev/null || :
}

# cover SOURCE PATH mounts a file or a folder, and creates its mount point.
cover() {
  local source="$1" path="$2"
  if [ -d "$source" ]; then
    mkdir -p "$path"
  elif [ ! -e "$path" ]; then
    mkdir -p "$(dirname "$path")"
    # The image can have a link to a missing file there, as at /etc/localtime.
    [ ! -L "$path" ] || rm "$path"
    : >"$path"
  fi
  mount -o rbind "$source" "$path"
}

# mount_tmpfs PATH OPTIONS gives a new tmpfs the mode of the folder that it hides, as Docker does.
mount_tmpfs() {
  local path="$1" options="$2" mode=1777
  [ ! -d "$path" ] || mode=$(stat -L -c %a "$path")
  mkdir -p "$path"
  mount -t tmpfs -o "nosuid,nodev,noexec,mode=$mode$options" tmpfs "$path"
}

# Mounts below the path stay writable.
make_read_only() {
  local path="$1"
  [ "$path" = / ] || mount -o rbind "$path" "$path"
  mount -o remount,bind,ro "$(realpath "$path")"
}

# spare_from_root [PATH…] keeps paths writable in a read-only root, and the files that VIOLIN writes.
spare_from_root() {
  local path
  mkdir -p /var/lib/violin
  for path in /run /violin /var/lib/violin /etc/resolv.conf "$@"; do
    [ ! -e "$path" ] || [ "$path" = /etc/hosts ] || mount -o rbind "$path" "$path"
  done
  [ -f /etc/hosts ] && [ ! -L /etc/hosts ] || return 0
  cp -p /etc/hosts /run/violin/hosts
  ln -sf /run/violin/hosts /etc/hosts
}
