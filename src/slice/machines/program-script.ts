/** Generates the script that starts and stops the program of a container image in a machine, for all drivers. */
import { quote, withVariables } from '#core/base/shell.ts'
import { programLogPath as logPath } from '#core/routing/config-paths.ts'
import {
  failMachine,
  maxFailures,
  programFailures,
  provenSeconds,
  stableSeconds
} from '#core/routing/program-failure.ts'
import type { ContainerSettings } from '#core/spec/words.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsFolder } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'

/** Time for the program to end after its stop signal. */
export const programStopMs = 3_000
/** A program that ends within this time after its start has failed. */
const earlyEndMs = 300
const pollMs = 100

const tools = `/${toolsFolder}`
export const pidPath = '/run/violin/program.pid'
const statusPath = '/run/violin/program.status'
const healthPath = '/run/violin/health'
const failuresPath = '/run/violin/program.failures'
/** Empty during the start, then `proven`, and at last `stopped`. */
const phasePath = '/run/violin/program.phase'

function isNamed({ entrypoint, command }: ContainerSettings = {}): boolean {
  return (entrypoint ?? command) !== undefined
}

/** Returns the script that runs last in a start, and fails if a program of the topology keeps failing; empty: it names none. */
export function commandCheck(program: ImageProgram | null, settings?: ContainerSettings): string {
  if (program === null || program.argv.length === 0 || !isNamed(settings) || settings?.boot === 'init')
    return ''
  return `tries=0
while [ $((tries += 1)) -le ${maxFailures} ]; do
  read -r before <${failuresPath}
  ${tools}/sleep $((${provenSeconds} + (before > 0)))
  read -r after <${failuresPath}
  [ "$before" != "$after" ] || { echo proven >${phasePath}; exit 0; }
done
echo '${programFailures.command.reason}'
${tools}/tail -n 2 ${logPath}
exit 1
`
}

/**
 * Returns a shell script: without an argument it starts the program, and prints a warning if the program fails at once
 * or its health check does. With `stop` it stops the program. `hasUsers`: the machine has users other than root.
 * A program that the topology names starts again after a failure, and fails its machine if it keeps failing.
 */
export function programScript(
  program: ImageProgram,
  hasUsers: boolean,
  settings: ContainerSettings = {}
): string {
  const script = withVariables(readShellFile('program.sh', import.meta.url), {
    violin_tools: tools,
    violin_folder: program.folder,
    violin_stop_signal: program.stopSignal,
    violin_restarts: String(isNamed(settings)),
    violin_log: logPath,
    violin_pid_file: pidPath,
    violin_status_file: statusPath,
    violin_failures_file: failuresPath,
    violin_phase_file: phasePath,
    violin_stable_seconds: stableSeconds,
    violin_max_failures: maxFailures,
    violin_stop_polls: programStopMs / pollMs,
    violin_poll_us: pollMs * 1_000,
    violin_early_end_us: earlyEndMs * 1_000
  })
  const lines = [
    `#!${tools}/sh`,
    `exec_program() { exec ${program.argv.map(quote).join(' ')}; }`,
    `fail_machine() { ${failMachine(programFailures.command)}; }`,
    'select_user() {',
    ...(hasUsers && program.user !== '' ? userLines(program.user) : [':']),
    '}',
    script,
    ...healthLines(program.health)
  ]
  return `${lines.join('\n')}\n`
}

/**
 * Sets the option for the user. As in Docker, a number needs no entry in /etc/passwd. The names of variables differ from
 * those of images, because the program inherits them.
 */
function userLines(text: string): string[] {
  const [user = '', group = ''] = text.split(':')
  const isNumber = /^\d+$/.test(user)
  const add = `{ VIOLIN_ROW=u${user}:x:${user}:0::/:/bin/sh; echo "$VIOLIN_ROW" >>/etc/passwd; }`
  return [
    `VIOLIN_ROW=$(${tools}/awk -F: -v wanted=${quote(user)} '$1 == wanted || $3 == wanted { print; exit }' /etc/passwd)`,
    `[ -n "$VIOLIN_ROW" ] || ${isNumber ? add : `{ echo ${quote(`its image has no user ${user}`)}; exit 0; }`}`,
    'export USER="${VIOLIN_ROW%%:*}"',
    `VIOLIN_USER="-c $USER${group === '' ? '' : `:${group.replaceAll(/[^\w.-]/g, '')}`}"`,
    'VIOLIN_ROW=${VIOLIN_ROW%:*}',
    'export HOME="${VIOLIN_ROW##*:}"'
  ]
}

/** Returns the lines that wait for a health check while the process `$id` runs. */
export function healthLines(health: ImageProgram['health']): string[] {
  if (health === null) return []
  const check = `${tools}/timeout ${health.timeoutSeconds} ${health.argv.map(quote).join(' ')}`
  return [
    'tries=0',
    `until ${check} >${healthPath} 2>&1; do`,
    `  if [ $((tries += 1)) -ge ${health.limitSeconds} ] || ! [ -e "/proc/$id/exe" ]; then`,
    `    output=$(${tools}/tail -n 3 ${healthPath})`,
    '    echo "the health check of its image fails${output:+: }"$output',
    '    break',
    '  fi',
    `  ${tools}/sleep 1`,
    'done'
  ]
}
