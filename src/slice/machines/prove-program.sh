# Waits until a program without `respawn:` has run for $proven_seconds, or has ended for good. Exits with $failing_status if
# that takes longer than $patience_seconds. The driver then repeats this script.
# shellcheck shell=dash
: "${tools:?}" "${state_file:?}" "${phase_file:?}" "${proven_seconds:?}" "${patience_seconds:?}" "${failing_status:?}"

# Unlike the date, this time never jumps.
read_clock() { IFS=. read -r now _ </proc/uptime; }

stays_up() {
  read -r first_state _ first_restarts <"$state_file"
  "$tools/sleep" "$proven_seconds"
  read -r state _ restarts <"$state_file"
  [ "$first_state" != restarting ] && [ "$state" != restarting ] && [ "$restarts" = "$first_restarts" ]
}

# Keeps the phase `stopped`.
end_start() { [ -s "$phase_file" ] || echo judged >"$phase_file"; }

read_clock
end=$((now + patience_seconds))
until stays_up; do
  read_clock
  [ "$now" -ge "$end" ] || continue
  end_start
  exit "$failing_status"
done
end_start
