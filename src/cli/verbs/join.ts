import { isServing } from '#api/client.ts'
import type { Joined, JoinOptions } from '#api/tasks.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine, reportParagraph } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { isStoreLocked } from '#client/base/background.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { ensureDaemon, finishJoin, replaceHost, reportOtherInvite, startNewHost } from '../base/setup.ts'
import { readToken } from '../base/token.ts'
import {
  jsonFlag,
  networkKeyOption,
  newHostFlags,
  optionalArgument,
  switchFlag,
  viaFlag
} from '../base/flags.ts'
import { typedCommand } from '../host/typed-command.ts'
import { reportLending } from '../host/lending.ts'

export const join: Command = defineCommand({
  docs: {
    brief: 'Join a mesh with an invite',
    fullDescription:
      'If another host has the name, this host gets it with a number. A member of the mesh only dials the addresses of the invite and of --via, even if the invite is used or has expired. If this host is the only one of another mesh, the command offers to give that mesh up once the invite is accepted. Its VIOLINs then end, and their kept files go to the trash.'
  },
  flags: {
    start: switchFlag('Also choose a free port, and start the daemon'),
    ...newHostFlags,
    ...viaFlag,
    id: switchFlag('Only print the id of this host, for `violin invite --for`'),
    yes: switchFlag('Give up a mesh that has only this host, without asking'),
    ...jsonFlag
  },
  positional: [optionalArgument('TOKEN', 'The invite: its text, @FILE, or - for standard input')],
  async func({ json, start = false, yes = false, id: onlyId, 'network-key': networkKey, ...options }, token) {
    if (onlyId === true) {
      const identity = await runDaemonTask('id', this.dir, {})
      if (json === true) printJson(identity)
      else printLine(identity.id)
      return
    }
    const joinOptions = {
      token: await readToken(token),
      anyPort: start,
      ...options,
      ...networkKeyOption(networkKey)
    }
    // The port of a daemon that runs or starts is taken by that daemon itself.
    const hasDaemon = start && (isStoreLocked(this.dir) || (await isServing(this.dir)))
    const joined = await withProgressLine(
      'contacting members of the mesh',
      runDaemonTask('join', this.dir, { ...joinOptions, anyPort: start && !hasDaemon })
    ).catch((error: unknown) => {
      if (errorData(error).code !== 'already-initialised') throw error
      return replaceMesh(this, joinOptions, yes)
    })
    reportOtherInvite(joined)
    if (joined.repeated !== true) await reportLending(this)
    await (start ? ensureDaemon(this) : startNewHost(this.dir))
    const isRunning = await isServing(this.dir)
    const finished = isRunning ? await finishJoin(this) : joined
    if (json === true) return printJson({ ...joined, ...finished })
    const { name } = finished
    printLine(`${name} (${joined.id}) ${joined.repeated === true ? 'has already joined' : 'joined'} the mesh`)
    const next = process.stdout.isTTY ? `${typedCommand(this.dir)} daemon --detach` : 'violin daemon'
    if (!isRunning) printLine(`next: run \`${next}\``)
  }
})

/** Joins in place of a mesh that has only this host, if the user agrees. Throws ViolinError. */
async function replaceMesh(
  context: Context,
  options: JoinOptions & { readonly token: string },
  yes: boolean
): Promise<Joined> {
  const { dir, service } = context
  const state = (await isServing(dir)) ? await service.storedState({}) : null
  const { violins, hasFiles } = await runDaemonTask('sole-mesh', dir, { token: options.token, state })
  const effect = `ends ${violins.join(', ') || 'no VIOLIN'}${hasFiles ? ', and moves kept files to the trash for up to 7 days' : ''}`
  if (!yes && !process.stdin.isTTY)
    throw new ViolinError(
      'already-initialised',
      `${dir} already contains a host`,
      `use another folder (--dir), or give up its mesh with --yes, which ${effect}`
    )
  reportParagraph(`This host has a mesh of its own, with no other host. Giving it up ${effect}.`)
  await confirm('Give it up, and join?', yes)
  const { trashed, formerKeys, ...joined } = await replaceHost(context, 'replace-mesh', options)
  for (const text of [...trashed, `the keys of the former mesh are in ${formerKeys}`]) reportParagraph(text)
  if (state !== null) await ensureDaemon(context)
  return joined
}
