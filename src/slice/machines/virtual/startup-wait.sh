# Waits until the program whose id is in $pid_file has been quiet for $quiet_polls polls.
# shellcheck shell=dash
: "${tools:?}" "${pid_file:?}" "${quiet_polls:?}" "${poll_us:?}" "${max_seconds:?}"

# Sums the page faults of a process and its descendants. A program that only computes or polls has none.
# shellcheck disable=SC2016 # A program of awk.
sum_faults='{ pid = $1; sub(/.*\) /, ""); parent[pid] = $2; faults[pid] = $8 + $9 }
END {
  for (pid in parent) {
    for (up = pid; up != id && up in parent;) up = parent[up]
    if (up == id) sum += faults[pid]
  }
  print sum
}'

[ -e "$pid_file" ] && read -r id <"$pid_file" || id=none
quiet=0
before=
IFS=. read -r began _ </proc/uptime
while [ "$quiet" -lt "$quiet_polls" ] && [ -e "/proc/$id/exe" ]; do
  IFS=. read -r now _ </proc/uptime
  if [ $((now - began)) -ge "$max_seconds" ]; then
    echo "the program of its image is still starting after $max_seconds s; see \`violin logs\` before you configure it"
    break
  fi
  "$tools/usleep" "$poll_us"
  IFS=' /' read -r _ _ _ runnable _ </proc/loadavg
  faults=$("$tools/cat" /proc/[0-9]*/stat 2>/dev/null | "$tools/awk" -v id="$id" "$sum_faults")
  if [ "$runnable" -gt 1 ] && [ "$faults" != "$before" ]; then quiet=0; else quiet=$((quiet + 1)); fi
  before=$faults
done
