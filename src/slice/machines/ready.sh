# Waits until the check of `ready:` succeeds. Fails with the check's last output after $violin_limit_seconds. If the program has failed,
# exits with $violin_failing_status instead, and the driver repeats this script.
#
# The check inherits each variable of the machine. The prefix `violin_` keeps this script from changing one.
# shellcheck shell=dash
: "${violin_tools:?}" "${violin_check:?}" "${violin_check_seconds:?}" "${violin_limit_seconds:?}" "${violin_poll_us:?}"
: "${violin_state_file:?}" "${violin_output_file:?}" "${violin_reports:?}" "${violin_failing_status:?}"

# Unlike the date, this time never jumps.
read_clock() { IFS=. read -r violin_now _ </proc/uptime; }

has_failed() { [ "${violin_status:--}" != - ] && [ "$violin_status" != 0 ]; }

[ ! -p "$violin_reports" ] || echo checking >"$violin_reports"
read_clock
violin_end=$((violin_now + violin_limit_seconds))
until "$violin_tools/timeout" -s KILL "$violin_check_seconds" /bin/sh -c "$violin_check" >"$violin_output_file" 2>&1; do
  [ ! -e "$violin_state_file" ] || read -r violin_state violin_status _ <"$violin_state_file"
  if has_failed && [ "$violin_state" = exited ]; then
    # Only a user can still make the check succeed, so a repeated run pauses first.
    [ ! -e "$violin_output_file.reported" ] || "$violin_tools/sleep" 5
    : >"$violin_output_file.reported"
    exit "$violin_failing_status"
  fi
  read_clock
  if [ "$violin_now" -ge "$violin_end" ]; then
    ! has_failed || exit "$violin_failing_status"
    echo "the check has not succeeded in $violin_limit_seconds s"
    "$violin_tools/tail" -n 2 "$violin_output_file"
    exit 1
  fi
  "$violin_tools/usleep" "$violin_poll_us"
done 2>/dev/null
