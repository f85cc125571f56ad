# Without an argument, starts the program of a container image, and prints a warning if it fails at once. With `stop`, stops it.
# program-script.ts defines the functions `exec_program`, `select_user` and `fail_machine`.
#
# The program inherits each variable that its image exports. The prefix `violin_` keeps this script from changing one.
# shellcheck shell=dash
: "${violin_tools:?}" "${violin_folder?}" "${violin_stop_signal:?}" "${violin_restarts:?}"
: "${violin_log:?}" "${violin_pid_file:?}" "${violin_status_file:?}" "${violin_failures_file:?}" "${violin_phase_file:?}"
: "${violin_stable_seconds:?}" "${violin_max_failures:?}" "${violin_stop_polls:?}" "${violin_poll_us:?}" "${violin_early_end_us:?}"

launch() {
  # shellcheck disable=SC2086 # The option has two words, or none.
  "$violin_tools/setsid" "$violin_tools/start-stop-daemon" -S -m -p "$violin_pid_file" $violin_user_option -x "$0" -- launch
}

# Failures count only after the start, because the program may need what `run:` prepares.
launch_repeatedly() {
  failures=0
  total=0
  while :; do
    began=$("$violin_tools/date" +%s)
    launch
    status=$?
    read -r phase <"$violin_phase_file"
    # A user who ends the program by SIGINT or SIGTERM keeps the machine. SIGKILL may be the kernel's, for lack of memory.
    case $status in 0 | 130 | 143) break ;; esac
    [ "$phase" != stopped ] || break
    echo $((total += 1)) >"$violin_failures_file"
    [ $(($("$violin_tools/date" +%s) - began)) -lt "$violin_stable_seconds" ] || failures=0
    if [ -n "$phase" ] && [ $((failures += 1)) -ge "$violin_max_failures" ]; then
      fail_machine
      break
    fi
    "$violin_tools/sleep" 1
  done
  return "$status"
}

case $1 in
  launch)
    umask 022 && cd "$violin_folder" && exec >>"$violin_log" 2>&1 </dev/null
    # Tini ends zombie processes only as the first process, or if this variable is set.
    export TINI_SUBREAPER=
    exec_program
    ;;
  watch)
    violin_user_option=$2
    if "$violin_restarts"; then launch_repeatedly; else launch; fi
    echo $? >"$violin_status_file"
    exit
    ;;
  stop)
    echo stopped >"$violin_phase_file"
    read -r id <"$violin_pid_file" && kill -s "$violin_stop_signal" "$id" || exit 0
    tries=0
    while [ -e "/proc/$id/exe" ] && [ $((tries += 1)) -le "$violin_stop_polls" ]; do
      "$violin_tools/usleep" "$violin_poll_us"
    done
    exit 0
    ;;
esac

"$violin_tools/mkdir" -p "$violin_folder" /run/violin /var/log
# Programs of other users open the log again as /dev/stdout.
: >"$violin_log" && "$violin_tools/chmod" 666 "$violin_log"
# As in Docker, every user can listen on every port.
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
select_user
: >"$violin_pid_file"
: >"$violin_status_file"
: >"$violin_phase_file"
: >"$violin_failures_file"
"$violin_tools/start-stop-daemon" -S -b -p "$violin_pid_file" -x "$0" -- watch "$VIOLIN_USER" || exit
until [ -s "$violin_pid_file" ] || [ -s "$violin_status_file" ]; do "$violin_tools/usleep" 10000; done
"$violin_tools/usleep" "$violin_early_end_us"
read -r id <"$violin_pid_file"
if read -r status <"$violin_status_file"; then
  output=$("$violin_tools/tail" -n 3 "$violin_log")
  # shellcheck disable=SC2086 # Joins the lines of the output.
  [ "$status" = 0 ] || echo "the program of its image ended with status $status${output:+: }"$output
  exit 0
fi
