# Stops the programs of a machine (`sh -e`, with busybox).
# shellcheck shell=dash

# Sets $session to the session of a process. See proc(5).
read_session() {
  local pid="$1" line
  read -r line <"/proc/$pid/stat" || return
  # shellcheck disable=SC2086 # Splits the fields after the name.
  set -- ${line##*) }
  session=$4
}

read_session $$
own_session=$session
seen=" 1 $$ "
found=yes
while [ $found = yes ]; do
  found=no
  # shellcheck disable=SC2164 # /proc exists.
  for pid in $(cd /proc; printf '%s\n' [0-9]* | sort -n); do
    case $seen in *" $pid "*) continue ;; esac
    read_session "$pid" || continue
    read -r score <"/proc/$pid/oom_score_adj" || continue
    [ "$own_session" = 0 ] || [ "$session" != "$own_session" ] || continue
    # Spares the agent of a virtual machine, which alone is exempt from the OOM killer.
    [ "$score" != -1000 ] || [ ! -p /run/violin/out ] || continue
    seen="$seen$pid "
    found=yes
    kill -STOP "$pid" || :
  done
done
