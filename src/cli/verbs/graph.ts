import { dotOf, mermaidOf } from '#picture/diagram-text.ts'
import { networkSvg } from '#picture/svg.ts'
import { lines, print } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { violinArgument } from '../base/flags.ts'

const writers = { svg: networkSvg, mermaid: mermaidOf, dot: dotOf }

export const graph: Command = defineCommand({
  docs: {
    brief: 'Write a picture of a VIOLIN to standard output',
    fullDescription:
      'Writes the picture of `violin ui` as SVG, or the machines and their vLANs as Mermaid or DOT: violin graph NAME > NAME.svg'
  },
  flags: {
    format: { kind: 'enum', values: ['svg', 'mermaid', 'dot'], default: 'svg', brief: 'Format' }
  },
  positional: [violinArgument],
  async func({ format }, name) {
    print(lines(writers[format](await this.service.show({ name }))))
  }
})
