# Functions that run a program, report its state, and start it again. The script that calls `watch_program` defines two more:
# `run_program` runs the program in a session of its own, whose id it writes to the pid file. `after_end ID` follows each end.
#
# The program inherits each variable that its image exports. The prefix `violin_` keeps this script from changing one.
# shellcheck shell=dash
: "${violin_tools?}" "${violin_respawn:?}" "${violin_max_restarts?}" "${violin_stable_seconds:?}" "${violin_max_pause_seconds:?}"
: "${violin_pid_file:?}" "${violin_state_file:?}" "${violin_phase_file:?}" "${violin_paused_file:?}" "${violin_killed_file:?}"
: "${violin_start?}" "${violin_end_file:?}" "${violin_reports?}" "${violin_poll_us:?}"

run_tool() {
  violin_tool=${violin_tools:+$violin_tools/}$1
  shift
  "$violin_tool" "$@"
}

clear_state() {
  : >"$violin_pid_file"
  : >"$violin_state_file"
  : >"$violin_phase_file"
}

# Overwrites the file in place, which also works on a full disk.
report() {
  printf '%-31s\n' "$1 $violin_status $violin_restarts" 1<>"$violin_state_file"
  [ ! -p "$violin_reports" ] || echo "program $1 $violin_status $violin_restarts" >"$violin_reports"
}

is_stopped() {
  [ -e "$violin_phase_file" ] || return 0
  read -r violin_phase <"$violin_phase_file"
  [ "$violin_phase" = stopped ]
}

# Unlike the date, this time never jumps.
read_clock() { IFS=. read -r violin_now _ </proc/uptime; }

has_fault() { [ -e "$violin_killed_file" ] || [ -e "$violin_paused_file" ]; }

# Delays the next start of the program until `resume`.
wait_for_resume() {
  violin_reported=
  while has_fault && ! is_stopped; do
    violin_fault=paused
    [ ! -e "$violin_killed_file" ] || violin_fault=killed
    [ "$violin_fault" = "$violin_reported" ] || report "$violin_fault"
    violin_reported=$violin_fault
    run_tool usleep "$violin_poll_us"
  done
}

starts_again() {
  case $violin_respawn:$violin_status in
    never:* | on-failure:0) return 1 ;;
    on-failure:*) [ "$violin_restarts" != "$violin_max_restarts" ] ;;
    # A user can end the program by SIGINT or SIGTERM. SIGKILL may be the kernel's, for lack of memory.
    unless-ended:0 | unless-ended:130 | unless-ended:143) return 1 ;;
  esac
}

# A service that has ended stays so after a move or a reboot, until its owner starts it again.
has_ended_before() {
  [ -n "$violin_start" ] && [ -e "$violin_end_file" ] &&
    read -r violin_ended_start violin_status violin_restarts <"$violin_end_file" &&
    [ "$violin_ended_start" = "$violin_start" ]
}

store_end() {
  [ -n "$violin_start" ] && run_tool mkdir -p "${violin_end_file%/*}" &&
    echo "$violin_start $violin_status $violin_restarts" >"$violin_end_file" &&
    run_tool sync "$violin_end_file"
}

watch_program() {
  if has_ended_before; then
    report exited
    return
  fi
  violin_status=-
  violin_restarts=0
  violin_pause=1
  until wait_for_resume; is_stopped; do
    report running
    read_clock
    violin_began=$violin_now
    run_program
    violin_status=$?
    if is_stopped; then return; fi
    read -r violin_id <"$violin_pid_file"
    : >"$violin_pid_file"
    [ ! -e "$violin_killed_file" ] || continue
    after_end "$violin_id"
    read_clock
    [ $((violin_now - violin_began)) -lt "$violin_stable_seconds" ] || violin_pause=1
    if ! starts_again; then
      store_end
      report exited
      return
    fi
    report restarting
    # Its children would keep its ports and locks.
    [ -z "$violin_id" ] || kill -KILL "-$violin_id" 2>/dev/null
    violin_slept=0
    while [ $((violin_slept += 1)) -le "$violin_pause" ] && ! has_fault; do run_tool sleep 1; done
    # Until its start is judged, the program may only lack what `run:` or another machine prepares.
    [ "$violin_respawn:$violin_phase" = unless-ended: ] ||
      violin_pause=$((violin_pause * 2 < violin_max_pause_seconds ? violin_pause * 2 : violin_max_pause_seconds))
    violin_restarts=$((violin_restarts + 1))
  done
}
