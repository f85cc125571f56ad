/**
 * Edits a hosts file (hosts(5)): VIOLIN writes names between two marked lines and leaves everything else as it is.
 * Pure.
 */
import { isIpv6 } from '../layout/addresses.ts'

/** A line of the file: an address and its names. */
export interface HostsRow {
  readonly address: string
  /** The full name, and a short one that may belong to something else. */
  readonly name: string
  readonly short: string | null
}

/** Names that programs look up automatically: a member with such a name could redirect their traffic. */
export const wellKnown: ReadonlySet<string> = new Set(['localhost', 'broadcasthost', 'wpad', 'isatap'])

/**
 * Returns the text with these rows, between lines that name `owner`; without rows, the marked section is removed. A
 * short name is omitted if the rest of the file has it, or an earlier row with another full name or the same address
 * family. Returns the same text if nothing changes.
 */
export function withHostsRows(text: string, owner: string, rows: readonly HostsRow[]): string {
  const begin = `# BEGIN VIOLIN ${owner}`
  const end = `# END VIOLIN ${owner}`
  const { before, after } = withoutSection(text, begin, end)
  if (rows.length === 0) return before + after
  const usedNames = new Set([...wellKnown, ...namesIn(before + after)])
  const holders = new Map<string | null, readonly HostsRow[]>()
  const lines = rows.map((row) => {
    const { address, name, short } = row
    const earlier = holders.get(short) ?? []
    const isFree =
      short !== null &&
      !usedNames.has(short) &&
      earlier.every((other) => other.name === name && isIpv6(other.address) !== isIpv6(address))
    if (isFree) holders.set(short, [...earlier, row])
    return `${address} ${name}${isFree ? ` ${short}` : ''}`
  })
  const gap = before === '' || before.endsWith('\n') ? '' : '\n'
  return [`${before}${gap}${begin}`, ...lines, `${end}\n${after}`].join('\n')
}

/** Splits a text at the section and omits the section. If its end line is missing, only its first line is omitted. */
function withoutSection(text: string, begin: string, end: string): { before: string; after: string } {
  const lines = text.split(/(?<=\n)/)
  const isLine = (line: string, wanted: string): boolean => line.trimEnd() === wanted
  const first = lines.findIndex((line) => isLine(line, begin))
  if (first < 0) return { before: text, after: '' }
  const last = lines.findIndex((line, index) => index > first && isLine(line, end))
  return {
    before: lines.slice(0, first).join(''),
    after: lines.slice((last < 0 ? first : last) + 1).join('')
  }
}

function namesIn(text: string): string[] {
  return text.split('\n').flatMap((line) => {
    const [, ...names] = (line.split('#')[0] as string).trim().split(/\s+/)
    return names.map((name) => name.toLowerCase())
  })
}
