/** Finds and describes the settings that the kernel of a host refuses to `netns` machines. */
import type { Diagnosis } from '../../base/diagnosis.ts'
import { namespaceDefaults } from './linux-defaults.ts'
import { settingsFolder, writeCommand } from './setting.ts'
import { commonSettings, congestionControl, multipathSettings } from './table.ts'

const probed = [...namespaceDefaults, ...commonSettings, ...multipathSettings]
const allowedAlgorithms = 'ipv4/tcp_allowed_congestion_control'

/** The values that stay after a refusal, by the names of their settings, and the algorithms of TCP that the host allows. */
export type RefusedValues = Readonly<Record<string, string>>

/** Returns a script that tries all settings. It must run in a network namespace of its own. */
export function probeScript(): string {
  return [
    `cd ${settingsFolder} || exit`,
    'exec 2>/dev/null',
    ...probed.map((setting) => `${writeCommand(setting)} || grep -H . ${setting[0]}`),
    `grep -H . ${allowedAlgorithms} || :`
  ].join('\n')
}

/** Parses the output of {@link probeScript}. */
export function parseProbe(output: string): RefusedValues {
  const lines = output.replaceAll('\t', ' ').matchAll(/^(\S+):(.*)$/gm)
  return Object.fromEntries(Array.from(lines, ([, name = '', value = '']) => [name, value]))
}

export function describeRefusals(values: RefusedValues): Diagnosis[] {
  // Of two rows with one name, the later one counts.
  return [...new Map(probed)].flatMap(([name, wanted]) => {
    const value = values[name]
    if (value === undefined || value === String(wanted)) return []
    const detail = `netns machines get ${sysctlName(name)}=${value} instead of ${wanted}`
    const otherDriver = 'use `driver: uml`'
    if (name !== congestionControl) return [{ detail, remedy: otherDriver }]
    const allow = `sudo sysctl ${sysctlName(allowedAlgorithms)}='${values[allowedAlgorithms] ?? value} ${wanted}'`
    return [{ detail, remedy: `${otherDriver}, or run on the host: ${allow}` }]
  })
}

function sysctlName(name: string): string {
  return `net.${name.replaceAll('/', '.')}`
}
