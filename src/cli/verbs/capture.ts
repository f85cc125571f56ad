import { once } from 'node:events'
import { ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { formatCounts } from '#client/streams/capture.ts'
import { resolvePart } from '#client/input/names.ts'
import type { Context } from '../base/context.ts'
import { lanArgument, textFlag, nicArgument } from '../base/flags.ts'
import { Violin } from '#library/violin.ts'

export const capture: Command = defineCommand({
  docs: {
    brief: 'Capture the frames of a vNIC or a vLAN',
    customUsage: ['NAME/MACHINE:NIC [-w FILE]', 'NAME/LAN [-w FILE]'],
    fullDescription:
      'Writes pcapng until Ctrl-C: of a vNIC all frames that its machine sends and receives, of a vLAN each frame once. Only owners and operators of the VIOLIN may capture. To watch live: `violin capture NAME/LAN -w - | wireshark -k -i -`.'
  },
  flags: {
    write: textFlag('FILE', 'File to write (default: -, standard output)')
  },
  aliases: { w: 'write' },
  positional: [
    {
      ...nicArgument,
      brief: 'A vNIC, or a vLAN as NAME/LAN',
      async proposeCompletions(this: Context) {
        const proposed = await Promise.all([
          nicArgument.proposeCompletions.call(this),
          lanArgument.proposeCompletions.call(this)
        ])
        return proposed.flat()
      }
    }
  ],
  async func({ write = '-' }, target) {
    if (write === '-' && process.stdout.isTTY)
      throw new ViolinError(
        'usage',
        'standard output is a terminal, and a capture is binary',
        `choose a file, or pipe the output: violin capture ${target} -w FILE`
      )
    const [owner = '', ...nic] = target.split(':')
    const { violin, entity } = await resolvePart(this.service, owner, 'machine or vLAN')
    const finish = new AbortController()
    const abort = new AbortController()
    // The second signal stops without waiting for pending frames.
    const interrupted = (): void => (finish.signal.aborted ? abort.abort() : finish.abort())
    process.on('SIGINT', interrupted).on('SIGTERM', interrupted).on('SIGHUP', interrupted)
    try {
      const running = await new Violin(this.service, violin).capture(
        [entity, ...nic].join(':'),
        write === '-' ? toStandardOutput : write,
        { onWarning: reportLine, finish: finish.signal, signal: abort.signal }
      )
      reportLine(`capturing ${target}; Ctrl-C stops`)
      reportLine(`${target}: ${formatCounts(await running.wait())}`)
    } finally {
      process.off('SIGINT', interrupted).off('SIGTERM', interrupted).off('SIGHUP', interrupted)
    }
  }
})

async function toStandardOutput(bytes: Uint8Array): Promise<void> {
  if (!process.stdout.write(bytes)) await once(process.stdout, 'drain')
}
