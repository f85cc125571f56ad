/** Rewrites the forms of other tools that we accept into our own. */

/** Commands whose argument can be a topology file, which Compose, kubectl and containerlab pass with a flag. */
const fileVerbs: ReadonlySet<string> = new Set(['apply', 'plan', 'up', 'down', 'delete', 'graph'])
export const fileFlags: readonly string[] = ['-f', '--file', '--filename', '-t', '--topo', '--topology']

/** Returns the arguments as the commands define them. */
export function standardArguments(args: readonly string[]): readonly string[] {
  const [verb = '', ...rest] = args
  if (verb === 'version' && rest.length === 0) return ['--version']
  if (verb === 'exec') return [verb, ...withEndOfFlags(rest)]
  return fileVerbs.has(verb) ? [verb, ...withoutFileFlag(rest)] : args
}

/** Inserts `--` before the command, which is the second word that is no flag. */
function withEndOfFlags(args: readonly string[]): readonly string[] {
  const [, command] = args.flatMap((arg, index) => (arg.startsWith('-') ? [] : [index]))
  if (command === undefined || args.includes('--')) return args
  // containerlab names the machine and the command with flags.
  return ['--label', '--cmd'].includes(args[command - 1] as string) ? args : args.toSpliced(command, 0, '--')
}

function withoutFileFlag(args: readonly string[]): readonly string[] {
  const at = args.findIndex((arg) => arg === '--' || fileFlags.includes(arg.split('=')[0] as string))
  const [flag = '--', next = '--'] = at < 0 ? [] : args.slice(at)
  if (flag.includes('=')) return args.with(at, flag.slice(flag.indexOf('=') + 1))
  return flag === '--' || /^-./.test(next) ? args : args.toSpliced(at, 1)
}
