# Starts the program of `click:`, and restarts it whenever it ends. Fails if the program does not stay up at its start. Its output
# goes to the machine's log and to `logread`.
# shellcheck shell=dash
: "${program:?}" "${configuration:?}" "${log_kib:?}" "${output:?}" "${proven_seconds:?}" "${max_failures:?}"
failures_file=/run/violin/click

run_repeatedly() {
  failures=0
  while :; do
    "$program" "$configuration"
    echo "it ended with status $?, and begins again"
    echo $((failures += 1)) >$failures_file
    sleep 1
  done
}

[ -x "$program" ] || { echo "there is no program $program"; exit 1; }
syslogd -C"$log_kib"
echo 0 >$failures_file
(set +e; run_repeatedly 2>&1 | tee -a "$output" | logger -t click) </dev/null >/dev/null 2>&1 &

seen=0
while sleep $((proven_seconds + (seen > 0))) && now=$(cat $failures_file) && [ "$now" != "$seen" ]; do
  seen=$now
  if [ $((seen)) -ge "$max_failures" ]; then
    # shellcheck disable=SC2016 # The quotes mark a keyword.
    echo 'the program of `click:` keeps failing; correct it or its configuration'
    logread | sed -n 's/.* click: //p' | tail -n 2
    exit 1
  fi
done
