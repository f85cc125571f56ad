/** Gives a node with an image of VIOLIN `systemctl`, `service`, `ifup` and /etc/init.d, as far as its commands need them. */
import { quote } from '#core/base/shell.ts'
import type { LabTool, Notes } from '../foreign.ts'
import { frrServices, frrSourcesOf, isFrr } from './frr.ts'
import { frrTool, frrToolLines } from './frr-tool.ts'
import { dhcpInterfaces, ifupSteps, noteIgnoredOptions, unchangedCheck } from '../startup/ifupdown.ts'
import type { Node } from '../node.ts'
import { startsServicesLater, isStartedByFiles, startCommandOf } from './services.ts'
import { toolsFolder } from '../startup/lab-functions.ts'
import { commandsIn, meaningOf, servicesIn } from '../startup/commands.ts'

/** Programs by their names or paths in the lab, each with the lines of a shell script. */
export type Tools = ReadonlyMap<string, readonly string[]>

export function toolsOf(node: Node, tool: LabTool, notes: Notes): Tools {
  const { foreign } = node
  const calls = new Map<string, string>()
  let previous = ''
  for (const { words } of commandsIn(foreign.commands, true)) {
    const parsed = meaningOf(words)
    const service = parsed.kind === 'service' ? parsed.service : null
    const start =
      interfacesStart(node, tool, words, notes) ?? (service === null ? null : startOf(node, tool, service))
    const call = words.join(' ').replace(/^\/(?:usr\/)?s?bin\//, '')
    if (start !== null) {
      // `stop` and then `start` is a restart.
      const isStopped = previous === call.replace(/\bstart\b/, 'stop')
      if (isStopped) calls.set(previous, start.endsWith(frrTool) ? `${start} stop` : ':')
      calls.set(call, start.endsWith(frrTool) && /\brestart\b/.test(call) ? `${start} restart` : start)
    }
    previous = call
  }
  for (const { service, place } of servicesIn(commandsIn(foreign.commands)))
    if (startOf(node, tool, service) === null)
      notes.add(place, 'services', `${service} is not started: no image has such a service`)
  const tools = new Map<string, readonly string[]>()
  if (startsServicesLater(node, tool)) {
    if (node.frr !== null) tools.set(frrTool, frrToolLines(node.frr.data, frrSourcesOf(node.foreign)))
    for (const name of node.frr === null ? ['dnsmasq'] : frrServices)
      for (const verb of isFrr(name) ? ['start', 'stop', 'restart'] : ['start'])
        for (const call of [
          `systemctl ${verb} ${name}`,
          `service ${name} ${verb}`,
          `/etc/init.d/${name} ${verb}`
        ])
          if (!calls.has(call)) calls.set(call, isFrr(name) ? `${toolsFolder}/${frrTool} ${verb}` : name)
  }
  for (const { nic, place } of tool === 'gns3' ? [] : dhcpInterfaces(foreign))
    notes.add(
      place,
      'services',
      `${nic.slice(0, 60)} of ${node.name} gets no address: no DHCP client is started`
    )
  for (const [program, own] of Map.groupBy(calls, ([call]) => call.replace(/ .*/, ''))) {
    const cases = own.map(([call, start]) => `${quote(call.slice(program.length + 1))}) ${start}\n;;`)
    tools.set(program, ['case "$*" in', ...cases, '*) exit 127', 'esac'])
  }
  return tools
}

/** Returns the commands that configure interfaces, which continue after a failure; null: it is another command. */
function interfacesStart(node: Node, tool: LabTool, words: readonly string[], notes: Notes): string | null {
  const steps = ifupSteps(words, node.foreign.files)
  if (steps === null) return null
  noteIgnoredOptions(node.foreign, notes)
  // If FRR starts before the script, it can have set the same address.
  const isFirst = node.frr === null || startsServicesLater(node, tool)
  const lines = steps
    .map(({ text }) => (isFirst ? text : text.replace(/^ip address add /, 'ip address replace ')))
    .filter((text) => !['', '#', ':'].includes(text.charAt(0)))
    .concat(unchangedCheck(node.foreign))
  return ['s=0', ...lines.map((line) => `${line}\ns=$((s|$?))`), 'exit $s'].join('\n')
}

/** Returns the command that starts a service; null: the node cannot run it. */
function startOf(node: Node, tool: LabTool, service: string): string | null {
  // Without an interfaces file, this service has nothing to do.
  if (service === 'networking') return unchangedCheck(node.foreign)
  if (!isStartedByFiles(node, service)) return startCommandOf(service) ?? null
  if (isFrr(service) && startsServicesLater(node, tool)) return `${toolsFolder}/${frrTool}`
  // FRR follows new addresses. dnsmasq can have failed to bind to one that the script had not set yet.
  return isFrr(service) ? ':' : 'killall -q -HUP dnsmasq || dnsmasq'
}
