import { ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { startInBackground } from '#client/base/background.ts'
import { isStartedByContainer, startInContainer } from '#client/base/container.ts'
import { replaceProcess, programCommand, runDaemonTask } from '#client/base/program.ts'
import { findDaemon, stopDaemon } from '../base/setup.ts'
import {
  isMember,
  isServiceActive,
  isStartedBySystemd,
  isTheService,
  startService,
  sudoHint
} from '#client/base/systemd.ts'
import { announceFlag, listenFlag, switchFlag } from '../base/flags.ts'

export const daemon: Command = defineCommand({
  docs: {
    brief: 'Run this host, in the foreground or with --detach; --stop ends it',
    fullDescription:
      'Machines keep running when the daemon ends, and the next daemon adopts them. `violin leave` ends them. Where the systemd service is enabled, --detach starts the service and --stop stops it.'
  },
  flags: {
    detach: switchFlag('Return when the daemon answers; it logs to daemon.log in its folder'),
    stop: switchFlag('End the daemon; machines keep running'),
    ...listenFlag,
    ...announceFlag
  },
  positional: [{ parse: parseAction, optional: true, placeholder: 'stop', brief: 'The same as --stop' }],
  async func({ detach = false, stop = false, listen = [], announce = [] }, action) {
    if (stop || action === 'stop') {
      if (detach || listen.length + announce.length > 0)
        throw new ViolinError(
          'usage',
          '--stop takes no other flags',
          'stop the daemon, then start it with them'
        )
      return stopAndReport(this)
    }
    const addresses = [
      ...listen.flatMap((address) => ['--listen', address]),
      ...announce.flatMap((address) => ['--announce', address])
    ]
    const args = ['run', '--dir', this.dir, ...addresses]
    if (this.debug) args.push('--debug')
    const hint = isMember(this.dir) ? null : sudoHint(this.dir)
    if (hint !== null) throw new ViolinError('not-initialised', `there is no host in ${this.dir}`, hint)
    const isPlainStart = detach && addresses.length === 0 && !this.debug
    if (isPlainStart && isStartedByContainer(this.dir) && isMember(this.dir)) {
      await startInContainer(this.dir)
      return reportLine('the daemon runs; its log is that of the container')
    }
    if (isStartedBySystemd(this.dir) && isMember(this.dir) && !isTheService()) {
      if (isPlainStart) {
        await startService(this.dir)
        return reportLine('the daemon runs as a service; its log: violin logs')
      }
      await assertServiceStopped(this.dir)
    }
    if (!detach) return replaceProcess('daemon', args)
    const log = await startInBackground(this.dir, programCommand('daemon', args))
    reportLine(`the daemon runs; its log is ${log}`)
  }
})

function parseAction(text: string): 'stop' {
  if (text === 'stop') return text
  throw new ViolinError(
    'usage',
    `no action ${text}`,
    'use `violin daemon --detach`, `violin daemon --stop` or `violin status`'
  )
}

/** Stops the daemon, and reports what keeps running. Throws ViolinError. */
async function stopAndReport(context: Context): Promise<void> {
  const { dir } = context
  if (await stopDaemon(context))
    reportLine(`stopped the ${isStartedBySystemd(dir) ? 'service until the next boot' : 'daemon'}`)
  else if ((await findDaemon(context)) === null) reportLine(sudoHint(dir) ?? `no daemon runs for ${dir}`)
  else throw new ViolinError('refused', 'the daemon runs in another container', 'stop it there')
  const { slices } = await runDaemonTask('folder', dir, {})
  if (slices === 0) return
  reportLine(
    `the machines of ${slices === 1 ? '1 VIOLIN' : `${slices} VIOLINs`} keep running here; \`violin down NAME\` removes them`
  )
  reportLine('jetways and attachments are closed; private networks close within a minute')
}

/** Throws `already-running`: a daemon that got the folder first would make the service fail for ever. */
async function assertServiceStopped(dir: string): Promise<void> {
  if (!(await isServiceActive())) return
  throw new ViolinError(
    'already-running',
    `systemd runs the daemon of ${dir}`,
    'use that daemon, or stop it first: systemctl stop violin'
  )
}
