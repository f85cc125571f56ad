import { buildCommand, type Command } from '@stricli/core'
import { isServing } from '#api/client.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { startNewHost } from '../base/setup.ts'
import { readToken } from '../base/token.ts'
import {
  viaFlag,
  jsonFlag,
  networkKeyOption,
  type NewHostFlags,
  newHostFlags,
  switchFlag
} from '../base/flags.ts'

interface Flags extends NewHostFlags {
  readonly via?: readonly string[]
  readonly id?: boolean
}

export const join: Command<Context> = buildCommand<Flags, [token?: string], Context>({
  docs: {
    brief: 'Join a mesh with an invite',
    fullDescription:
      'If another host has the name, this host gets it with a number. Repeating the command with the same invite changes nothing.'
  },
  parameters: {
    flags: {
      ...newHostFlags,
      ...viaFlag,
      id: switchFlag('Only print the id of this host, for `violin invite --for`'),
      ...jsonFlag
    },
    positional: {
      kind: 'tuple',
      parameters: [
        {
          parse: String,
          optional: true,
          placeholder: 'TOKEN',
          brief: 'The invite: its text, @FILE, or - for standard input'
        }
      ]
    }
  },
  async func({ json, id: onlyId, 'network-key': networkKey, ...options }, token) {
    if (onlyId === true) {
      const identity = await runDaemonTask('id', this.dir, {})
      if (json === true) printJson(identity)
      else printLine(identity.id)
      return
    }
    const joinOptions = { token: await readToken(token), ...options, ...networkKeyOption(networkKey) }
    const joined = await withProgressLine(
      'contacting members of the mesh',
      runDaemonTask('join', this.dir, joinOptions)
    )
    await startNewHost(this.dir)
    const isRunning = await isServing(this.dir)
    const { name } = isRunning
      ? await withProgressLine('fetching the records of the mesh', this.service.finishJoin({}))
      : joined
    if (json === true) return printJson({ ...joined, name })
    printLine(`${name} (${joined.id}) ${joined.repeated === true ? 'has already joined' : 'joined'} the mesh`)
    if (!isRunning) printLine('next: run `violin daemon`')
  }
})
