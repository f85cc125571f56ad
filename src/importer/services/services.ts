/** Services and programs of imported labs that the image `router` contains and `tiny` lacks. */
import { dnsmasqPath } from '#core/routing/config-paths.ts'
import type { ForeignCommand, LabTool, Notes } from '../foreign.ts'
import { isFrr } from './frr.ts'
import type { Node, NodeOptions } from '../node.ts'
import { parseCommand, simpleCommands } from '../startup/line-patterns.ts'
import { servicesIn } from '../startup/commands.ts'

/** Start commands of services, by the names of their units in labs. */
const services: ReadonlyMap<string, string> = new Map([
  ['dnsmasq', 'dnsmasq'],
  ['radvd', 'radvd'],
  ['smcroute', 'smcrouted']
])

const programs = [
  ...['bash', 'bridge', 'conntrack', 'curl', 'dig', 'dnsmasq', 'ethtool', 'ip6?tables(?:-save|-restore)?'],
  ...['iperf3?', 'mtr', 'nft', 'radvd', 'smcroute(?:d|ctl)?', 'socat', 'ss', 'tcpdump', 'vtysh']
]
/** Matches a line that runs one of these programs, alone or after another command. Fixed, as in line-patterns.ts. */
const usesProgram = new RegExp(
  `(?:^|[;&|(\`]|\\b(?:then|do|else|exec|nohup|sudo)\\s)\\s*(?:/[\\w/]+/)?(?:${programs.join('|')})(?=[\\s;&|)]|$)`
)
const bashShebang = /^#!\s*\S*[/ ]bash(?=\s|$)/

/** Returns the command that starts a service; undefined: no image has it. */
export function startCommandOf(service: string): string | undefined {
  return services.get(service)
}

/** Returns whether a line of a script needs a program of the image `router`. */
export function needsRouterImage(line: string): boolean {
  return usesProgram.test(line) || isBashScript(line)
}

/** Syntax of bash, options of iproute2, and programs that busybox lacks or has elsewhere. */
const beyondBusybox =
  /^[^#]*(?:<<<|(?:\bsource|^\s*\.)\s|\bbrctl\s|\btc\s+(?:qdisc|class|filter)\s|\bip\s+l\w*\s.*\b(?:group|type \w+) +\S|\/sbin\/(?:ifconfig|route|arp|ip)\s|\bip6?tables-(?:legacy|nft)\s)/

/** Accounts, and folders of Debian. */
const usesDebian =
  /^[^#]*(?:\b(?:useradd|usermod|groupadd|chpasswd|passwd|chown)\b|\s\/(?:home|etc\/(?:ssl|os-release)|var\/(?:spool|mail))\b)/

/** Returns the lines of each shell script that a node's commands name, with the place of its file. */
export function calledScripts({ foreign, files }: Node): ForeignCommand[][] {
  const all = foreign.commands.map(({ text }) => text).join('\n')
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
export function exceedsBusybox(node: Node): boolean {
  const { foreign } = node
  const lines = foreign.commands.map(({ text }) => text)
  const called = [...calledScripts(node).flat(), ...(foreign.shutdown ?? [])].map(({ text }) => text)
  const isBeyond = (line: string): boolean =>
    [beyondBusybox, usesDebian].some((one) => one.test(line.slice(0, 300)))
  return lines.some(isBeyond) || called.some((line) => isBeyond(line) || needsRouterImage(line.slice(0, 300)))
}

/** Returns whether a script has a bash shebang. */
export function isBashScript(script: string): boolean {
  return bashShebang.test(script)
}

/** Returns whether one of the commands starts FRR. */
export function startsFrr(commands: readonly ForeignCommand[]): boolean {
  return commands.flatMap(simpleCommands).some(({ text }) => {
    const parsed = parseCommand(text)
    return parsed.kind === 'service' && isFrr(parsed.service)
  })
}

/** Adds a note if a node starts the Apache of its own image in a namespace, where it fails without naming a remedy. */
export function noteRootOnly({ name, image, foreign }: Node, { driver }: NodeOptions, notes: Notes): void {
  if (image === null || driver !== 'netns') return
  const start = servicesIn(foreign.commands).find(({ service }) => service === 'apache2')
  const text = `Apache refuses to run as root, the only user of ${name}; use --driver uml`
  if (start !== undefined) notes.add(start.place, 'services', text)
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
