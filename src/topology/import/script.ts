/** Writes the start-up script of a node. It runs the commands of the lab unchanged, by the rules of the lab's tool. */
import { quote } from '#core/base/shell.ts'
import { labFunctionsPath } from '#core/spec/stored-files.ts'
import { configuresIpv6, isCommand, parseCommand, plainWords } from './commands.ts'
import type { ForeignCommand, LabTool, Notes } from './foreign.ts'
import { isFrr } from './frr.ts'
import { dhcpInterfaces, withInterfaces } from './ifupdown.ts'
import { macLines } from './mac.ts'
import type { Node } from './node.ts'
import { isStartedByFiles, startCommandOf } from './services.ts'
import type { Address, Address6 } from './subnets.ts'

const folder = '/run/violin'

const forwardIpv6 = 'echo 1 >ipv6/conf/all/forwarding'
/**
 * Kathará enables IPv4 forwarding in every device. containerlab does not set it for Linux nodes: their namespaces inherit
 * it from the host, where Docker enables it. Redirects are the default of Linux, which vRouters change.
 */
const commonSettings = 'echo 1 >ipv4/ip_forward; for c in ipv4/conf/*; do echo 1 >$c/send_redirects; done'
const kernelSettings: Readonly<Record<LabTool, readonly string[]>> = {
  kathara: [
    'echo 0 >ipv4/icmp_ratelimit; for c in ipv4/conf/*; do echo 0 >$c/rp_filter; done',
    `${forwardIpv6}; echo 0 >ipv6/icmp/ratelimit`
  ],
  containerlab: [],
  topotest: [forwardIpv6],
  gns3: [],
  // Only the service IPForward enables it.
  core: ['echo 0 >ipv4/ip_forward']
}
const disableIpv6 = 'echo 1 2>/dev/null >/proc/sys/net/ipv6/conf/all/disable_ipv6'

/** Runs one program without a shell, and reports its failure. */
const runProgram = String.raw`run() { (exec "$@") </dev/null || printf '\nviolin: a command ended with status %s: %s\n' $? "$*"; }`

/**
 * Runs the script on standard input in a shell of its own, bash if possible. Failures are collected in a file, because
 * the script can redirect its output. The trap takes one line before the script.
 */
const runScript = String.raw`script() {
  f=${folder}/$1 w=${folder}/warnings
  { echo "$_tools _w() { echo \"violin: $1:\$((\$2-1)): a command ended with status \$1: \$(sed -n \$2p $f)\" >>$w; }; command trap '_w \$? \$LINENO' ERR && set -E || echo 'violin: $1: failed commands are not reported without bash' >>$w"; cat; echo; echo exit 0; } >$f
  : >$w
  $(command -v bash || echo sh) $f </dev/null || echo "violin: $1 ended early with status $?" >>$w
  echo; cat $w
}`

/**
 * Installs the script on standard input as a program. Scripts call it through a function, because the shell of busybox
 * prefers its own programs to those in PATH.
 */
const installTool = String.raw`tool() {
  mkdir -p ${folder}/bin /etc/init.d
  case $1 in /*) f=$1;; *) f=${folder}/bin/$1; _tools="$_tools $1() { $f \"\$@\"; };"; esac
  { echo '#!/bin/sh -e'; cat; } >$f; chmod +x $f
}`

/** The `ifconfig` of busybox accepts no prefix length, so this one passes it a netmask. */
const ifconfig = [
  'for w; do shift; case $w in',
  '*.*/*) m=$((-1 << (32 - ${w#*/}))); set -- "$@" ${w%/*} netmask $((m>>24&255)).$((m>>16&255)).$((m>>8&255)).$((m&255));;',
  '*) set -- "$@" "$w"',
  'esac; done; exec busybox ifconfig "$@"'
]

/** Programs that an image of VIOLIN lacks, by their names or paths in the lab, each with the lines of a shell script. */
type Tools = ReadonlyMap<string, readonly string[]>

/** Returns the file that the scripts of all nodes read first: the kernel settings of the tool, and shell functions. */
export function labFunctions(tool: LabTool): string {
  const settings = `(cd /proc/sys/net; ${[commonSettings, ...kernelSettings[tool]].join('; ')}) 2>/dev/null`
  const withPrefixes = ['ifconfig_tool() {', ...hereDocument('tool ifconfig', ifconfig), '}']
  return [settings, runProgram, runScript, installTool, ...withPrefixes, ''].join('\n')
}

/** Returns the lines of the script. `assigned`: the addresses of the tool's settings that the vNICs already have. */
export function labScript(
  node: Node,
  tool: LabTool,
  assigned: ReadonlySet<Address | Address6>,
  notes: Notes
): string[] {
  const { commands, disablesIpv6 = false } = node.foreign
  const settings = node.commands.lines.flatMap(({ text, role, address }) =>
    role === 'setting' && (address === null || !assigned.has(address)) ? [text] : []
  )
  const tools: Tools = node.image === null ? toolsOf(node, tool, notes) : new Map()
  const needsIfconfig =
    node.image === null && commands.some(({ text }) => /\bifconfig\s/.test(text) && text.includes('/'))
  const isTool = (program: string): boolean => tools.has(program) || (needsIfconfig && program === 'ifconfig')
  const programs = commands.flatMap(({ words: [program, ...rest] = [] }) =>
    program === undefined
      ? []
      : [[isTool(program) ? pathOf(program) : program, ...rest].map(asWord).join(' ')]
  )
  return [
    `. ${labFunctionsPath}`,
    ...(disablesIpv6 ? [disableIpv6] : []),
    ...[...tools].flatMap(([name, lines]) => hereDocument(`tool ${name}`, lines)),
    ...(needsIfconfig ? ['ifconfig_tool'] : []),
    ...macLines(node, !disablesIpv6 && usesIpv6(node)).map((line) => `run ${line}`),
    ...settings.map((line) => (/^(?:ip|sysctl) /.test(line) ? `run ${line}` : line)),
    ...programs.map((line) => `run ${line}`),
    ...scriptCalls(commands),
    // Other tools ignore the status of a script. In VIOLIN, a script that fails is a failed boot.
    'true'
  ]
}

/** Returns whether the commands or the FRR configuration of a node configure IPv6. */
export function usesIpv6({ commands, ipv6 }: Node): boolean {
  return ipv6.size > 0 || commands.lines.some(({ text }) => configuresIpv6(text))
}

function asWord(word: string): string {
  return /^[\w./:=,+-]+$/.test(word) ? word : quote(word)
}

/** Returns the calls of the script files in their order, and then one for all `exec` lines that need a shell. */
function scriptCalls(commands: readonly ForeignCommand[]): string[] {
  const scripts = Map.groupBy(
    commands.filter(({ role, words }) => role !== 'setting' && words === undefined),
    ({ role, place }) => (role === 'exec' ? 'exec' : place.file.slice(place.file.lastIndexOf('/') + 1))
  )
  return [...scripts].flatMap(([name, own]) => {
    const lines = own.map(({ text }) => text)
    if (lines.every((line) => /^\s*(?:#|$)/.test(line))) return []
    return hereDocument(`script ${name}`, lines.at(-1) === '' ? lines.slice(0, -1) : lines)
  })
}

function hereDocument(command: string, lines: readonly string[]): string[] {
  const taken = new Set(lines)
  let end = 'END'
  while (taken.has(end)) end += '_'
  return [`${command} <<'${end}'`, ...lines, end]
}

/** Returns `systemctl`, `service`, `ifup` and /etc/init.d, as far as the node's commands need them. */
function toolsOf(node: Node, tool: LabTool, notes: Notes): Tools {
  const { foreign } = node
  const calls = new Map<string, string>()
  let startsFrr = false
  for (const command of foreign.commands) {
    const parsed = parseCommand(command.text)
    const service = parsed.kind === 'service' ? parsed.service : null
    startsFrr ||= isFrr(service ?? '')
    const steps = withInterfaces({ commands: [command], files: foreign.files })
    const start =
      steps[0] !== command
        ? steps
            .map(({ text }) => text)
            .filter(isCommand)
            .join('\n')
        : service === null
          ? null
          : startOf(node, service)
    const call = plainWords(command.text).join(' ')
    if (start !== null && call !== '') calls.set(call, start)
    else if (service !== null) {
      const why = isFrr(service) ? 'it has no configuration' : 'no image has such a service'
      notes.add(command.place, 'services', `${service} is not started: ${why}`)
    }
  }
  if (tool === 'kathara' && node.frr !== null && !startsFrr)
    notes.add(node.frr.place, 'services', `FRR runs in ${node.name}, although no command starts it`)
  for (const { nic, place } of tool === 'gns3' ? [] : dhcpInterfaces(foreign))
    notes.add(
      place,
      'services',
      `${nic.slice(0, 60)} of ${node.name} gets no address: no DHCP client is started`
    )
  const tools = new Map<string, readonly string[]>()
  for (const [program, own] of Map.groupBy(calls, ([call]) => call.replace(/ .*/, ''))) {
    const cases = own.map(([call, start]) => `${quote(call.slice(program.length + 1))}) ${start}\n;;`)
    tools.set(program, ['case "$*" in', ...cases, '*) exit 1', 'esac'])
  }
  return tools
}

/** Returns the command that starts a service; null: the node cannot run it. */
function startOf(node: Node, service: string): string | null {
  if (!isStartedByFiles(node, service)) return startCommandOf(service) ?? null
  // FRR follows new addresses. dnsmasq can have failed to bind to one that the script had not set yet.
  return isFrr(service) ? ':' : 'killall -q -HUP dnsmasq || dnsmasq'
}

function pathOf(program: string): string {
  return program.startsWith('/') ? program : `${folder}/bin/${program}`
}
