/** Runs the program of `click:`, and ends a machine in which it keeps failing. */
import { clickPath } from './config-paths.ts'
import { failMachine, maxFailures, programFailures, provenSeconds, stableSeconds } from './program-failure.ts'

const state = '/run/violin/click'

/** Returns the commands that start the program, and restart it whenever it ends. Its output goes to the machine's log. */
export function clickStart(program: string, logKiB: number): string[] {
  const failure = programFailures.click
  // oxlint-disable-next-line violin/no-long-shell -- The core reads no files.
  return `[ -x ${program} ] || { echo "there is no program ${program}"; exit 1; }
syslogd -C${logKiB}
echo 0 >${state}
(set +e; failures=0
while :; do
  began=$(date +%s)
  ${program} ${clickPath}; status=$?
  echo "it ended with status $status, and begins again"
  [ $(($(date +%s) - began)) -lt ${stableSeconds} ] || failures=0
  failures=$((failures + 1))
  # A user who stops or edits the program must not lose the machine.
  case $status in 0 | 137 | 143) [ ! -e ${state}.proven ] || failures=0 ;; esac
  [ -z "$(find ${clickPath} ${program} -newer ${state}.proven 2>/dev/null)" ] || failures=0
  echo $failures >${state}
  if [ $failures -ge ${maxFailures} ] && [ -e ${state}.proven ]; then
    ${failMachine(failure)}
  fi
  sleep 1
done 2>&1 | logger -t click) </dev/null >/dev/null 2>&1 &
seen=0
while sleep $((${provenSeconds} + (seen > 0))) && now=$(cat ${state}) && [ "$now" != "$seen" ]; do
  seen=$now
  [ $((seen)) -lt ${maxFailures} ] || { echo '${failure.reason}'; logread | sed -n 's/.* click: //p' | tail -n 2; exit 1; }
done
: >${state}.proven`.split('\n')
}
