/** The files of a lab that release 0.2.0 read. */
import type { ForeignLab } from '../foreign.ts'
import { placeholderFile } from '#core/files/lab-paths.ts'

/** That release skipped larger files. */
const formerFileBytes: number = 256 * 1024

export function withFormerFiles(lab: ForeignLab): ForeignLab {
  const nodes = lab.nodes.map((node) => ({
    ...node,
    shared: [],
    files: node.files.filter(
      ({ path, data }) => data.length <= formerFileBytes && !path.endsWith(`/${placeholderFile}`)
    )
  }))
  return { ...lab, nodes }
}
