/** Gives a node with an image of VIOLIN `systemctl`, `service`, `ifup` and /etc/init.d, as far as its commands need them. */
import { quote } from '#core/base/shell.ts'
import { isCommand, parseCommand, plainWords } from '../commands.ts'
import type { ForeignCommand, LabTool, Notes } from '../foreign.ts'
import { isFrr } from '../frr.ts'
import { dhcpInterfaces, withInterfaces } from '../ifupdown.ts'
import type { Node } from '../node.ts'
import { isStartedByFiles, startCommandOf } from '../services.ts'

/** Programs by their names or paths in the lab, each with the lines of a shell script. */
export type Tools = ReadonlyMap<string, readonly string[]>

export function toolsOf(node: Node, tool: LabTool, notes: Notes): Tools {
  const { foreign } = node
  const calls = new Map<string, string>()
  let startsFrr = false
  let previous = ''
  for (const command of foreign.commands.flatMap(simpleCommands)) {
    const parsed = parseCommand(command.text)
    const service = parsed.kind === 'service' ? parsed.service : null
    startsFrr ||= isFrr(service ?? '')
    const start = interfacesStart(node, command) ?? (service === null ? null : startOf(node, service))
    const call = plainWords(command.text).join(' ')
    if (start !== null && call !== '') {
      // `stop` and then `start` is a restart.
      if (previous === call.replace(/\bstart\b/, 'stop')) calls.set(previous, ':')
      calls.set(call, start)
    } else if (service !== null) {
      const why = isFrr(service) ? 'it has no configuration' : 'no image has such a service'
      notes.add(command.place, 'services', `${service} is not started: ${why}`)
    }
    previous = call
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
    tools.set(program, ['case "$*" in', ...cases, '*) exit 127', 'esac'])
  }
  return tools
}

/** Splits a line of a script at `;` and `&&`, and removes its comment. Lines with quotes stay whole. */
function simpleCommands(command: ForeignCommand): ForeignCommand[] {
  const line = command.text.replace(/(?:^|\s)#.*/, '')
  if (command.words !== undefined || /["']/.test(line)) return [command]
  return line.split(/;|&&/).flatMap((text) => (text.trim() === '' ? [] : [{ ...command, text }]))
}

/** Returns the commands that configure interfaces, which continue after a failure; null: it is another command. */
function interfacesStart({ foreign }: Node, command: ForeignCommand): string | null {
  const steps = withInterfaces({ commands: [command], files: foreign.files })
  if (steps[0] === command) return null
  const lines = steps.map(({ text }) => text).filter(isCommand)
  return ['s=0', ...lines.map((line) => `${line}\ns=$((s|$?))`), 'exit $s'].join('\n')
}

/** Returns the command that starts a service; null: the node cannot run it. */
function startOf(node: Node, service: string): string | null {
  // Without an interfaces file, this service has nothing to do.
  if (service === 'networking') return ':'
  if (!isStartedByFiles(node, service)) return startCommandOf(service) ?? null
  // FRR follows new addresses. dnsmasq can have failed to bind to one that the script had not set yet.
  return isFrr(service) ? ':' : 'killall -q -HUP dnsmasq || dnsmasq'
}
