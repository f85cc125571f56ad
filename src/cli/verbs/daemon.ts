import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { startInBackground } from '../base/background.ts'
import { replaceProcess, programCommand } from '../base/program.ts'
import {
  isMember,
  isServiceActive,
  isStartedBySystemd,
  isTheService,
  startService,
  sudoHint
} from '../base/systemd.ts'
import { announceFlag, listenFlag } from './common.ts'

interface Flags {
  readonly detach?: boolean
  readonly listen?: readonly string[]
  readonly announce?: readonly string[]
}

export const daemon: Command<Context> = buildCommand<Flags, [], Context>({
  docs: {
    brief: 'Run this host, in the foreground or with --detach',
    fullDescription:
      'Entities keep running when the daemon ends, and the next daemon adopts them. `violin leave` ends them. Where the systemd service is enabled, --detach starts the service.'
  },
  parameters: {
    flags: {
      detach: {
        kind: 'boolean',
        optional: true,
        withNegated: false,
        brief: 'Return when the daemon answers; it logs to daemon.log in its folder'
      },
      ...listenFlag,
      ...announceFlag
    }
  },
  async func({ detach = false, listen = [], announce = [] }) {
    const addresses = [
      ...listen.flatMap((address) => ['--listen', address]),
      ...announce.flatMap((address) => ['--announce', address])
    ]
    const args = ['run', '--dir', this.dir, ...addresses]
    if (this.debug) args.push('--debug')
    const hint = isMember(this.dir) ? null : sudoHint(this.dir)
    if (hint !== null) throw new ViolinError('not-initialised', `there is no host in ${this.dir}`, hint)
    if (isStartedBySystemd(this.dir) && isMember(this.dir) && !isTheService()) {
      if (detach && addresses.length === 0 && !this.debug) {
        await startService(this.dir)
        return reportLine('the daemon runs as a service; its log: journalctl -u violin')
      }
      await assertServiceStopped(this.dir)
    }
    if (!detach) return replaceProcess('daemon', args)
    const log = await startInBackground(this.dir, programCommand('daemon', args))
    reportLine(`the daemon runs; its log is ${log}`)
  }
})

/** Throws `already-running`: a daemon that got the folder first would make the service fail for ever. */
async function assertServiceStopped(dir: string): Promise<void> {
  if (!(await isServiceActive())) return
  throw new ViolinError(
    'already-running',
    `systemd runs the daemon of ${dir}`,
    'use that daemon, or stop it first: systemctl stop violin'
  )
}
