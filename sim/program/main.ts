/** The command line of `violin-sim`. */
import { exit, runProgram } from '#process/program.ts'
import { idleCommand } from './idle.ts'
import { listCommand } from './list.ts'
import { joinsCommand } from './joins.ts'
import { membersCommand } from './members.ts'
import { runCommand } from './run.ts'
import { reportCommand } from './report.ts'
import { swarmCommand } from './swarm.ts'
import { yearsCommand } from './years.ts'
import { type Options, UsageError, help, parseOptions } from './options.ts'

const introduction = `The host that switches a vLAN loses power, and another host takes over. The
simulation repeats this in virtual time, and measures the gap in the traffic.
\`npm run sim -- list\` names the other scenarios.

`

/** Returns the exit status. */
async function main(args: readonly string[]): Promise<number> {
  if (args.length === 0) {
    process.stdout.write(introduction)
    return main(['power-active'])
  }
  try {
    return await run(parseOptions(args))
  } catch (error: unknown) {
    if (!(error instanceof UsageError)) throw error
    const { message, remedy } = error
    process.stderr.write(`violin-sim: ${message}; ${remedy}\n`.replaceAll(/\s*\n\s*(?=.)/g, ' '))
    if (args.includes('--json'))
      process.stdout.write(`${JSON.stringify({ error: { code: 'usage', message, remedy } })}\n`)
    return 2
  }
}

function run(options: Options): number | Promise<number> {
  switch (options.command) {
    case 'run':
      return runCommand(options)
    case 'swarm':
    case 'absences':
      return swarmCommand(options)
    case 'years':
      return yearsCommand(options)
    case 'joins':
      return joinsCommand(options)
    case 'members':
      return membersCommand(options)
    case 'idle':
      return idleCommand(options)
    case 'report':
      return reportCommand(options)
    case 'list':
      return listCommand(options)
    case 'help':
      process.stdout.write(help)
      return 0
  }
}

// A closed pipe is not an error, as in `violin-sim list | head -1`.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
  void exit(0)
})
runProgram(() => main(process.argv.slice(2)))
