# Gives the mapped disks of a machine a fault, prints a line, and ends the fault when it has read one. It waits in memory, because
# a further session might not start while a disk is stalled.
# shellcheck shell=dash
: "${mode:?}" "${delay_ms?}" "${mapper:?}"

# Each row has the name of a mapping, its size in sectors, and the numbers of the real disk and of the mapped one.
disks=$(for folder in /sys/block/dm-*; do
  read -r name <"$folder/dm/name" && case $name in
    violin-*) echo "$name $(cat "$folder/size" "$folder"/slaves/*/dev "$folder/dev" | tr '\n' ' ')" ;;
  esac
done 2>/dev/null)
[ -n "$disks" ] || { echo 'its kernel lacks the device mapper; run violin kernel build again' >&2; exit 1; }

# Calls the function $1 for each row. A here-document would need a file.
for_each_disk() {
  local action="$1"
  # shellcheck disable=SC2086 # Splits the rows.
  set -- $disks
  while [ $# -ge 4 ]; do
    name=$1 sectors=$2 real=$3 mapped=$4
    "$action" || return
    shift 4
  done
}

make_slow() { "$mapper" "$name" load "$sectors" delay "$real 0 $delay_ms"; }
make_stalled() { "$mapper" "$name" suspend; }
make_failing() { "$mapper" "$name" load "$sectors" error ''; }
restore() { "$mapper" "$name" load "$sectors" linear "$real 0"; }

# Takes all free blocks for a file without a name, which a power cut frees, too. A second mount reaches the disk below an overlay.
descriptor=10
make_full() {
  local folder="/run/violin/$name"
  mkdir -p "$folder" && mknod "$folder.node" b "${mapped%:*}" "${mapped#*:}" && mount -t ext4 "$folder.node" "$folder" || return
  descriptor=$((descriptor + 1))
  eval "exec $descriptor>>\"\$folder/filling\"" && rm "$folder/filling" "$folder.node" && umount -l "$folder" || return
  fallocate -l $((sectors * 512)) "/proc/$$/fd/$descriptor" 2>/dev/null
  ! cat /dev/zero 2>/dev/null >>"/proc/$$/fd/$descriptor"
}

end_fault() {
  [ "$mode" = full ] || for_each_disk restore
  rm /violin/disk-fault
}

# With this file, no session waits for a sync at its end.
: >/violin/disk-fault
trap end_fault EXIT
trap exit HUP
for_each_disk "make_$mode" || { echo "its disk could not be made $mode" >&2; exit 1; }
echo
read -r _
