import { type FileHandle, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { once } from 'node:events'
import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { syncPath } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { parseCaptureTarget, runCapture, formatCounts } from '../streams/capture.ts'
import { resolvePart } from '../input/names.ts'
import { entityArgument, lanArgument } from './common.ts'
import { cannotWrite } from '../base/user-file.ts'

interface Flags {
  readonly write?: string
}

export const capture: Command<Context> = buildCommand<Flags, [target: string], Context>({
  docs: {
    brief: 'Capture the frames of a vNIC or a vLAN',
    customUsage: ['NAME/ENTITY:NIC [-w FILE]', 'NAME/LAN [-w FILE]'],
    fullDescription:
      'Writes pcapng until Ctrl-C: of a vNIC all frames that its entity sends and receives, of a vLAN each frame once. Only owners and operators of the VIOLIN may capture. To watch live: `violin capture NAME/LAN -w - | wireshark -k -i -`.'
  },
  parameters: {
    flags: {
      write: {
        kind: 'parsed',
        parse: String,
        optional: true,
        placeholder: 'FILE',
        brief: 'File to write (default: -, standard output)'
      }
    },
    aliases: { w: 'write' },
    positional: {
      kind: 'tuple',
      parameters: [
        {
          ...entityArgument,
          placeholder: 'NAME/ENTITY:NIC',
          brief: 'A vNIC, or a vLAN as NAME/LAN',
          async proposeCompletions() {
            const proposed = await Promise.all([
              entityArgument.proposeCompletions.call(this),
              lanArgument.proposeCompletions.call(this)
            ])
            return proposed.flat()
          }
        }
      ]
    }
  },
  async func({ write = '-' }, target) {
    if (write === '-' && process.stdout.isTTY)
      throw new ViolinError(
        'usage',
        'standard output is a terminal, and a capture is binary',
        `choose a file, or pipe the output: violin capture ${target} -w FILE`
      )
    const [owner = '', ...nic] = target.split(':')
    const { violin, entity } = await resolvePart(this.service, owner, 'entity or vLAN')
    const show = await this.service.show({ name: violin, here: true })
    const captureTarget = parseCaptureTarget(show, [entity, ...nic].join(':'))
    const finish = new AbortController()
    const abort = new AbortController()
    // The second signal stops without waiting for pending frames.
    const interrupted = (): void => (finish.signal.aborted ? abort.abort() : finish.abort())
    process.on('SIGINT', interrupted).on('SIGTERM', interrupted).on('SIGHUP', interrupted)
    const file = write === '-' ? null : await openFile(write)
    try {
      const counts = await runCapture(this.service, show, captureTarget, {
        write: file === null ? toStandardOutput : (bytes) => append(file, write, bytes),
        onStarted: () => printNote(`capturing ${target}; Ctrl-C stops`),
        warn: printNote,
        finish: finish.signal,
        abort: abort.signal
      })
      if ((await file?.stat())?.isFile() === true)
        for (const path of [write, dirname(write)]) await syncPath(path)
      printNote(`${target}: ${formatCounts(counts)}`)
    } finally {
      process.off('SIGINT', interrupted).off('SIGTERM', interrupted).off('SIGHUP', interrupted)
      await file?.close()
    }
  }
})

async function openFile(path: string): Promise<FileHandle> {
  try {
    return await open(path, 'w')
  } catch (error: unknown) {
    throw cannotWrite(path, error)
  }
}

async function append(file: FileHandle, path: string, bytes: Uint8Array): Promise<void> {
  try {
    await file.appendFile(bytes)
  } catch (error: unknown) {
    throw cannotWrite(path, error)
  }
}

async function toStandardOutput(bytes: Uint8Array): Promise<void> {
  if (!process.stdout.write(bytes)) await once(process.stdout, 'drain')
}

function printNote(text: string): void {
  reportLine(text)
}
