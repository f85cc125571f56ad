/** Reads single lines as releases 0.2.0 and 0.3.0 do. Another result would restart the machines of an unchanged lab. */
import { featuresOf } from '#core/run/kernel-needs.ts'
import type { Call, ForeignCommand, ScriptReader } from '../foreign.ts'
import type { Node } from '../node.ts'
import { beyondBusybox, calledScripts, isBashScript, programs, startCommandOf } from '../services/services.ts'
import { ipv6Text, meaningOf } from '../startup/commands.ts'

/** Features of the kernel that release 0.3.0 did not look for. */
const laterFeatures = ['ipsec', 'openvswitch']
const comment = /(?:^|\s)#.*/

export const linePatterns: ScriptReader = {
  calls: (lines) => lines.flatMap(simpleCommands).map(callOf),
  unconditional: (lines) =>
    withHereDocs(lines).flatMap(([line, isText]) => (isText || /^\s/.test(line.text) ? [] : callOf(line))),
  background: (script) =>
    withHereDocs(script).flatMap(([{ text }, isInHereDoc], index) => {
      const program = /^(?:nohup )?([\w/-][\w./-]{0,99}) /.exec(text)?.[1] ?? ''
      const isInBackground = !isInHereDoc && /[^&\\]&$/.test(text.trimEnd()) && !text.includes(';')
      return isInBackground ? [{ program, line: index + 1 }] : []
    }),
  code: (lines) => lines.map(({ text }) => text),
  mentionsIpv6: (lines) => lines.some(({ text }) => configuresIpv6(text))
}

function callOf(source: ForeignCommand): Call {
  return { source, words: /^\s*\/(?:usr\/s?)?bin\/ifup\s/.test(source.text) ? [] : plainWords(source.text) }
}

/** Returns the words of a simple command, without the folder of its program; none for any other line. */
export function plainWords(line: string): string[] {
  if (line.length > 1_000 || !/^[\w\s./:@+-]+$/.test(line)) return []
  return line
    .trim()
    .replace(/^\/(?:usr\/)?s?bin\//, '')
    .split(/\s+/)
}

/** Returns each line, and whether it is in a here-document. */
export function withHereDocs<Line extends ForeignCommand>(lines: readonly Line[]): [Line, boolean][] {
  let end: string | null = null
  return lines.map((line) => {
    const isInHereDoc = end !== null
    if (end === null) end = /<<-?\s*["'\\]?(\w+)/.exec(line.text)?.[1] ?? null
    else if (line.text.trim() === end) end = null
    return [line, isInHereDoc]
  })
}

export function configuresIpv6(line: string): boolean {
  return isCommand(line) && ipv6Text.test(line)
}

/** Returns whether a line contains a command; false for empty lines, comments and `:`. */
export function isCommand(line: string): boolean {
  return /^\s*[^\s#:]/.test(line)
}

/** Splits a line of a script at `;` and `&&`, and removes its comment. Lines with quotes stay whole. */
function simpleCommands(command: ForeignCommand): ForeignCommand[] {
  const line = command.text.replace(comment, '')
  if (command.words !== undefined || /["']/.test(line)) return [command]
  const parts = line.split(/;|&&/).filter((text) => text.trim() !== '')
  return parts.map((text) => (text === command.text ? command : { ...command, text }))
}

const usesProgram = new RegExp(
  `(?:^|[;&|(\`]|\\b(?:then|do|else|exec|nohup|sudo)\\s)\\s*(?:/[\\w/]+/)?(?:${programs})(?=[\\s;&|)]|$)`
)
const exceedsBusybox = new RegExp(String.raw`^[^#]*(?:<<<|(?:\bsource|^\s*\.)\s|${beyondBusybox.source})`)

export function lineNeedsRouterImage(line: string): boolean {
  return usesProgram.test(line) || isBashScript(line)
}

/** Returns whether release 0.3.0 chose the image `router` for the commands of a node. */
export function neededRouterImage(node: Node): boolean {
  const called = [...calledScripts(node).flat(), ...(node.foreign.shutdown ?? [])]
  if ([...node.foreign.commands, ...called].some(({ text }) => exceedsBusybox.test(text.slice(0, 300))))
    return true
  if (called.some(({ text }) => lineNeedsRouterImage(text.slice(0, 300)))) return true
  return withHereDocs(node.commands.lines).some(([{ text }, isInHereDoc]) => {
    if (text.startsWith('#!') && !isInHereDoc) return false
    const parsed = meaningOf(isInHereDoc ? [] : plainWords(text))
    if (parsed.kind === 'service' && startCommandOf(parsed.service) !== undefined) return true
    const usesQueue = /^[^#]*\btc\s+(?:qdisc|class|filter)\s/.test(text)
    return (
      lineNeedsRouterImage(text) ||
      usesQueue ||
      featuresOf(text.replace(comment, ''), 'command').some((name) => !laterFeatures.includes(name))
    )
  })
}
