/** Generates the scripts that start and stop the watched program of a machine, for all drivers. */
import { quote, withVariables } from '#core/base/shell.ts'
import { reportsPath } from '#core/routing/config-paths.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { respawnOf } from '#core/spec/programs.ts'
import { isOneOff, isService, stopGraceMs } from '#core/spec/service-words.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsOf } from '#images/layout.ts'
import { pollMs, watcherFunctions, watcherPath } from '#process/services/watcher.ts'
import { readShellFile } from '#process/shell-file.ts'
import { threadHolderFile } from './hold-threads.ts'
import { launchFunction } from './launch.ts'
import { nameServerFile } from './name-server.ts'

/** Time for the program to react to a fault. */
export const faultMs = 10_000
/** Longest pause before a restart. */
const maxPauseSeconds = 30
/** The start of a machine waits until its program has ended or is idle, but at most for this time. */
const startLimitMs = 300

export const pidPath: string = watcherPath('program', 'pid')
/** Exists while the program is to stay paused. */
export const pausedPath: string = watcherPath('program', 'paused')
/** The ids of the processes that hold the paused program. */
const holdersPath = '/run/violin/program.holders'

/** Returns the path of {@link programScript} in a machine. */
export function programScriptPath(entity: Pick<SpecEntity, 'driver'>): string {
  return isNamespace(entity) ? '/run/violin/program' : '/violin/program'
}

/** Returns the script that prepares a paused program for criu. */
export function untraceScript(entity: Pick<SpecEntity, 'driver'>): string {
  return `[ ! -s ${holdersPath} ] || ${programScriptPath(entity)} untrace >/dev/null`
}

/** Returns the command that ends the start of the program, after which the pauses between its restarts grow. */
export function judgedCommand(entity: Pick<SpecEntity, 'driver'>): string[] {
  return [programScriptPath(entity), 'judged']
}

/** Returns a shell script: without an argument it starts the program, and with `stop` it stops the program. */
export function programScript(entity: SpecEntity, program: ImageProgram): string {
  const tools = toolsOf(entity)
  const watcher = watcherFunctions({
    name: 'program',
    respawn: respawnOf(entity.container),
    maxPauseSeconds,
    maxRestarts: entity.container?.service?.maxRestarts,
    start: isService(entity) ? (entity.starts ?? 0) : undefined,
    tools,
    reports: reportsPath
  })
  const script = withVariables(readShellFile('program.sh', import.meta.url), {
    violin_folder: program.folder,
    violin_stop_signal: program.stopSignal,
    violin_output: outputPipe('program'),
    violin_holder: threadHolderFile(entity).path,
    violin_holders_file: holdersPath,
    violin_signalled_file: '/run/violin/program.signalled',
    violin_stop_polls: faultMs / pollMs,
    violin_grace_polls: Math.ceil(stopGraceMs(entity) / pollMs),
    violin_start_limit_cs: startLimitMs / 10
  })
  const lines = [
    `#!${tools}/sh`,
    launchFunction(entity, program, { isProgram: true }),
    isOneOff(entity)
      ? `exec_program() { exec ${tools}/sleep ${2 ** 31 - 1}; }`
      : `exec_program() { launch ${program.argv.map(quote).join(' ')}; }`,
    ['prepare() { :', ...settingLines(entity), ...nameServerLines(entity, program), '}'].join('\n'),
    watcher,
    script
  ]
  return `${lines.join('\n')}\n`
}

/** The output of these lines is a warning of the machine. */
function settingLines({ container }: SpecEntity): string[] {
  return Object.entries(container?.service?.sysctls ?? {}).map(([name, value]) => {
    const write = `echo ${quote(value)} >/proc/sys/${name.replaceAll('.', '/')}`
    return `(${write}) 2>/dev/null || echo ${quote(`its kernel refuses ${name}=${value}`)}`
  })
}

function nameServerLines(entity: SpecEntity, { ports }: ImageProgram): string[] {
  const flag = ports.some((port) => /^53(?:\/|$)/.test(port)) ? ' --service-has-port-53' : ''
  return isService(entity) ? [`${nameServerFile(entity).path}${flag} </dev/null >/dev/null 2>&1`] : []
}
