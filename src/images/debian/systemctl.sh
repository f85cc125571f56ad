# The `systemctl` of built images, which have no systemd. It runs a service's unit (unit.sh), or else its init script. Its
# statuses are systemd's.
# shellcheck shell=dash

# As under systemd, a service gets neither the variables nor the folder of its caller.
[ "$1" = --clean ] || exec env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "$0" --clean "$@"
cd / || exit

verb='' units='' now='' quiet=''
for word; do
  case $word in
    --now) now=yes ;;
    -q | --quiet) quiet=yes ;;
    -*) ;;
    *) if [ -z "$verb" ]; then verb=$word; else units="$units ${word%.service}"; fi ;;
  esac
done

# The service must not get the output of the caller: it would keep a pipe open.
init_script() (
  output=$(mktemp) || exit
  trap 'cat "$output"; rm "$output"' EXIT
  "/etc/init.d/$unit" "$1" </dev/null >"$output" 2>&1
)

is_active() { if [ -n "$has_unit" ]; then unit_is_active; else init_script status >/dev/null; fi; }
change() { if [ -n "$has_unit" ]; then change_unit "$1"; else init_script "$1"; fi; }

apply() {
  case $verb in
    start) is_active || change start ;;
    stop | restart | reload | force-reload) change "$verb" ;;
    status) if [ -n "$has_unit" ]; then print_unit_status; else init_script status; fi ;;
    try-restart) ! is_active || change restart ;;
    reload-or-restart) if is_active; then change force-reload; else change start; fi ;;
    # No service starts at a boot, so only `--now` has an effect.
    enable) [ -z "$now" ] || is_active || change start ;;
    disable) [ -z "$now" ] || change stop ;;
    is-active)
      if is_active; then state=active; else state=inactive; fi
      [ -n "$quiet" ] || echo $state
      [ $state = active ] || return 3
      ;;
  esac
}

case $verb:$units in
  daemon-reload:) exit 0 ;;
  start:?* | stop:?* | restart:?* | reload:?* | force-reload:?* | status:?*) ;;
  try-restart:?* | reload-or-restart:?* | enable:?* | disable:?* | is-active:?*) ;;
  *)
    echo 'systemctl: this image has no systemd; use start, stop, restart, reload, status or is-active with the name of a service' >&2
    exit 1
    ;;
esac

status=0
for unit in $units; do
  read -r INVOCATION_ID </proc/sys/kernel/random/uuid
  export INVOCATION_ID
  if read_unit; then has_unit=yes; else has_unit=''; fi
  if [ -n "$has_unit" ] || [ -f "/etc/init.d/$unit" ]; then
    (apply) || status=$?
  else
    echo "systemctl: the service $unit does not exist; build the image with its package, or start its program yourself" >&2
    status=5
  fi
done
exit $status
