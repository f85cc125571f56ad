/** Generates the scripts that start, check and stop the watched program of a machine, for all drivers. */
import { quote, withVariables } from '#core/base/shell.ts'
import { programStatePath as statePath, reportsPath } from '#core/routing/config-paths.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { namesProgram, programOnlyVariables } from '#core/spec/programs.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { provenSeconds } from '#core/status/program.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsOf } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'

/** Time for the program to end after its stop signal. */
export const programStopMs = 10_000
/** Time for the check of `ready:` to succeed, and for each of its runs. */
const readyLimitMs = 120_000
const readyCheckSeconds = 30
const readyPollMs = 300
/** The pause before a restart doubles from one second up to this, and is reset by a run of {@link stableSeconds}. */
const maxPauseSeconds = 30
const stableSeconds = 10
/** A program that keeps failing for this time after `run:` cannot start. Until then it may be waiting for another machine. */
const patienceSeconds = 15
/** A program that ends within this time after its start has failed. */
const earlyEndMs = 300
const pollMs = 100

/** A check of the start exits with this status while the program cannot start. src/guest/first repeats the number. */
export const failingStatus = 75

export const pidPath = '/run/violin/program.pid'
/** Exists while the program is to stay paused. */
export const pausedPath = '/run/violin/program.paused'
const healthPath = '/run/violin/health'
/** Empty during the start, then perhaps `judged`, and at last `stopped`. */
const phasePath = '/run/violin/program.phase'

/** Returns the path of {@link programScript} in a machine. */
export function programScriptPath(entity: Pick<SpecEntity, 'driver'>): string {
  return isNamespace(entity) ? '/run/violin/program' : '/violin/program'
}

/** `unless-ended`: as `on-failure`, but not after SIGINT or SIGTERM. */
function respawnOf({ container }: SpecEntity): 'always' | 'on-failure' | 'never' | 'unless-ended' {
  return container?.respawn ?? (namesProgram(container) ? 'unless-ended' : 'never')
}

/** Returns the script that follows `run:`, and fails if a program without `respawn:` keeps failing; empty: it needs none. */
export function commandCheck(entity: SpecEntity, program: ImageProgram | null): string {
  if (program === null || respawnOf(entity) !== 'unless-ended' || entity.container?.boot === 'init') return ''
  const script = withVariables(readShellFile('prove-program.sh', import.meta.url), {
    tools: toolsOf(entity),
    state_file: statePath,
    phase_file: phasePath,
    proven_seconds: provenSeconds,
    patience_seconds: patienceSeconds,
    failing_status: failingStatus
  })
  return `${script}\n`
}

/** Returns the script that runs last in a start, and waits for `ready:`; empty: the machine lacks that word. */
export function readyScript(entity: SpecEntity): string {
  const check = entity.container?.ready
  if (check === undefined) return ''
  const script = withVariables(readShellFile('ready.sh', import.meta.url), {
    violin_tools: toolsOf(entity),
    violin_check: check,
    violin_check_seconds: readyCheckSeconds,
    violin_limit_seconds: readyLimitMs / 1_000,
    violin_poll_us: readyPollMs * 1_000,
    violin_state_file: statePath,
    violin_output_file: healthPath,
    violin_reports: reportsPath,
    violin_failing_status: failingStatus
  })
  return `${script}\n`
}

/**
 * Returns a shell script: without an argument it starts the program, and prints a warning if its health check
 * fails. With `stop` it stops the program.
 */
export function programScript(entity: SpecEntity, program: ImageProgram): string {
  const tools = toolsOf(entity)
  const hasUsers = !isNamespace(entity) || entity.users === true
  const script = withVariables(readShellFile('program.sh', import.meta.url), {
    violin_tools: tools,
    violin_folder: program.folder,
    violin_name: program.argv[0] || '""',
    violin_stop_signal: program.stopSignal,
    violin_respawn: respawnOf(entity),
    violin_output: outputPipe('program'),
    violin_pid_file: pidPath,
    violin_state_file: statePath,
    violin_phase_file: phasePath,
    violin_paused_file: pausedPath,
    violin_killed_file: '/run/violin/program.killed',
    violin_reports: reportsPath,
    violin_stable_seconds: stableSeconds,
    violin_max_pause_seconds: maxPauseSeconds,
    violin_stop_polls: programStopMs / pollMs,
    violin_poll_us: pollMs * 1_000,
    violin_early_end_us: earlyEndMs * 1_000
  })
  const lines = [
    `#!${tools}/sh`,
    `exec_program() { ${execCommand(entity, program)}; }`,
    'select_user() {',
    ...(hasUsers && program.user !== '' ? userLines(tools, program.user) : [':']),
    '}',
    script,
    ...healthLines(tools, program.health)
  ]
  return `${lines.join('\n')}\n`
}

/** Returns the command that replaces the shell by the program, whose path is `$1`. */
function execCommand(entity: SpecEntity, { argv }: ImageProgram): string {
  const args = argv.slice(1).map(quote).join(' ')
  const variables = programOnlyVariables(entity).map(([name, value]) => quote(`${name}=${value}`))
  if (variables.length === 0) return `exec -a "$violin_name" "$1" ${args}`
  return `exec ${toolsOf(entity)}/env ${variables.join(' ')} "$1" ${args}`
}

/**
 * Sets the option for the user. As in Docker, a number needs no entry in /etc/passwd. The names of variables differ from
 * those of images, because the program inherits them.
 */
function userLines(tools: string, text: string): string[] {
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
export function healthLines(tools: string, health: ImageProgram['health']): string[] {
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
