import { ViolinError } from '#core/base/errors.ts'
import type { Service } from '#api/contract.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { escapedOutput, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { resolvePart, type Target } from '#client/input/names.ts'
import { Violin } from '#library/violin.ts'
import type { CopyOptions } from '#client/streams/copy.ts'
import { textArgument } from '../base/flags.ts'

export const cp: Command = defineCommand({
  docs: {
    brief: 'Copy files and folders to or from a machine',
    fullDescription:
      'Copies with modes, in either direction: `violin cp FILE NAME/MACHINE:PATH`. An existing file is replaced. A folder from a machine arrives without the links that lead out of it. Write ./a:b for a local file with a colon in its name.'
  },
  positional: [
    textArgument('FROM', 'A local path, or NAME/MACHINE:PATH'),
    textArgument('TO', 'NAME/MACHINE:PATH, or a local path')
  ],
  async func(_flags, from, to) {
    const source = await remoteOf(this.service, from)
    const target = await remoteOf(this.service, to)
    if ((source === null) === (target === null)) {
      throw new ViolinError(
        'usage',
        'one path must be local, the other in a machine',
        'violin cp FILE NAME/MACHINE:PATH, or violin cp NAME/MACHINE:PATH FILE'
      )
    }
    using progress = new ProgressLine()
    let total = 0
    const options: CopyOptions = {
      onTransfer: (bytes) => progress.show(`${((total += bytes) / 2 ** 20).toFixed(1)} MiB copied`),
      onWarning: (text) => reportLine(text),
      errors: escapedOutput(process.stderr)
    }
    if (target !== null)
      await new Violin(this.service, target.violin).copyTo(target.entity, from, target.path, options)
    if (source !== null)
      await new Violin(this.service, source.violin).copyFrom(source.entity, source.path, to, options)
  }
})

/** Parses NAME/ENTITY:PATH; null: a local path. A local path with a colon must start with a dot or a slash. */
async function remoteOf(
  service: Service,
  text: string
): Promise<(Target & { readonly path: string }) | null> {
  const colon = text.indexOf(':')
  if (colon < 0 || /^[./]/.test(text)) return null
  return { ...(await resolvePart(service, text.slice(0, colon))), path: text.slice(colon + 1) || '.' }
}
