/** The file that the script of each node of a lab reads first: the kernel settings of its tool, and shell functions. */
import { settingsCommand } from '#core/run/kernel-settings/setting.ts'
import { type LabTool, toolSettings } from '#core/run/kernel-settings/table.ts'
import { readShellFile } from '#process/shell-file.ts'

/** lab-functions.sh has the same paths. */
const folder = '/run/violin'
export const toolsFolder: string = `${folder}/bin`
/** PATH of a node whose user starts a service, with `systemctl` or `service`. */
export const pathWithTools: string = `${toolsFolder}:/bin:/sbin:/usr/bin:/usr/sbin`

export function labFunctions(tool: LabTool): string {
  const settings = settingsCommand(toolSettings[tool])
  const functions = readShellFile('lab-functions.sh', import.meta.url)
  return `${settings}\n${functions}\n`
}

/** Returns commands of a tool whose output also becomes warnings of the script that calls it. */
export function withWarnings(lines: readonly string[]): string[] {
  return [
    '{',
    ...lines,
    `} 2>&1 | while read -r l; do echo "$l"; echo "violin: $l" >>${folder}/warnings; done`
  ]
}

export function hereDocument(command: string, lines: readonly string[]): string[] {
  const taken = new Set(lines)
  let end = 'END'
  while (taken.has(end)) end += '_'
  return [`${command} <<'${end}'`, ...lines, end]
}
