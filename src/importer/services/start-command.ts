/** Runs the start command of a container in the image of VIOLIN that replaces the container's own. */
import { posix } from 'node:path'
import type { ForeignCommand, LabTool } from '../foreign.ts'
import type { Node } from '../node.ts'
import { asWord, codeOf, programOf } from '../startup/commands.ts'
import { calledScripts, isStartedByFiles, routerProgram } from './services.ts'

/** Time for which the other commands of a node wait for its start command, which may never end. */
const maxWaitMs = 2_000
const pollMs = 100

/** Matches no command, or one that only keeps a container running. */
const idleCommand =
  /^(?:(?:\S*\/)?(?:a|ba|da|z)?sh(?:$| -c ))?(?:(?:\S*\/)?(?:sleep \w+|tail -f \/dev\/null))?$/
const shell = /^(?:a|ba)?sh$/
/** Without `httpd`, which is Apache in most images, and without those that start an unknown program, such as `env`. */
const busyboxPrograms = [
  'arp|arping|brctl|ifconfig|ifup|ip|nameif|route|sysctl|tc|tunctl|vconfig',
  'nc|netstat|nslookup|ping6?|telnetd?|tftp|traceroute6?|udhcp(?:c6?|d)|wget',
  'awk|busybox|cat|chmod|chown|cp|crond|date|dd|echo|hostname|ln|mkdir|mv|printf|rm|sed|syslogd|tail|tar|touch'
]
const busyboxProgram = new RegExp(`^(?:${busyboxPrograms.join('|')})$`)
/** The folders in which Docker searches a program. */
const containerPath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin']
/** Matches the first line of a script for another interpreter than a shell. */
const otherShebang = /^#!(?!.*[/ ](?:a|ba)?sh\b)/
/** The services that VIOLIN starts if a node has their files, and how containers start them. */
const serviceStarts = { frr: /\/lib\/frr\/|\bfrrinit\b|\bwatchfrr\b/, dnsmasq: /\bdnsmasq(?:\s|'|$)/ }

/** Returns the start command that a lab states for a node without its own image; empty: none that matters. */
export function statedCommand({ image, foreign }: Node, tool: LabTool | null): string[] {
  const { entrypoint = [], command = [] } = foreign.image?.settings ?? {}
  const words = [...entrypoint, ...command]
  // In GNS3, the start command is also the console.
  const harmless = tool === 'gns3' ? /^(?:\S*sh)?$/ : idleCommand
  return image !== null || tool === null || harmless.test(describeCommand(words)) ? [] : words
}

export function describeCommand(words: readonly string[]): string {
  return words.join(' ').replaceAll(/\s+/g, ' ').slice(0, 200)
}

/** Returns the start command that runs in the image of VIOLIN; null: none. */
export function runnableCommand(node: Node, tool: LabTool | null): string[] | null {
  const [path, ...args] = statedCommand(node, tool)
  // A console needs a terminal.
  const program = path === undefined || tool === 'gns3' ? null : findProgram(node, path, args)
  if (program === null) return null
  const words = [program, ...args]
  return startsServiceAgain(node, words) ? null : words
}

/** Returns the node with that command among its others, to find the programs that it needs. */
export function withStartCommand(node: Node, tool: LabTool | null): Node {
  const words = runnableCommand(node, tool)
  return words === null ? node : withCommands(node, [lineOf(node, words), ...node.commands.lines])
}

/** Returns the lines of a node's script that start the command, and wait shortly for its end. */
export function startCommandLines(node: Node, tool: LabTool): string[] {
  const words = runnableCommand(node, tool)
  if (words === null) return []
  return [
    '# The start command of the container.',
    `(cd /; run ${words.map(asWord).join(' ')}) &`,
    `for _i in $(seq ${maxWaitMs / pollMs}); do [ -e /proc/$!/exe ] || break; sleep ${pollMs / 1_000}; done`
  ]
}

/** Returns how the node calls a program of its container; null: it lacks the program or its script. */
function findProgram({ files, foreign }: Node, path: string, args: readonly string[]): string | null {
  const fileAt = (one: string) => files.find((file) => file.path === posix.resolve('/', one))
  // The import may have read only a sample of a bound folder, and follows no link to a folder.
  const isBound = (one: string): boolean =>
    foreign.files.some(({ bind }) => bind !== undefined && one.startsWith(`${bind.path}/`))
  const searched = path.includes('/') ? [] : containerPath.map((folder) => `${folder}/${path}`)
  const [own] = [...searched, path].flatMap((one) => fileAt(one) ?? [])
  if (own !== undefined)
    return otherShebang.test(new TextDecoder().decode(own.data.subarray(0, 100))) ? null : own.path
  if (isBound(path)) return path
  // The images of VIOLIN can have it in another folder.
  const name = programOf([path])
  if (!shell.test(name)) return routerProgram.test(name) || busyboxProgram.test(name) ? name : null
  return args.some((word) => /^-[a-z]*c[a-z]*$/.test(word) || fileAt(word) !== undefined || isBound(word))
    ? name
    : null
}

function startsServiceAgain(node: Node, words: readonly string[]): boolean {
  const line = lineOf(node, words)
  const code = codeOf([line, ...calledScripts(withCommands(node, [line])).flat()]).join('\n')
  return Object.entries(serviceStarts).some(
    ([name, start]) => isStartedByFiles(node, name) && start.test(code)
  )
}

function lineOf({ foreign }: Node, words: readonly string[]): ForeignCommand {
  return { text: describeCommand(words), words, place: foreign.place, role: 'exec' }
}

function withCommands(node: Node, commands: readonly ForeignCommand[]): Node {
  const lines = commands.map((line) => ({ address: null, ...line }))
  return { ...node, foreign: { ...node.foreign, commands }, commands: { ...node.commands, lines } }
}
