/** Services and programs of imported labs that the image `router` contains and `tiny` lacks. */
import { dnsmasqPath } from '#core/routing/config-paths.ts'
import { parseCommand, simpleCommands } from './commands.ts'
import type { ForeignCommand } from './foreign.ts'
import { isFrr } from './frr.ts'
import type { Node } from './node.ts'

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
/** Matches a line that runs one of these programs, alone or after another command. */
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
  /^[^#]*(?:<<<|\bsource\s|\bbrctl\s|\btc\s+(?:qdisc|class|filter)\s|\bip\s+l\w*\s.*\b(?:group|type \w+) +\S|\/sbin\/(?:ifconfig|route|arp|ip)\s|\bip6?tables-(?:legacy|nft)\s)/

/** Returns whether a node's commands, or the shell scripts that they name, need more than busybox. */
export function exceedsBusybox({ foreign, files }: Node): boolean {
  const lines = foreign.commands.map(({ text }) => text)
  const all = lines.join('\n')
  const called = files
    .filter(({ path }) => path.endsWith('.sh') && all.includes(path))
    .flatMap(({ data }) => new TextDecoder().decode(data).split('\n'))
    .concat((foreign.shutdown ?? []).map(({ text }) => text))
  const isBeyond = (line: string): boolean => beyondBusybox.test(line.slice(0, 300))
  return lines.some(isBeyond) || called.some((line) => isBeyond(line) || needsRouterImage(line.slice(0, 300)))
}

/** Returns whether a script has a bash shebang. */
export function isBashScript(script: string): boolean {
  return bashShebang.test(script)
}

/** Returns whether one of the commands starts a service for which `isWanted` holds. */
export function startsService(
  commands: readonly ForeignCommand[],
  isWanted: (service: string) => boolean
): boolean {
  return commands.flatMap(simpleCommands).some(({ text }) => {
    const parsed = parseCommand(text)
    return parsed.kind === 'service' && isWanted(parsed.service)
  })
}

/**
 * Returns whether no service may start before the script: no command starts one that has a configuration, or FRR would see
 * `ifconfig`. That sets a classful prefix for a moment, whose route can crash zebra.
 */
export function startsServicesLater({ image, frr, files, foreign: { commands } }: Node): boolean {
  if (image !== null) return false
  if (frr !== null)
    return !startsService(commands, isFrr) || commands.some(({ text }) => /\bifconfig\s/.test(text))
  return (
    files.some(({ path }) => path === dnsmasqPath) && !startsService(commands, (one) => one === 'dnsmasq')
  )
}

/** Returns whether VIOLIN starts a service before the script, because the node has its configuration. */
export function isStartedByFiles({ frr, files }: Node, service: string): boolean {
  return isFrr(service)
    ? frr !== null
    : service === 'dnsmasq' && files.some(({ path }) => path === dnsmasqPath)
}
