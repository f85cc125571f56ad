# Starts the process that reports when the machine has run out of space for files (../full-disk.ts; `sh -e`, with busybox).
# It forks rarely, because that takes about 10 ms in User-Mode Linux.
# shellcheck shell=dash
: "${least_bytes:?}" "${least_percent:?}" "${interval_seconds:?}"

has_no_room() {
  # shellcheck disable=SC2046 # Splits the three numbers.
  set -- $(stat -f -c '%a %b %S' /)
  local free="$1" total="$2" block_bytes="$3"
  [ $((free * block_bytes)) -lt "$least_bytes" ] && [ $((free * 100)) -lt $((total * least_percent)) ]
}

mkfifo /run/violin/disk.idle
(
  set +e
  # An init may mount its own /run.
  cd /run/violin || exit
  reported=0
  while :; do
    # shellcheck disable=SC3045 # busybox has this option.
    read -r -t "$interval_seconds" _
    is_full=0
    ! has_no_room || is_full=1
    [ $is_full = $reported ] || echo "full $is_full" >out
    reported=$is_full
  done
) <>/run/violin/disk.idle >/dev/null 2>&1 3>&- &
