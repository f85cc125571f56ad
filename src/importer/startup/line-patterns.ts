/**
 * Reads single lines as releases 0.2.0 and 0.3.0 do, for the script and the image of a machine. These patterns must not
 * change: another script or image would restart the machines of an unchanged lab. All else uses `commandsIn`.
 */
import type { ForeignCommand } from '../foreign.ts'
import type { Address, Address6 } from '../network/subnets.ts'
import { meaningOf, type NicAddresses, type ParsedCommand } from './commands.ts'

/** Returns the meaning of a line that is one command without quotes, variables and redirections. */
export function parseCommand(line: string): ParsedCommand {
  return meaningOf(plainWords(line))
}

/** Returns the words of a simple command, without the folder of its program; none for any other line. */
export function plainWords(line: string): string[] {
  if (line.length > 1_000 || !/^[\w\s./:@+-]+$/.test(line)) return []
  return line
    .trim()
    .replace(/^\/(?:usr\/)?s?bin\//, '')
    .split(/\s+/)
}

export interface Line extends ForeignCommand {
  readonly parsed: ParsedCommand
  readonly isInHereDoc: boolean
  /** The address of {@link Commands} that the line sets. */
  readonly address: Address | Address6 | null
}

/** The commands of a node, and the addresses that they set. */
export interface Commands extends NicAddresses {
  readonly lines: readonly Line[]
}

/** Reads the start-up commands of a node. `nics` are its vNICs by their names in the lab. */
export function readCommands(commands: readonly ForeignCommand[], nics: ReadonlySet<string>): Commands {
  const addresses = new Map<string, Address>()
  const ipv6 = new Map<string, Address6>()
  /** End marker of the current here-document (`<< EOF`); null: none. */
  let hereDocEnd: string | null = null
  const lines = commands.map((command): Line => {
    const { text } = command
    const isInHereDoc = hereDocEnd !== null
    if (hereDocEnd === null) hereDocEnd = /<<-?\s*["'\\]?(\w+)/.exec(text)?.[1] ?? null
    else if (text.trim() === hereDocEnd) hereDocEnd = null
    const parsed = parseCommand(isInHereDoc ? '' : text)
    const line = { ...command, parsed, isInHereDoc, address: null }
    // An indented line may be conditional.
    if (!('nic' in parsed) || /^\s/.test(text) || !nics.has(parsed.nic)) return line
    if ((parsed.kind === 'address' ? addresses : ipv6).has(parsed.nic)) return line
    if (parsed.kind === 'address') addresses.set(parsed.nic, parsed.address)
    else ipv6.set(parsed.nic, parsed.address)
    return { ...line, address: parsed.address }
  })
  return { addresses, ipv6, lines }
}

/** Returns whether a command configures IPv6. */
export function configuresIpv6(line: string): boolean {
  return (
    isCommand(line) && /\s-6\s|inet6|\bipv6\b|\s[\da-fA-F]{0,4}:[\da-fA-F:]*:[\da-fA-F]{0,4}\/\d/.test(line)
  )
}

/** Returns whether a line contains a command; false for empty lines, comments and `:`. */
export function isCommand(line: string): boolean {
  return /^\s*[^\s#:]/.test(line)
}

/** Splits a line of a script at `;` and `&&`, and removes its comment. Lines with quotes stay whole. */
export function simpleCommands(command: ForeignCommand): ForeignCommand[] {
  const line = command.text.replace(/(?:^|\s)#.*/, '')
  if (command.words !== undefined || /["']/.test(line)) return [command]
  return line.split(/;|&&/).flatMap((text) => (text.trim() === '' ? [] : [{ ...command, text }]))
}
