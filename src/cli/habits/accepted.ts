/** Rewrites the forms of other tools that we accept into our own. */
import { resolve } from 'node:path'

/** Commands whose argument can be a topology file, which Compose, kubectl and containerlab pass with a flag. */
const fileVerbs: ReadonlySet<string> = new Set(['apply', 'plan', 'up', 'down', 'delete', 'graph'])
export const fileFlags: readonly string[] = ['-f', '--file', '--filename', '-t', '--topo', '--topology']

/** Returns the arguments as the commands define them. */
export function standardArguments(args: readonly string[]): readonly string[] {
  const [verb = '', ...rest] = args
  if (verb === 'version' && rest.length === 0) return ['--version']
  if (verb === 'exec') return [verb, ...withEndOfFlags(rest)]
  if (verb === 'logs') return args.flatMap((arg) => (/^-n\d+$/.test(arg) ? ['-n', arg.slice(2)] : arg))
  if (verb === 'fault' && rest[0] === 'clock') return withOffsetLast(args)
  if (verb === 'daemon' && rest[0] === 'status') return rest
  return fileVerbs.has(verb) ? [verb, ...withoutFileFlags(rest)] : args
}

/** Flags of Docker's `exec` with a value, and the words before the command that have the same effect; null: none have. */
const execOptions: ReadonlyMap<string, (value: string) => readonly string[] | null> = new Map(
  Object.entries({
    '-e|--env': (variable: string) => (/^\w+=/.test(variable) ? ['env', variable] : null),
    '-w|--workdir': (folder: string) => ['sh', '-c', 'cd "$0" && exec "$@"', folder]
  }).flatMap(([flags, words]) => flags.split('|').map((flag) => [flag, words] as const))
)

/** Inserts `--` before the command, which is the second word that is no flag. */
function withEndOfFlags(args: readonly string[], prefix: readonly string[] = []): readonly string[] {
  const [target = args.length, command] = args.flatMap((arg, index) => (arg.startsWith('-') ? [] : [index]))
  if (args.slice(0, target).includes('-T'))
    return withEndOfFlags(args.toSpliced(args.indexOf('-T'), 1), prefix)
  // In one word, the user cannot be taken for the machine.
  if (['-u', '--user'].includes(args[target - 1] ?? '') && command !== undefined)
    return withEndOfFlags(args.toSpliced(target - 1, 2, `--user=${args[target]}`), prefix)
  const option =
    command === undefined ? null : execOptions.get(args[target - 1] ?? '')?.(args[target] as string)
  if (option != null) return withEndOfFlags(args.toSpliced(target - 1, 2), [...prefix, ...option])
  const end = args.indexOf('--')
  if (command === undefined || (end >= 0 && end < target)) return args
  if (end >= 0 && end < command) return args.toSpliced(end + 1, 0, ...prefix)
  // containerlab names the machine and the command with flags.
  if (['--label', '--cmd'].includes(args[command - 1] as string)) return args
  // `exec a ping -- -c 1 b` has always run `ping -c 1 b`.
  const isOurEnd = end >= 0 && !args.slice(command, end).some((arg) => /^-(?![in]$|-d)/.test(arg))
  return isOurEnd && prefix.length === 0 ? args : args.toSpliced(command, 0, '--', ...prefix)
}

const oneOffValueFlags = /^(?:-[feu]|--(?:file|env|user|profile|env-file|pull|set|driver|name|dir))$/

/**
 * As in Compose, all words after the service of `one-off` belong to its command, even `--dir`. The machine is always removed, so
 * `--rm` says nothing.
 */
export function withOneOffCommand(args: readonly string[]): readonly string[] {
  const [verb = 0, at] = args.flatMap((arg, index) =>
    arg.startsWith('-') || oneOffValueFlags.test(args[index - 1] ?? '') ? [] : [index]
  )
  if (args[verb] !== 'one-off' || at === undefined) return args
  const flags = args.slice(0, at).filter((arg) => !['--rm', '--', '-i', '-t', '-it'].includes(arg))
  return [...flags, '--', args[at] as string, ...args.slice(args[at + 1] === '--' ? at + 2 : at + 1)]
}

/** Moves a negative offset behind `--`, because it looks like a flag. */
function withOffsetLast(args: readonly string[]): readonly string[] {
  const at = args.findIndex((arg) => /^-\d/.test(arg))
  return at < 0 || args.includes('--') ? args : [...args.toSpliced(at, 1), '--', args[at] as string]
}

/** Several files are those of one Compose project. */
function withoutFileFlags(args: readonly string[]): readonly string[] {
  const split = args.flatMap((arg) =>
    arg.startsWith('--file=') ? ['--file', arg.slice('--file='.length)] : arg
  )
  const isFlag = (index: number): boolean => ['-f', '--file'].includes(split[index] ?? '')
  const files = split.filter((_, index) => isFlag(index - 1))
  if (files.length < 2) return withoutFileFlag(args)
  const others = split.filter((_, index) => !isFlag(index) && !isFlag(index - 1))
  return [files[0] as string, `--set=COMPOSE_FILE=${files.map((file) => resolve(file)).join(':')}`, ...others]
}

function withoutFileFlag(args: readonly string[]): readonly string[] {
  const at = args.findIndex((arg) => arg === '--' || fileFlags.includes(arg.split('=')[0] as string))
  const [flag = '--', next = '--'] = at < 0 ? [] : args.slice(at)
  // The file precedes the services.
  if (flag.includes('=')) return [flag.slice(flag.indexOf('=') + 1), ...args.toSpliced(at, 1)]
  return flag === '--' || /^-./.test(next) ? args : [next, ...args.toSpliced(at, 2)]
}
