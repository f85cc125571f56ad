import { runDaemonTask } from '#client/base/program.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { replaceHost, startDaemon } from '../base/setup.ts'
import { readToken } from '../base/token.ts'
import { jsonFlag, networkKeyOption, newHostFlags, textArgument, viaFlag, yesFlag } from '../base/flags.ts'

export const rejoin: Command = defineCommand({
  docs: {
    brief: 'Give the clone of a host an identity of its own',
    fullDescription:
      'Joins with an invite and new keys, and sends nothing with the copied keys, so the original stays as it is. Stops the machines of this host, and deletes its records. Kept files, shared folders and checkpoints go to the trash. Settings and images stay.'
  },
  flags: {
    ...newHostFlags,
    ...viaFlag,
    ...yesFlag,
    ...jsonFlag
  },
  positional: [textArgument('TOKEN', 'The invite: its text, @FILE, or - for standard input')],
  async func({ json, yes = false, 'network-key': networkKey, ...options }, text) {
    const token = await readToken(text)
    await confirm(`replace the host in ${this.dir}, and stop its machines?`, yes)
    const joined = await replaceHost(this, () =>
      runDaemonTask('rejoin', this.dir, { token, ...options, ...networkKeyOption(networkKey) })
    )
    await startDaemon(this.dir)
    if (json === true) return printJson(joined)
    printLine(`${joined.name} (${joined.id}) joined the mesh as a new host`)
    reportLine(`the copied keys are in ${joined.formerKeys}; delete them if the original still has its own`)
    for (const text of joined.trashed) reportLine(text)
    reportLine('this host is in no private network; see `violin network list`')
  }
})
