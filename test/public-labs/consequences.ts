/** Finds the warnings that follow from a program which the image of VIOLIN lacks, by the output of the machine. */
import { entityOf } from './compare.ts'
import type { Machine } from './facts.ts'

/** Files that the packages of these servers install: those of Debian, and `default.conf` that of nginx.org. */
const packagedFile =
  /\/etc\/(?:apache2\/apache2\.conf|nginx\/(?:nginx|conf\.d\/default)\.conf|samba\/smb\.conf|squid\/squid\.conf|init\.d\/squid|xinetd\.d\/[\w-]+)(?![\w./-])/g

/** `log`: the output of the machine's scripts. The machine must run an image of VIOLIN. */
export function consequencesOf(machine: Machine, log: readonly string[], notes: readonly string[]): string[] {
  const output = log.filter((line) => !line.startsWith('violin: '))
  const named = (pattern: RegExp): string[] => output.flatMap((line) => pattern.exec(line)?.[1] ?? [])
  const isMissing = (path: string): boolean =>
    !machine.files.has(path) &&
    output.some((line) => line.includes(path) && /No such file|nonexistent directory/.test(line))
  const programs = named(/: ([\w-]+): (?:command )?not found$/)
  const services = named(/^([\w-]+): unrecognized service$/)
  const firstLoop = machine.commands.find((line) => /^\s*(?:while|until)\s/.test(line)) ?? ''
  return notes.filter((note) => {
    if (!note.startsWith(`${entityOf(machine.name)}: `)) return false
    if (note.includes(' still runs after '))
      return firstLoop.split(/[^\w-]+/).some((word) => programs.includes(word))
    const command = /ended with status \d+: (.*)/.exec(note)?.[1] ?? ''
    const service = /^service (\S+) /.exec(command)?.[1] ?? ''
    return services.includes(service) || (command.match(packagedFile) ?? []).some(isMissing)
  })
}
