/** Writes the start-up script of a node. It runs the commands of the lab unchanged, by the rules of the lab's tool. */
import { quote, withoutComments } from '#core/base/shell.ts'
import { labFunctionsPath } from '#core/spec/stored-files.ts'
import {
  type ForeignCommand,
  type ForeignFile,
  type ForeignNode,
  type LabTool,
  Notes,
  type Place
} from '../foreign.ts'
import { withFrrStart } from '../services/frr-order.ts'
import { hereDocument, toolsFolder } from '../startup/lab-functions.ts'
import { shutdownPath } from '#core/files/lab-paths.ts'
import { macLines } from '../network/mac.ts'
import type { Node } from '../node.ts'
import { withoutAddressRace } from '../services/frr.ts'
import { type Tools, toolsOf } from '../services/service-tools.ts'
import { startCommandLines } from '../services/start-command.ts'
import type { Address, Address6 } from '../network/subnets.ts'
import { asWord, backgroundPrograms, codeOf, mentionsIpv6 } from '../startup/commands.ts'

const containerBusybox = '/usr/lib/violin/busybox'
const countPrograms = '_n=0'
const disableIpv6 = 'echo 1 2>/dev/null >/proc/sys/net/ipv6/conf/all/disable_ipv6'

/**
 * Returns the lines of the script. `assigned`: the addresses of the tool's settings that the vNICs already have.
 * `programsMiB`: the limit of its programs; null: none.
 */
export function labScript(
  node: Node,
  tool: LabTool,
  assigned: ReadonlySet<Address | Address6>,
  programsMiB: number | null,
  notes: Notes
): string[] {
  const { commands, disablesIpv6 = false } = node.foreign
  const settings = node.commands.lines.flatMap(({ text, role, address }) =>
    role === 'setting' && (address === null || !assigned.has(address)) ? [text] : []
  )
  const tools = ownToolsOf(node, tool, notes)
  const programs = programLines(node, tools, splitAtCheck(commands).before)
  const lines = [
    ...settings.map((line) => (/^(?:ip|sysctl) /.test(line) ? `run ${line}` : line)),
    ...(programs.length === 0 ? [] : [countPrograms, ...programs.map((line) => `run ${line}`)])
  ]
  const ordered = tool === 'containerlab' ? withFrrStart(node, lines) : lines
  const afterSettings = programs.length === 0 ? ordered.length : ordered.indexOf(countPrograms)
  const scripts = scriptCalls(node)
  return [
    `. ${labFunctionsPath}`,
    ...(programsMiB === null ? [] : limitLines(node, programsMiB)),
    ...nameLines(node),
    ...(disablesIpv6 ? [disableIpv6] : []),
    ...[...tools.scripts].flatMap(([name, lines]) => hereDocument(`tool ${name}`, lines)),
    ...(tools.hasIfconfig ? ['ifconfig_tool'] : []),
    ...macLines(node, !disablesIpv6 && usesIpv6(node)).map((line) => `run ${line}`),
    ...ordered.toSpliced(afterSettings, 0, ...startCommandLines(node, tool)),
    ...(scripts.length === 0 ? [] : [...scripts, 'scripts']),
    // Other tools ignore the status of a script. In VIOLIN, a script that fails is a failed boot.
    'true'
  ]
}

/** Returns the words for the health check of a node, and for the commands that wait for it. */
export function readyWords(node: Node, tool: LabTool): Record<string, unknown> {
  const { check, after } = splitAtCheck(node.foreign.commands)
  if (check === undefined) return {}
  const lines = programLines(node, ownToolsOf(node, tool, new Notes()), [check, ...after])
  // Without a container image, the sessions of a virtual machine begin in /root.
  const [ready, ...afterReady] = node.image === null ? lines.map((line) => `cd /; ${line}`) : lines
  return { ready, readyLimit: `${check.checkSeconds}s`, ...(afterReady.length > 0 && { afterReady }) }
}

function splitAtCheck(commands: readonly ForeignCommand[]) {
  const index = commands.findIndex(({ checkSeconds }) => checkSeconds !== undefined)
  const end = index < 0 ? commands.length : index
  return { before: commands.slice(0, end), check: commands[end], after: commands.slice(end + 1) }
}

/** The programs that the script of a node installs in place of those of its image. */
interface OwnTools {
  readonly scripts: Tools
  readonly hasIfconfig: boolean
}

function ownToolsOf(node: Node, tool: LabTool, notes: Notes): OwnTools {
  if (node.image !== null) return { scripts: new Map(), hasIfconfig: false }
  const hasIfconfig = codeOf(node.foreign.commands).some(
    (text) => /\bifconfig\s/.test(text) && text.includes('/')
  )
  return { scripts: toolsOf(node, tool, notes), hasIfconfig }
}

/** Returns a line for each command that runs without a shell. */
function programLines(
  { frr }: Node,
  { scripts, hasIfconfig }: OwnTools,
  commands: readonly ForeignCommand[]
): string[] {
  const isTool = (program: string): boolean => scripts.has(program) || (hasIfconfig && program === 'ifconfig')
  return commands.flatMap(({ words = [] }) => {
    const [program, ...rest] = withoutAddressRace(words, frr)
    return program === undefined
      ? []
      : [[isTool(program) ? pathOf(program) : program, ...rest].map(asWord).join(' ')]
  })
}

/** Returns the commands that move all programs of a virtual machine into a control group. */
function limitLines({ image }: Node, memoryMiB: number): string[] {
  return [
    // The init of a container image manages the control groups itself.
    ...(image === null ? [] : ['! grep -q cgroup /proc/mounts &&']),
    '(mkdir -p /run/violin/groups && mount -t cgroup2 none /run/violin/groups && cd /run/violin/groups &&',
    `  echo +memory >cgroup.subtree_control && mkdir lab && echo ${memoryMiB}M >lab/memory.max &&`,
    '  for p in $(cat cgroup.procs); do [ ! -e /proc/$p/exe ] || echo $p >lab/cgroup.procs || :; done) ||',
    `  echo 'violin: its programs are not limited to ${memoryMiB} MiB'`
  ]
}

/** Returns the script that runs the shutdown scripts of a node, each in a shell of its own; null: it has none. */
export function shutdownFile({ shutdown = [], place }: ForeignNode): ForeignFile | null {
  const scripts = [...Map.groupBy(shutdown, (line) => line.place.file).values()]
  const calls = scripts.map(
    (lines) => `$(command -v bash || echo sh) -c ${quote(lines.map(({ text }) => text).join('\n'))}\n`
  )
  if (calls.length === 0) return null
  return { path: shutdownPath, mode: 0o644, data: new TextEncoder().encode(calls.join('')), place }
}

/** Returns the commands that give a renamed node its host name. */
function nameLines({ name, foreign, image }: Node): string[] {
  if (name === foreign.name) return []
  // Docker sets any name, but the `hostname` of Debian refuses one with an underscore.
  const program = image !== null && foreign.name.includes('_') ? `${containerBusybox} hostname` : 'hostname'
  return [`run ${program} ${asWord(foreign.name)}`]
}

/** Returns the places of the `exec` lines of a node, which its warnings count from 1 as `exec:N`. */
export function execPlaces({ foreign }: Node): Place[] {
  return foreign.commands.flatMap(({ role, words, place }) =>
    role === 'exec' && words?.length !== 0 ? [place] : []
  )
}

/** Returns whether the commands or the FRR configuration of a node configure IPv6. */
export function usesIpv6({ commands, ipv6 }: Node): boolean {
  return ipv6.size > 0 || mentionsIpv6(commands.lines)
}

/** Returns the calls of the script files in their order, and then one for all `exec` lines that need a shell. */
function scriptCalls({ foreign: { commands } }: Node): string[] {
  const scripts = Map.groupBy(
    commands.filter(({ role, words }) => role !== 'setting' && words === undefined),
    ({ role, place }) => (role === 'exec' ? 'exec' : place.file.slice(place.file.lastIndexOf('/') + 1))
  )
  return [...scripts].flatMap(([name, own]) => {
    const lines = own.map(({ text }) => text)
    if (withoutComments(lines.map((line) => line.trim()).join('\n')).trim() === '') return []
    const text = lines.at(-1) === '' ? lines.slice(0, -1) : lines
    return hereDocument(`script ${name}`, [...text, ...backgroundChecks(backgroundPrograms(own))])
  })
}

/** Returns lines that report missing programs of commands in the background, which have no status. */
function backgroundChecks(commands: readonly { program: string; line: number }[]): string[] {
  // The trap is line 1 of the stored script.
  const checks = commands
    .filter(({ program }) => /^[\w/-][\w./-]{0,99}$/.test(program))
    .map(({ program, line }) => `command -v ${program} >/dev/null || _w 127 ${line + 1}`)
  return checks.length === 0 ? [] : ['', ...checks]
}

function pathOf(program: string): string {
  return program.startsWith('/') ? program : `${toolsFolder}/${program}`
}
