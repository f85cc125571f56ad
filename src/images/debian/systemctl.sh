# The `systemctl` of built images. They have no systemd, so it runs the init scripts of packages. Its statuses are systemd's.
# shellcheck shell=dash

verb='' units='' now='' quiet=''
for word; do
  case $word in
    --now) now=yes ;;
    -q | --quiet) quiet=yes ;;
    -*) ;;
    *) if [ -z "$verb" ]; then verb=$word; else units="$units ${word%.service}"; fi ;;
  esac
done

# As under systemd, a service gets neither the variables, the folder nor the output of its caller: it would keep a pipe open.
init() (
  output=$(mktemp) && cd / || exit
  trap 'cat "$output"; rm "$output"' EXIT
  env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "/etc/init.d/$unit" "$1" </dev/null >"$output" 2>&1
)
is_active() { init status >/dev/null 2>&1; }

apply() {
  case $verb in
    start) is_active || init start ;;
    stop | restart | reload | status) init "$verb" ;;
    try-restart) ! is_active || init restart ;;
    reload-or-restart) if is_active; then init force-reload; else init start; fi ;;
    # No service starts at a boot, so only `--now` has an effect.
    enable) [ -z "$now" ] || is_active || init start ;;
    disable) [ -z "$now" ] || init stop ;;
    is-active)
      if is_active; then state=active; else state=inactive; fi
      [ -n "$quiet" ] || echo $state
      [ $state = active ] || return 3
      ;;
  esac
}

case $verb:$units in
  daemon-reload:) exit 0 ;;
  start:?* | stop:?* | restart:?* | reload:?* | status:?* | try-restart:?* | reload-or-restart:?* | enable:?* | disable:?* | is-active:?*) ;;
  *)
    echo 'systemctl: this image has no systemd; use start, stop, restart, reload, status or is-active with a service of /etc/init.d' >&2
    exit 1
    ;;
esac

status=0
for unit in $units; do
  if [ -f "/etc/init.d/$unit" ]; then
    apply || status=$?
  else
    echo "systemctl: /etc/init.d/$unit does not exist; build the image with the package of this service, or start its program yourself" >&2
    status=5
  fi
done
exit $status
