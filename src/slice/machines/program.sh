# Without an argument, starts the program of a machine and its watcher. With `stop`, stops it. `pause`, `kill` and `resume` are the
# actions of `violin fault`. program-script.ts adds the functions `exec_program` and `prepare`, and those of watcher.sh.
#
# The program inherits each variable that its image exports. The prefix `violin_` keeps this script from changing one.
# shellcheck shell=dash
: "${violin_tools:?}" "${violin_folder?}" "${violin_start?}" "${violin_stop_signal:?}" "${violin_output:?}"
: "${violin_pid_file:?}" "${violin_state_file:?}" "${violin_phase_file:?}" "${violin_paused_file:?}" "${violin_killed_file:?}"
: "${violin_stop_polls:?}" "${violin_grace_polls:?}" "${violin_poll_us:?}" "${violin_start_limit_cs:?}"
: "${violin_holder:?}" "${violin_holders_file:?}" "${violin_signalled_file:?}"

run_program() { "$violin_tools/setsid" "$violin_tools/start-stop-daemon" -S -m -p "$violin_pid_file" -x "$0" -- launch; }

# A container ends with all its processes.
after_end() { [ -z "$violin_start" ] || id=$1 signal_all KILL; }

# Prints the limit of file locks that marks the program. Linux ignores this limit, and all descendants inherit it, even a
# daemon that has left its parent and its session. It differs from this shell's limit, because machines can be nested.
program_mark() {
  violin_limit=$(ulimit -S -x)
  [ "$violin_limit" != unlimited ] || violin_limit=2147483647
  echo $((violin_limit - 1))
}

# Prints the ids of the program and its descendants, except for those in one of the states $1 of proc(5). Children come before
# their parents. With $2, it omits the processes below a parent that it prints.
list_processes() {
  marked=$("$violin_tools/grep" -ls "^Max file locks  *$(program_mark) " /proc/[0-9]*/limits | "$violin_tools/tr" -d '\n')
  # shellcheck disable=SC2016 # A program of awk.
  "$violin_tools/cat" /proc/[0-9]*/stat 2>/dev/null | "$violin_tools/awk" -v roots="$marked/$id/" -v skipped="$1" -v only_top="${2-}" '
    { pid = $1; sub(/.*\) /, ""); state[pid] = $1; parent[pid] = $2 }
    END {
      for (pid in parent) {
        for (up = pid; (up in parent) && !index(roots, "/" up "/");) up = parent[up]
        if ((up in parent) && !index(skipped, state[pid])) found[pid] = 1
      }
      for (pid in found) {
        depth = 0
        for (up = parent[pid]; up in parent; up = parent[up]) depth += (up in found)
        if (depth == 0 || !only_top) at_depth[depth] = at_depth[depth] " " pid
        if (depth > deepest) deepest = depth
      }
      for (depth = deepest + 0; depth >= 0; depth--) if (depth in at_depth) print at_depth[depth]
    }'
}

# shellcheck disable=SC2046 # Splits the ids.
signal_all() { kill -s "$1" $(list_processes X) 2>/dev/null; }

read_state() {
  # shellcheck disable=SC2034 # `report` reads them.
  read -r state violin_status violin_restarts <"$violin_state_file"
  read -r id <"$violin_pid_file"
}

# Repeats the function $1 until it succeeds, because the program may be forking, ending or starting meanwhile.
repeat() {
  read_clock
  # shellcheck disable=SC2154 # `read_clock` sets it.
  end=$((violin_now + violin_stop_polls * violin_poll_us / 1000000))
  until read_state; "$1"; do
    read_clock
    [ "$state" != exited ] || { echo 'its program has ended' >&2; exit 1; }
    [ "$violin_now" -le "$end" ] || { echo 'its program does not react' >&2; exit 1; }
    "$violin_tools/usleep" 20000
  done
}

try_pause() {
  # Without an id, the watcher reports the fault.
  if [ -z "$id" ]; then
    [ "$state" = paused ] || [ "$state" = killed ]
    return
  fi
  # shellcheck disable=SC2046,SC2086 # Splits the ids.
  while running=$(list_unheld $(list_processes X)) && [ -n "$running" ]; do
    holder=$("$violin_holder" $running </dev/null 2>/dev/null)
    if ! note_holder && [ -n "$(list_unheld $running)" ]; then
      # The host forbids ptrace(2), a process has another tracer, or /run is full.
      stop_by_signals || return
      break
    fi
    read_clock
    [ "$violin_now" -le "$end" ] || return
  done
  is_alive && report paused
}

# Nothing could end a holder later whose id is not stored.
note_holder() {
  [ -n "$holder" ] || return
  echo "$holder" 2>/dev/null >>"$violin_holders_file" && return
  kill -s KILL "$holder"
  return 1
}

# Prints those of these processes that have a thread which has neither ended nor a holder.
list_unheld() {
  # shellcheck disable=SC2016,SC2046 # A program of awk. The patterns stand for the threads.
  "$violin_tools/cat" "$violin_holders_file" $(printf '/proc/%s/task/*/status ' "$@") 2>/dev/null | "$violin_tools/awk" '
    /^[0-9]+$/ { is_holder[$1] = 1 }
    $1 == "State:" { has_ended = index("ZX", $2) }
    $1 == "Tgid:" { pid = $2 }
    $1 == "TracerPid:" && !has_ended && !($2 in is_holder) && !is_printed[pid]++ { print pid }'
}

# The first thread of the program can end before the others.
is_alive() {
  for link in /proc/"$id"/task/*/exe; do [ ! -e "$link" ] || return 0; done
  return 1
}

# A parent stops before its children and continues after them, so that no shell takes the pause for job control. A process that
# waits in the kernel stops before its next instruction.
stop_by_signals() {
  : >"$violin_signalled_file"
  while running=$(list_processes TtDZX top) && [ -n "$running" ]; do
    # shellcheck disable=SC2086 # Splits the ids.
    kill -s STOP $running 2>/dev/null
    read_clock
    [ "$violin_now" -le "$end" ] || return
  done
  # In a stopped process, a second signal would stay pending, and criu could not save it.
  # shellcheck disable=SC2046 # Splits the ids.
  kill -s STOP $(list_processes TtZX) 2>/dev/null
  [ -z "$(list_processes TtDZX)" ]
}

end_holders() {
  [ -s "$violin_holders_file" ] || return 0
  # shellcheck disable=SC2046 # Splits the ids.
  kill -s KILL $("$violin_tools/cat" "$violin_holders_file") 2>/dev/null
  : >"$violin_holders_file"
}

has_stop_signals() { [ -e "$violin_signalled_file" ]; }

try_kill() {
  signal_all KILL
  [ "$state" = killed ] && [ -z "$(list_processes ZX)" ]
}

try_resume() {
  case $state in
    running) [ -n "$id" ] ;;
    # Without an id, the watcher starts the program.
    paused) [ -n "$id" ] && report running ;;
    killed) return 1 ;;
  esac
}

case $1 in
  launch)
    umask 022 && exec >>"$violin_output" 2>&1 </dev/null && cd "$violin_folder" || exit
    ulimit -S -x "$(program_mark)"
    exec_program
    ;;
  watch)
    watch_program
    exit
    ;;
  judged)
    # Keeps the phase `stopped`.
    [ -s "$violin_phase_file" ] || echo judged >"$violin_phase_file"
    exit
    ;;
  pause)
    : >"$violin_paused_file" && repeat try_pause
    exit
    ;;
  untrace)
    # The program stays paused. Criu cannot save a process that has a tracer.
    read_state
    : >"$violin_signalled_file"
    # shellcheck disable=SC2046 # Splits the ids.
    kill -s STOP $(list_processes TZX) 2>/dev/null
    end_holders
    tries=0
    while [ -n "$(list_processes TDZX)" ] && [ $((tries += 1)) -le "$violin_stop_polls" ]; do
      "$violin_tools/usleep" "$violin_poll_us"
    done
    exit 0
    ;;
  kill)
    : >"$violin_killed_file" && repeat try_kill
    exit
    ;;
  resume)
    needs_signal=false
    ! has_stop_signals || needs_signal=true
    "$violin_tools/rm" -f "$violin_paused_file" "$violin_killed_file" "$violin_signalled_file"
    # The program may end as soon as it continues, and that report must be the later one.
    trap end_holders EXIT
    repeat try_resume
    ! "$needs_signal" || signal_all CONT
    exit 0
    ;;
  stop)
    echo stopped >"$violin_phase_file"
    read -r id <"$violin_pid_file" && kill -s "$violin_stop_signal" "$id" || exit 0
    end_holders
    ! has_stop_signals || signal_all CONT
    tries=0
    # Most programs end at once.
    while is_alive && [ $((tries += 1)) -le 20 ]; do "$violin_tools/usleep" 3000; done
    tries=0
    while is_alive && [ $((tries += 1)) -le "$violin_grace_polls" ]; do
      "$violin_tools/usleep" "$violin_poll_us"
    done
    # Otherwise a second call would wait again.
    ! is_alive || signal_all KILL
    exit 0
    ;;
esac

has_ended() {
  read -r _ status _ <"$violin_state_file" && [ "$status" != - ]
}

# Succeeds if all threads of the machine but this shell wait for something other than a processor or a disk.
is_idle() {
  for path in /proc/[0-9]*/task/*/stat; do
    read -r line <"$path" || return
    case ${line##*') '} in [RD]*) [ "${line%% *}" = $$ ] || return ;; esac
  done 2>/dev/null
}

read_centiseconds() {
  IFS='. ' read -r seconds fraction _ </proc/uptime
  # A leading zero would make the fraction octal.
  now_cs=$((seconds * 100 + 1$fraction - 100))
}

# A program that cannot start works until it ends, whereas a server soon waits for requests. Three looks in a row rule out that
# one process has only woken another.
wait_until_settled() {
  read_centiseconds
  end_cs=$((now_cs + violin_start_limit_cs))
  idle_looks=0
  while [ $idle_looks -lt 3 ] && [ "$now_cs" -lt $end_cs ]; do
    "$violin_tools/usleep" 7000
    if is_idle; then idle_looks=$((idle_looks + 1)); else idle_looks=0; fi
    read_centiseconds
  done
}

umask 022
"$violin_tools/mkdir" -p "$violin_folder" /run/violin
# As in Docker, every user can listen on every port.
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
prepare
clear_state
! has_fault || "$violin_tools/rm" -f "$violin_paused_file" "$violin_killed_file" "$violin_holders_file" "$violin_signalled_file"
"$violin_tools/start-stop-daemon" -S -b -p "$violin_pid_file" -x "$0" -- watch || exit
until read -r id <"$violin_pid_file" || has_ended; do "$violin_tools/usleep" 3000; done
wait_until_settled
