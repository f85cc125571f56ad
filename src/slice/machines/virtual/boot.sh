# Without an argument, lets the first process start the init of a container image, waits for the services, and prints warnings.
# With `stop`, asks the init to shut down, and ends with it or after the time-out. boot-script.ts defines `exec_init`.
#
# The init inherits each variable that its image exports. The prefix `violin_` keeps this script from changing one.
# shellcheck shell=dash
: "${violin_tools:?}" "${violin_output:?}" "${violin_masks:?}" "${violin_stop_signal:?}" "${violin_poweroff_signal:?}"
: "${violin_stop_seconds:?}" "${violin_exec_seconds:?}" "${violin_start_seconds:?}"

has_systemd() { [ -e /lib/systemd/systemd ]; }
runs_systemd() { [ /proc/1/exe -ef /lib/systemd/systemd ]; }

case $1 in
  launch)
    umask 022 && exec >"$violin_output" 2>&1 </dev/null
    # Inits leave the hardware alone in a container. OpenRC knows only a few values.
    export container="${container:-lxc}"
    exec_init
    ;;
  stop)
    # On SIGTERM systemd only executes itself again, and sysvinit does nothing.
    if [ "$violin_stop_signal" != TERM ]; then kill -s "$violin_stop_signal" 1
    elif runs_systemd; then kill "-$violin_poweroff_signal" 1
    elif [ -p /run/initctl ]; then kill -s INT 1
    else kill -s TERM 1
    fi
    exec "$violin_tools/sleep" "$violin_stop_seconds"
    ;;
esac

if has_systemd; then
  "$violin_tools/mkdir" -p /run/systemd/system /run/tmpfiles.d /run/udev/rules.d
  for mask in $violin_masks; do "$violin_tools/ln" -s /dev/null "/run/$mask"; done
fi
echo >/run/violin/boot
"$violin_tools/sleep" 1

tries=0
while has_systemd && ! runs_systemd; do
  [ $((tries += 1)) -le "$violin_exec_seconds" ] || break
  "$violin_tools/sleep" 1 || break
done
if runs_systemd; then
  "$violin_tools/timeout" "$violin_start_seconds" "$violin_tools/sh" -c "
    until [ -S /run/systemd/private ]; do $violin_tools/sleep 0.2; done
    exec systemctl is-system-running --wait" >/dev/null 2>&1
  # shellcheck disable=SC2046 # Joins the names of the units in one line.
  case $(systemctl is-system-running 2>&1) in
    running) ;;
    degraded) echo 'units of systemd have failed:' $(systemctl --failed --plain --no-legend | "$violin_tools/cut" -d ' ' -f 1) ;;
    *) echo "systemd has not started all units after $violin_start_seconds s; see systemctl list-jobs" ;;
  esac
fi
