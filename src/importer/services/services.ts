/** Services and programs of imported labs that the image `router` contains and `tiny` lacks. */
import { parseScript, type SimpleCommand } from '#core/base/shell.ts'
import { featuresOf } from '#core/run/kernel-needs.ts'
import { dnsmasqPath } from '#core/routing/config-paths.ts'
import type { ForeignCommand, LabTool } from '../foreign.ts'
import { isFrr } from './frr.ts'
import type { Node } from '../node.ts'
import { codeOf, commandsIn, programOf, servicesIn } from '../startup/commands.ts'

/** Start commands of services, by the names of their units in labs. */
const services: ReadonlyMap<string, string> = new Map([
  ['dnsmasq', 'dnsmasq'],
  ['radvd', 'radvd'],
  ['smcroute', 'smcrouted']
])

const programs = [
  'bash',
  'bridge',
  'conntrack',
  'curl',
  'dig',
  'dnsmasq',
  'ethtool',
  'ip6?tables(?:-save|-restore)?',
  'iperf3?',
  'mtr',
  'nft',
  'radvd',
  'smcroute(?:d|ctl)?',
  'socat',
  'ss',
  'tcpdump',
  'vtysh'
].join('|')
export const routerProgram: RegExp = new RegExp(`^(?:${programs})$`)
const bashShebang = /^#!\s*\S*[/ ]bash(?=\s|$)/

/** Returns the command that starts a service; undefined: no image has it. */
export function startCommandOf(service: string): string | undefined {
  return services.get(service)
}

/** Options of iproute2, programs that busybox lacks or has elsewhere, accounts, and folders of Debian. */
const beyondBusybox = new RegExp(
  String.raw`\btc\s+(?:qdisc|class|filter)\s|\bip\s+l\w*\s.*\b(?:group|type \w+) +\S|` +
    String.raw`\bbrctl\s|/sbin/(?:ifconfig|route|arp|ip)\s|\bip6?tables-(?:legacy|nft)\s|` +
    String.raw`\b(?:useradd|usermod|groupadd|chpasswd|passwd|chown)\b|\s/(?:home|etc/(?:ssl|os-release)|var/(?:spool|mail))\b`
)

/** Returns the lines of each shell script that a node's commands name, with the place of its file. */
export function calledScripts({ foreign, files }: Node): ForeignCommand[][] {
  const all = codeOf(foreign.commands).join('\n')
  return files
    .filter(({ path }) => path.endsWith('.sh') && all.includes(path))
    .map(({ data, place }) =>
      new TextDecoder()
        .decode(data)
        .split('\n')
        .map((text) => ({ text, place }))
    )
}

/** Returns whether a node's commands, or the shell scripts that they name, need more than busybox. */
export function needsRouterImage(node: Node): boolean {
  const lines = [...node.commands.lines, ...calledScripts(node).flat(), ...(node.foreign.shutdown ?? [])]
  const calls = commandsIn(lines, true)
  // An argument can be a script, as that of `sh -c`, unless it is only printed.
  const inner = calls
    .filter(({ words, redirections, end }) => words[0] !== 'echo' || redirections.length > 0 || end === '|')
    .flatMap(({ words }) => words.flatMap((word) => (/[\s;&|]/.test(word) ? parseScript(word) : [])))
  return (
    [...calls, ...inner].some(needsRouterProgram) ||
    servicesIn(calls).some(({ service }) => services.has(service)) ||
    (node.foreign.shutdown ?? []).some(({ text }) => isBashScript(text)) ||
    codeOf(lines).some((line) => isBashScript(line) || beyondBusybox.test(line.slice(0, 300))) ||
    // `tiny` has no modules.
    codeOf(node.commands.lines).some((line) => featuresOf(line, 'command').length > 0)
  )
}

const startsRouterProgram = new RegExp(
  `(?:^|[;&|(\`]|\\b(?:then|do|else|exec|nohup|sudo)\\s)\\s*(?:/[\\w/]+/)?(?:${programs})(?=[\\s;&|)]|$)`
)
/** Features of the kernel that a lab may lack if its host has no image `router`. */
const dispensableFeatures = ['ipsec', 'openvswitch']

/** Returns whether a node is useless with busybox. Unlike in {@link needsRouterImage}, a program in a condition or an argument does not count. */
export function plainlyNeedsRouterImage(node: Node): boolean {
  const called = [...calledScripts(node).flat(), ...(node.foreign.shutdown ?? [])]
  const simple = node.commands.lines.filter(({ text }) => /^[\w\s./:@+-]+$/.test(text))
  const features = codeOf(node.commands.lines).flatMap((line) => featuresOf(line, 'command'))
  return (
    called.some(({ text }) => isBashScript(text)) ||
    codeOf([...node.foreign.commands, ...called]).some((line) => lineNeedsRouterImage(line.slice(0, 300))) ||
    servicesIn(commandsIn(simple, false)).some(({ service }) => services.has(service)) ||
    features.some((name) => !dispensableFeatures.includes(name))
  )
}

function lineNeedsRouterImage(line: string): boolean {
  return startsRouterProgram.test(line) || beyondBusybox.test(line) || /<<<|(?:\bsource|^\s*\.)\s/.test(line)
}

/** A here-string needs bash, and so may a file that the shell reads. */
function needsRouterProgram({ words, redirections }: SimpleCommand): boolean {
  const program = programOf(words, /^(?:exec|nohup|sudo)$/)
  return (
    routerProgram.test(program) ||
    ['source', '.'].includes(program) ||
    redirections.some((one) => one.endsWith('<<<'))
  )
}

/** Returns whether a script has a bash shebang. */
export function isBashScript(script: string): boolean {
  return bashShebang.test(script)
}

/** Returns whether a node has the configuration of a service that only a command may start, as in Kathará. */
export function startsServicesLater(node: Node, tool: LabTool | null): boolean {
  const hasService = node.frr !== null || isStartedByFiles(node, 'dnsmasq')
  return tool === 'kathara' && node.image === null && hasService
}

/** Returns whether a node has the configuration of a service. VIOLIN then starts it, unless {@link startsServicesLater}. */
export function isStartedByFiles({ frr, files }: Node, service: string): boolean {
  return isFrr(service)
    ? frr !== null
    : service === 'dnsmasq' && files.some(({ path }) => path === dnsmasqPath)
}
