/** Generates the scripts that give a program the user, variables, limits and capabilities of its machine's own one. */
import { readFileSync } from 'node:fs'
import { quote, withVariables } from '#core/base/shell.ts'
import { keptCapabilities, linuxCapabilities } from '#core/spec/capability-names.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { isShellVariable } from '#core/spec/programs.ts'
import { isService, limitNames, type ServiceSettings } from '#core/spec/service-words.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsOf } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'

/** The variables of machines, shells and User-Mode Linux that a container lacks. */
const shellVariables = ['USER', 'TERM', 'SHELL', 'SHLVL', 'PWD', 'OLDPWD', 'mem', 'uml_dir']

let launcher: Uint8Array | undefined

/** Returns the program of launch.c, with its place in a machine. */
export function launcherFile(entity: Pick<SpecEntity, 'driver'>): EntityFile {
  launcher ??= readFileSync(new URL(`launch-${process.arch}.so`, import.meta.url))
  return { path: isNamespace(entity) ? '/run/violin/launch' : '/violin/launch', mode: 0o755, data: launcher }
}

export interface LaunchOptions {
  /** Absent: that of the machine's program. */
  readonly user?: string | undefined
  readonly hasTerminal?: boolean
  /** It is the watched program, and no session. */
  readonly isProgram?: boolean
}

/** Returns the definition of the shell function `launch PROGRAM [ARGUMENT…]`. */
export function launchFunction(
  entity: SpecEntity,
  program: ImageProgram | null,
  { user = program?.user ?? '', hasTerminal = false, isProgram = false }: LaunchOptions = {}
): string {
  const { service } = entity.container ?? {}
  const declared = { ...program?.env, ...entity.env }
  const undeclared = (names: readonly string[]): string[] =>
    names.filter((name) => !Object.hasOwn(declared, name))
  const hasTerm = hasTerminal || (isProgram && service?.tty === true)
  const surplus = undeclared(isService(entity) ? shellVariables : []).filter(
    (name) => name !== 'TERM' || !hasTerm
  )
  const hasUsers = !isNamespace(entity) || entity.users === true
  const functions = withVariables(readShellFile('launch.sh', import.meta.url), {
    violin_user: hasUsers ? user || (isService(entity) ? '0' : '') : '',
    violin_is_program: isProgram ? 1 : '',
    violin_groups: service?.groups?.join(' ') ?? '',
    violin_exports: undeclared(['HOME', 'USER']).join(' ')
  })
  // A shell drops these variables.
  const rows = Object.entries(declared).flatMap(([name, value]) =>
    isShellVariable(name) ? [] : `${name}=${value}`
  )
  const passed = [...rows, ...(service?.env ?? [])]
  const words = [
    ...(passed.length === 0 ? [] : [`${toolsOf(entity)}/env`, ...passed]),
    launcherFile(entity).path,
    limitsOf(service),
    capabilitiesOf(service)
  ]
  const unset = surplus.length === 0 ? '' : `unset ${surplus.join(' ')}; `
  return `${functions}\nexec_launcher() { ${unset}exec ${words.map(quote).join(' ')} "$@"; }`
}

/** Returns the command of a session that runs `argv` as {@link launchFunction} does. */
export function launchCommand(
  entity: SpecEntity,
  program: ImageProgram | null,
  argv: readonly string[],
  options: LaunchOptions
): string[] {
  return [
    `${toolsOf(entity)}/sh`,
    '-c',
    `${launchFunction(entity, program, options)}\nlaunch "$@"`,
    'sh',
    ...argv
  ]
}

/** The limit of locks marks the processes of the program (program.sh), and Linux ignores it. */
function limitsOf({ ulimits = {} }: ServiceSettings = {}): string {
  const limits = Object.entries(ulimits).filter(([name]) => name !== 'locks')
  return limits
    .flatMap(([name, values]) => [
      limitNames.indexOf(name),
      ...values.split(':').map((value) => BigInt.asUintN(64, BigInt(value)))
    ])
    .join(' ')
}

function capabilitiesOf({ capDrop, capAdd = [] }: ServiceSettings = {}): string {
  if (capDrop === undefined) return ''
  const kept = keptCapabilities(capDrop, capAdd)
  return String(kept.reduce((mask, name) => mask + 2 ** linuxCapabilities.indexOf(name), 0))
}
