/**
 * Reproduces the script that release 0.2.0 made of a node's commands. `apply` compares it with running machines, so that
 * an unchanged lab restarts none of them (core/layout/inherited.ts). The text must not change. New machines run it only if
 * their lab is too large otherwise.
 */
import { meaningOf, prefixOf } from '../startup/commands.ts'
import type { LabTool } from '../foreign.ts'
import { macLines } from '../network/mac.ts'
import type { Node } from '../node.ts'
import { isStartedByFiles, startCommandOf } from '../services/services.ts'
import type { Address, Address6 } from '../network/subnets.ts'
import { configuresIpv6, isCommand, plainWords, withHereDocs } from './line-patterns.ts'

const inBash = '[ -n "$BASH_VERSION" ] || ! command -v bash >/dev/null || exec bash "$0"'
const forwardIpv6 = 'echo 1 >/proc/sys/net/ipv6/conf/all/forwarding'

/** Returns the lines of the script; none: the node had no script. `replaced`: the addresses that its vNICs got. */
export function formerScript(
  node: Node,
  tool: LabTool | undefined,
  replaced: ReadonlySet<Address | Address6>,
  hasPrefix: boolean
): string[] {
  const commands = rewrittenLines(node, replaced)
  const script = [
    ...macLines(node, hasPrefix || commands.some(configuresIpv6)),
    ...(tool === 'containerlab' && commands.some(isCommand) ? withReports(commands) : commands)
  ]
  if (!script.some(isCommand)) return []
  const forwards = !hasPrefix && script.some(configuresIpv6) && node.kind === 'router'
  if (node.image !== null) script.unshift(inBash, ...(forwards ? [forwardIpv6] : []))
  const trap = script.some((line) => /\bexit\b/.test(line)) ? ["trap 'exit 0' EXIT"] : []
  return [...trap, ...script.join('\n').trim().split('\n'), 'true']
}

export function rewrittenLines(node: Node, replaced: ReadonlySet<Address | Address6> = new Set()): string[] {
  return withHereDocs(node.commands.lines).flatMap(([{ text, address }, isInHereDoc]) => {
    if (isInHereDoc) return [text]
    if (text.startsWith('#!') || (address !== null && replaced.has(address))) return []
    const words = plainWords(text)
    const parsed = meaningOf(words)
    if (parsed.kind === 'service' && node.image === null) {
      const start = isStartedByFiles(node, parsed.service) ? undefined : startCommandOf(parsed.service)
      return [start ?? `: ${text.trim()}`]
    }
    const raised = /^(?:ip (?:-[46] )?l(?:i(?:nk?)?)? s(?:et)? (?:dev )?|ifconfig )(\S+) up$/.exec(
      words.join(' ')
    )?.[1]
    if (!/^\s/.test(text) && node.nics.some(({ name, foreign }) => name === raised && foreign === raised))
      return []
    return [asReplace(words) ?? text]
  })
}

/** Returns `ip route replace` for a command that adds a route; null: it is another command. */
function asReplace(words: readonly string[]): string | null {
  if (words[0] === 'route') return fromNetTools(words.slice(1))
  const added = /^ip (?:-4 |(-6 ))?r(?:o(?:u(?:te?)?)?)? a(?:dd)?(?: (.*))?$/.exec(words.join(' '))
  return added === null ? null : `ip ${added[1] ?? ''}route replace ${added[2] ?? ''}`
}

/** Converts `route add` of net-tools to iproute2. */
function fromNetTools(words: readonly string[]): string | null {
  const [verb, ...rest] = words
  if (verb !== 'add') return null
  const kind = rest[0] === '-net' || rest[0] === '-host' ? rest.shift() : undefined
  const target = rest.shift()
  let [to, via, dev]: (string | undefined)[] = [target, undefined, undefined]
  for (let index = 0; index < rest.length; index++) {
    const word = rest[index]
    if (word === 'gw') via = rest[++index]
    else if (word === 'dev') dev = rest[++index]
    else if (word === 'netmask') to = `${target}/${prefixOf(rest[++index] ?? '') ?? 'x'}`
    else if (index === rest.length - 1 && dev === undefined) dev = word
    else return null
  }
  if (to === undefined || to.endsWith('/x') || (via === undefined && dev === undefined)) return null
  if (kind === '-net' && to !== 'default' && !to.includes('/')) return null
  const tail = `${via === undefined ? '' : ` via ${via}`}${dev === undefined ? '' : ` dev ${dev}`}`
  return `ip route replace ${to}${tail}`
}

function withReports(commands: readonly string[]): string[] {
  return [
    'while IFS= read -r command; do',
    '  eval "$command" </dev/null || printf "violin: a command ended with status %s: %s\\n" $? "$command"',
    "done <<'END'",
    ...commands,
    'END'
  ]
}
