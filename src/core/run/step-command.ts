/** Builds the command of an `exec` step of an experiment. Pure. */

/** Syntax that busybox's shell and bash have, and dash lacks. */
const extendedSyntax: readonly RegExp[] = [
  /\[\[ |\[ [^\]]* == /,
  /&>|[<>]\(|(?:^|[\s=])\$'/,
  /\$\{?(?:RANDOM|EPOCHSECONDS|EPOCHREALTIME|HOSTNAME)\b/,
  /\$\{\w+(?:\/|:[\d $(])/,
  /\$\(\([^)]*(?:\*\*|\+\+|--)/,
  /(?:^|[;&|({]|\b(?:do|then|else) )\s*(?:source|let|function) /m,
  /\b(?:echo -n?e|read(?: -r)? -[tnsdu]|set -\w*o pipefail|wait -n)/
]

/** Runs the line in `$0` with bash, or without bash in the shell that `env` chooses. */
const inExtendedShell = 'command -v bash >/dev/null && exec bash -c "$0" sh; exec env sh -c "$0"'

/** Returns the program and arguments that run a line as `violin exec … sh -c` does, with further variables. */
export function stepCommand(line: string, env: Readonly<Record<string, string>>): string[] {
  // With a PATH of its own, a step still finds the commands of busybox.
  const variables = Object.entries(env).map(([name, value]) =>
    name === 'PATH' ? `PATH=${value}:/usr/lib/violin/bin` : `${name}=${value}`
  )
  const script = extendedSyntax.some((syntax) => syntax.test(line)) ? [inExtendedShell, line] : [line, 'sh']
  // For a plain `sh`, the `env` of busybox starts busybox's shell, which prefers its own `ip` and `tc` to those of the image.
  return ['env', ...variables, '/bin/sh', '-c', ...script]
}
