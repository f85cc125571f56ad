# Starts the program of `click:` under the watcher of watcher.sh. Fails if the program does not stay up at its start. Its output
# goes to the machine's log and to `logread`.
# shellcheck shell=dash
: "${program:?}" "${configuration:?}" "${log_kib:?}" "${output:?}" "${proven_seconds:?}" "${max_failures:?}"
: "${violin_pid_file:?}" "${violin_state_file:?}"

# shellcheck disable=SC2016 # The inner shell expands these.
run_program() { setsid sh -c 'echo $$ >"$0"; exec "$@"' "$violin_pid_file" "$program" "$configuration"; }

after_end() { echo "it ended with status ${violin_status:?}, and begins again"; }

count_ends() {
  read -r state _ restarts <"$violin_state_file" || return
  [ "$state" = running ] && ends=$restarts || ends=$((restarts + 1))
}

[ -x "$program" ] || { echo "there is no program $program"; exit 1; }
syslogd -C"$log_kib"
clear_state
(set +e; watch_program 2>&1 | tee -a "$output" | logger -t click) </dev/null >/dev/null 2>&1 &

seen=0
while sleep $((proven_seconds + (seen > 0))) && count_ends && [ "$ends" != "$seen" ]; do
  seen=$ends
  if [ "$seen" -ge "$max_failures" ]; then
    # shellcheck disable=SC2016 # The quotes mark a keyword.
    echo 'the program of `click:` keeps failing; correct it or its configuration'
    logread | sed -n 's/.* click: //p' | tail -n 2
    exit 1
  fi
done
