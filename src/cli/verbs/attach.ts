import { machineDrivers } from '#core/spec/drivers.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { AttachRow } from '#api/results.ts'
import { exit } from '#process/program.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { parseTarget } from '#client/streams/session.ts'
import { enumFlag, jsonFlag, lanArgument, textFlag } from '../base/flags.ts'

export const attach: Command = defineCommand({
  docs: {
    brief: 'Connect this host to a vLAN until Ctrl-C',
    fullDescription:
      'Gives this host an interface with an address of the vLAN, and routes to the other vLANs of the VIOLIN. They are removed when the command ends. The daemon must run as root.'
  },
  flags: {
    ip: textFlag('ADDRESS|dhcp', 'Its address, or `dhcp` (default: the next free one)'),
    vhost: textFlag('NAME', "Start a vHost instead, on another owner's vLAN"),
    driver: enumFlag(machineDrivers, 'Driver of that vHost (default: uml)'),
    ...jsonFlag
  },
  positional: [lanArgument],
  async func({ ip, vhost, driver, json }, target) {
    // `docker attach` opens a terminal.
    const machine = target.includes('/') ? null : await resolvePart(this.service, target).catch(() => null)
    if (machine !== null)
      throw new ViolinError(
        'usage',
        `${target} is a machine, and \`attach\` connects this host to a vLAN`,
        `did you mean \`violin console ${target}\`?`
      )
    const { violin, entity: lan } = await resolvePart(this.service, target, 'vLAN')
    const rows = this.service.attach({
      violin,
      lan,
      ...(ip === undefined ? {} : { ip }),
      ...(vhost === undefined ? {} : { vhost }),
      ...(driver === undefined ? {} : { driver })
    })
    if (vhost !== undefined)
      return showProgress(toProgress(rows, json === true), json === true, `starting ${vhost} on ${target}`)
    let isInterrupted = false
    // The daemon detaches the host and then ends the stream, so the command waits for that instead of exiting at once.
    const detachHost = (): void => {
      isInterrupted = true
      this.service.detach({ violin, lan }).catch(() => exit(1))
    }
    process.on('SIGINT', detachHost).on('SIGTERM', detachHost).on('SIGHUP', detachHost)
    try {
      await showProgress(toProgress(rows, json === true), json === true, `attaching this host to ${target}`)
    } catch (error: unknown) {
      if (!isInterrupted) throw error
    } finally {
      process.off('SIGINT', detachHost).off('SIGTERM', detachHost).off('SIGHUP', detachHost)
    }
    if (json !== true) reportLine(`this host is detached from ${target}`)
  }
})

/** Converts rows to progress; with `json` the row `attached` is printed as it is. */
async function* toProgress(
  rows: AsyncIterable<AttachRow>,
  json: boolean
): ReturnType<Context['service']['apply']> & AsyncGenerator {
  for await (const row of rows) {
    if (row.kind !== 'attached') yield row
    else if (json) printJson(row)
    else
      yield {
        kind: 'done',
        text: `attached to ${row.violin}/${row.lan} as ${row.entity}: ${row.ips.join(', ')} on ${row.device}; Ctrl-C detaches`
      }
  }
}

export const detach: Command = defineCommand({
  docs: { brief: 'Disconnect this host from one vLAN or all' },
  flags: jsonFlag,
  positional: [{ ...lanArgument, optional: true }],
  async func({ json }, target) {
    if (target === '') throw new ViolinError('usage', 'no vLAN given', 'violin detach NAME/LAN')
    const [violin, lan] = target === undefined ? [] : target.includes('/') ? splitTarget(target) : [target]
    const { from } = await this.service.detach({
      ...(violin === undefined ? {} : { violin }),
      ...(lan === undefined ? {} : { lan })
    })
    if (json === true) printJson({ from })
    else printLine(`this host is detached from ${from.join(', ')}`)
  }
})

function splitTarget(target: string): [string, string] {
  const { violin, entity } = parseTarget(target)
  return [violin, entity]
}
