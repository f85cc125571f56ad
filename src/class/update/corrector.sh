# Runs the steps of the machine $machine. The arguments are `own`, `all` or `errors`, and the folder with the stored files.
#
# These lines are a file of each corrected machine. If one changes, the next update restarts machines that it does not correct.
# shellcheck shell=dash
# shellcheck disable=SC2086,SC2231 # The unquoted values are hashes, and the names of machines and steps.
# shellcheck disable=SC2154 # steps.ts sets $machine.
exec </dev/null
part=$1 failed=
export contents=$2 root archive

# Only a machine with the archive runs a join.
is_due() {
  name=${step##*/}
  archive=/var/lib/violin/carried/$key-$name.tar log=/var/lib/violin/correction-$key-$name.log
  case $name in *-join-*) [ -e $archive ] || return 1 ;; esac
  ! grep -qsxF $name "$list"
}

# Waits up to 45 s while another machine corrects the same folder.
take_lock() {
  tries=0
  until [ -z "$root" ] || ln -sn $machine "$lock" || [ "$(readlink "$lock")" = $machine ]; do
    [ $((tries += 1)) -le 225 ] || return 1
    sleep 0.2
  done
}

run_step() {
  take_lock || return
  ! is_due || { sh -e $step && sync -f "${list%/*}" && echo $name >>"$list"; }
  status=$?
  [ -z "$root" ] || rm -f "$lock"
  return $status
}

# place KEY ROOT runs the steps of a place that are due.
# shellcheck disable=SC2034 # steps.ts adds a line that reads $failed.
place() {
  key=$1 root=$2 list=${2:-/var/lib/violin}/.violin-corrected
  [ $part != own ] || [ -z "$root" ] || return 0
  # A lock is named by the last step, because all machines of a folder stop for a new one.
  for step in /var/lib/violin/corrections/$key/*.step; do lock=$root/.violin-lock-${step##*/}; done
  for step in /var/lib/violin/corrections/$key/*.step; do
    is_due || continue
    if [ $part = errors ]; then tail -n 1 $log 2>/dev/null; return; fi
    # A failed step must not lock the student out, so the machine starts anyway, and `errors` prints the failure.
    run_step >$log 2>&1 || { failed=1; return; }
    rm $log
  done
}
