import { isServing } from '#api/client.ts'
import type { SoleMesh } from '#api/tasks.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine, reportParagraph } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { isStoreLocked } from '#client/base/background.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { ensureDaemon, finishJoin, reportOtherInvite, startNewHost } from '../base/setup.ts'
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
import { describeUses, replaceOwnMesh } from '../host/own-mesh.ts'

export const join: Command = defineCommand({
  docs: {
    brief: 'Join a mesh with an invite',
    fullDescription:
      'If another host has the name, this host gets it with a number. A member of the mesh only dials the addresses of the invite and of --via, even if the invite is used or has expired. Once the invite is accepted, the join replaces an unused mesh of this host. If that mesh has only this host but is in use, the command offers to give it up. Its VIOLINs then end, and their kept files go to the trash.'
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
      return replaceOwnMesh(this, joinOptions, { yes, ...(json && { json }) }, (mesh) =>
        confirmLoss(this.dir, mesh, yes)
      )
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

/** Asks whether to give up a mesh that is in use. Throws ViolinError. */
async function confirmLoss(dir: string, { violins, hasFiles, uses }: SoleMesh, yes: boolean): Promise<void> {
  const effect = `ends ${violins.join(', ') || 'no VIOLIN'}${hasFiles ? ', and moves kept files to the trash for up to 7 days' : ''}`
  if (!yes && !process.stdin.isTTY)
    throw new ViolinError(
      'already-initialised',
      `${dir} already contains a host`,
      `use another folder (--dir), or give up its mesh with --yes, which ${effect}`
    )
  reportParagraph(`This host has a mesh of its own, with ${describeUses(uses)}. Giving it up ${effect}.`)
  await confirm('Give it up, and join?', yes)
}
