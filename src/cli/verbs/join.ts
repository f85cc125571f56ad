import { buildCommand, type Command } from '@stricli/core'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '../base/program.ts'
import { isStartedBySystemd } from '../base/systemd.ts'
import { startNewHost } from '../base/setup.ts'
import { readToken } from '../input/token.ts'
import { viaFlag, jsonFlag, networkKeyOption, type NewHostFlags, newHostFlags } from './common.ts'

interface Flags extends NewHostFlags {
  readonly via?: readonly string[]
  readonly id?: boolean
}

export const join: Command<Context> = buildCommand<Flags, [token?: string], Context>({
  docs: { brief: 'Join a mesh with an invite' },
  parameters: {
    flags: {
      ...newHostFlags,
      ...viaFlag,
      id: {
        kind: 'boolean',
        optional: true,
        withNegated: false,
        brief: 'Only print the id of this host, for `violin invite --for`'
      },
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
    if (json === true) printJson(joined)
    else printLine(`${joined.name} (${joined.id}) joined the mesh`)
    await startNewHost(this.dir)
    if (json !== true && !isStartedBySystemd(this.dir)) printLine('next: run `violin daemon`')
  }
})
