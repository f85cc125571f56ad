/** Gives the nodes of a lab the /etc/hosts of their tool. Only in containerlab do nodes know each other's names. */
import { isAlias } from '#core/base/name.ts'
import { hasOwnHostsFile, hostsPath } from '#core/routing/config-paths.ts'
import type { ForeignFile, ForeignNode, LabTool } from '../foreign.ts'

/** Adds a file that lists only the node itself, unless the lab has one. The file of VIOLIN would solve exercises about DNS. */
export function withHostsFile(
  all: readonly ForeignFile[],
  { name, place, disk }: ForeignNode,
  entity: string,
  tool: LabTool | null
): readonly ForeignFile[] {
  if (tool === null || tool === 'containerlab' || disk?.hasSeed === false) return all
  // Kathará also replaces an empty file.
  const files = all.filter(({ path, data }) => path !== hostsPath || data.length > 0)
  if (hasOwnHostsFile({ files })) return files
  const text = `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${isAlias(name) ? name : entity}\n`
  return [...files, { path: hostsPath, mode: 0o644, data: new TextEncoder().encode(text), place }]
}
