import { buildCommand, type Command } from '@stricli/core'
import { dotOf, mermaidOf } from '#picture/diagram-text.ts'
import { networkSvg } from '#picture/svg.ts'
import { lines, print } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { violinArgument } from '../base/flags.ts'

const writers = { svg: networkSvg, mermaid: mermaidOf, dot: dotOf }

interface Flags {
  readonly format: keyof typeof writers
}

export const graph: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: 'Write a picture of a VIOLIN to standard output',
    fullDescription:
      'Writes the picture of `violin ui` as SVG, or the machines and their vLANs as Mermaid or DOT: violin graph NAME > NAME.svg'
  },
  parameters: {
    flags: {
      format: { kind: 'enum', values: ['svg', 'mermaid', 'dot'], default: 'svg', brief: 'Format' }
    },
    positional: { kind: 'tuple', parameters: [violinArgument] }
  },
  async func({ format }, name) {
    print(lines(writers[format](await this.service.show({ name }))))
  }
})
