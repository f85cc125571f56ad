# Runs the units of systemd in a machine without systemd. systemctl.sh sets `unit`, and calls `read_unit` first.
# shellcheck shell=dash
# shellcheck disable=SC1090,SC1091,SC2154 # The files exist only in the image, and systemctl.sh sets the variables.

states=/run/violin-units
logs=/var/log/journal
start_timeout_seconds=90

# Replaces an alias, such as `bind9`, by the name of its unit, and reads the settings. Fails if no unit runs this service.
read_unit() {
  local file template instance=${unit#*@}
  file=$(grep -lsx "Alias=$unit.service" /usr/lib/systemd/system/*.service | head -n 1)
  [ -z "$file" ] || unit=$(basename "$file" .service)
  case $unit in *@*) template=${unit%@*}@ ;; *) template=$unit ;; esac
  for file in "/etc/systemd/system/$unit.service" "/usr/lib/systemd/system/$unit.service" \
    "/etc/systemd/system/$template.service" "/usr/lib/systemd/system/$template.service"; do
    [ ! -f "$file" ] || break
  done
  [ -f "$file" ] || return
  settings=$(awk 1 "$file" "/etc/systemd/system/$unit.service.d/"*.conf 2>/dev/null | tr -d '\r' |
    sed -e ':join' -e '/^[^#].*\\$/ { N; s/\\\n/ /; b join; }' -e 's/^ *\([A-Za-z]*\) *= */\1=/' \
      -e "s/%[iI]/$instance/g; s/%N/$unit/g; s/%n/$unit.service/g; s|%t|/run|g; s/%%/%/g")
  # Such a unit only groups others that systemd would generate, as for PostgreSQL. The init script starts them all.
  case $(values ExecStart) in /bin/true | /usr/bin/true) return 1 ;; esac
}

# Prints the values of a setting, one a line. An empty value removes the earlier ones.
values() {
  local line found=''
  while IFS= read -r line; do
    case $line in
      "$1=") found='' ;;
      "$1="*) found="$found${line#*=}$newline" ;;
    esac
  done <<END
$settings
END
  printf %s "$found"
}
newline=$(printf '\n.')
newline=${newline%.}

last_value() {
  local all
  all=$(values "$1")
  echo "${all##*"$newline"}"
}

# Prints the account of the unit's commands. A machine cannot give capabilities to a user, so such a unit runs as root.
account() {
  local user group
  user=$(last_value User) group=$(last_value Group)
  [ -z "$user" ] || [ -n "$(values AmbientCapabilities)" ] || echo "$user${group:+:$group}"
}

# Replaces the shell by a command of the unit.
become() {
  local command=$1 prefix=${1%%[!+!:-]*} file folder owner
  set -af
  eval "set -- $(values Environment | tr '\n' ' ')"
  for file; do export "${file?}"; done
  for file in $(values EnvironmentFile); do
    if [ "$file" = "${file#-}" ] || [ -e "${file#-}" ]; then . "${file#-}"; fi
  done
  folder=$(last_value WorkingDirectory)
  [ -z "$folder" ] || cd "${folder#-}" || [ "$folder" != "${folder#-}" ] || exit
  eval "set -- ${command#"$prefix"}"
  owner=$(account)
  case $prefix in *[+!]*) owner='' ;; esac
  [ -n "$owner" ] || exec setsid "$@"
  exec setsid /usr/sbin/start-stop-daemon --start --chuid "$owner" --chdir "$PWD" --pidfile /nonexistent --startas /usr/bin/env -- "$@"
}

# Runs the commands of a setting in order, until one without the prefix `-` fails.
run() {
  local command
  while IFS= read -r command; do
    [ -z "$command" ] || (become "$command") </dev/null >>"$logs/$unit.log" 2>&1 || [ "$command" != "${command#-}" ] || return
  done <<END
$(values "$1")
END
}

create_folders() {
  local pair name path owner
  owner=$(account)
  for pair in Runtime:/run State:/var/lib Cache:/var/cache Logs:/var/log; do
    for name in $(values "${pair%:*}Directory"); do
      path=${pair#*:}/${name%%:*}
      mkdir -p "$path" || return
      # Without other users, the service only simulates its account, and writes as root.
      [ -z "$owner" ] || [ -n "$UID_WRAPPER" ] || chown "$owner" "$path" || return
    done
  done
}

# Starts the main process, and waits until it reports that it is ready, as sd_notify(3) describes.
start_notifying() {
  local socket=$states/$unit.socket report=$states/$unit.report reader ticks=0
  rm -f "$socket"
  socat -u "UNIX-RECV:$socket,mode=666" - </dev/null >"$report" 2>&1 &
  reader=$!
  until [ -S "$socket" ]; do kill -0 $reader && usleep 10000 || return; done
  NOTIFY_SOCKET=$socket start_in_background
  until grep -q READY=1 "$report" || ! is_running || [ $((ticks += 1)) -gt $((start_timeout_seconds * 20)) ]; do usleep 50000; done
  kill $reader
  grep -q READY=1 "$report"
}

start_in_background() {
  (become "$(last_value ExecStart)") </dev/null >>"$logs/$unit.log" 2>&1 &
  export MAINPID=$!
}

# Starts a program that forks, and finds the process that remains: by its file, or else by its environment.
start_forking() {
  local file ticks=0
  file=$(last_value PIDFile)
  [ "$file" = "${file#[!/]}" ] || file=/run/$file
  run ExecStart || return
  if [ -n "$file" ]; then
    until [ -s "$file" ] || [ $((ticks += 1)) -gt 100 ]; do usleep 50000; done
    MAINPID=$(head -n 1 "$file" | tr -d ' ')
  else
    MAINPID=$(env -i grep -ls "INVOCATION_ID=$INVOCATION_ID" /proc/[0-9]*/environ | cut -d / -f 3 | sort -n | head -n 1)
  fi
  export MAINPID
  is_running
}

is_running() { [ -n "$MAINPID" ] && [ -d "/proc/$MAINPID" ]; }

# The state is the id of the main process. It is empty for a unit that remains active after its commands have ended.
unit_is_active() {
  [ -e "$states/$unit" ] || return
  read -r MAINPID <"$states/$unit"
  export MAINPID
  [ -z "$MAINPID" ] || is_running
}

start_unit() {
  export MAINPID=''
  rm -f "$states/$unit"
  create_folders && run ExecStartPre || return
  case $(last_value Type) in
    oneshot) run ExecStart ;;
    forking) start_forking ;;
    notify*) start_notifying ;;
    *) start_in_background ;;
  esac || { end_main_process; return 1; }
  case $MAINPID:$(last_value RemainAfterExit) in [0-9]* | :yes | :true) echo "$MAINPID" >"$states/$unit" ;; esac
  run ExecStartPost
}

end_main_process() {
  local signal
  signal=$(last_value KillSignal)
  signal=${signal:-SIGTERM}
  ! is_running || start-stop-daemon --stop --oknodo --quiet --pid "$MAINPID" --retry "${signal#SIG}/$start_timeout_seconds/KILL/5"
}

stop_unit() {
  unit_is_active || return 0
  run ExecStop
  end_main_process || return
  rm "$states/$unit"
  run ExecStopPost
}

reload_unit() {
  if ! unit_is_active; then
    echo "systemctl: $unit is not active; start it first" >&2
    return 1
  elif [ -n "$(values ExecReload)" ]; then
    run ExecReload
  elif [ "$(last_value Type)" = notify-reload ]; then
    kill -HUP "$MAINPID"
  else
    echo "systemctl: $unit cannot reload; restart it" >&2
    return 1
  fi
}

can_reload() { [ -n "$(values ExecReload)" ] || [ "$(last_value Type)" = notify-reload ]; }

# Changes a unit, and prints its last output if that fails.
change_unit() {
  . /usr/lib/violin/before-service
  mkdir -p "$states" "$logs"
  case $1 in
    start) start_unit ;;
    stop) stop_unit ;;
    restart) stop_unit && start_unit ;;
    reload) reload_unit ;;
    force-reload) if can_reload; then reload_unit; else stop_unit && start_unit; fi ;;
  esac && return
  echo "systemctl: $1 of $unit failed; its output is in $logs/$unit.log" >&2
  tail -n 10 "$logs/$unit.log" >&2
  return 1
}

print_unit_status() {
  local state='inactive (dead)' status=3
  if unit_is_active; then state="active (running), process $MAINPID" status=0; fi
  [ $status != 0 ] || [ -n "$MAINPID" ] || state='active (exited)'
  printf '%s.service - %s\n  Active: %s\n' "$unit" "$(last_value Description)" "$state"
  [ ! -e "$logs/$unit.log" ] || tail -n 10 "$logs/$unit.log"
  return $status
}
