# Starts the processes that report which of the interfaces in $cable_names are down (`sh -e`, with busybox).
# shellcheck shell=dash
: "${cable_names:?}" "${program_path:?}"

[ -p /run/violin/idle ] || mkfifo /run/violin/idle
if events=$(PATH=$program_path; command -v link-events); then
  poll=
  "$events" </dev/null 1<>/run/violin/idle 2>/dev/null 3>&- &
  echo $! >/run/violin/cables.pid
else
  # A machine that release 0.4.0 has saved lacks the program.
  poll='-t 0.1'
fi
(
  set +e
  # An init may mount its own /run.
  cd /run/violin || exit
  reported=unknown
  while :; do
    down=
    for name in $cable_names; do
      flags=1
      read -r flags <"/sys/class/net/$name/flags"
      [ $((flags & 1)) = 1 ] || down="$down $name"
    done
    [ "$down" = "$reported" ] || echo "down$down" >out
    reported=$down
    # shellcheck disable=SC2086,SC2229 # $poll has options.
    read -r $poll _
  done
) <>/run/violin/idle >/dev/null 2>&1 3>&- &
echo $! >>/run/violin/cables.pid
