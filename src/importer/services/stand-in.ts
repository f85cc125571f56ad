/** Notes the programs of a lab that the images of VIOLIN lack. Other missing programs are reported when they fail. */
import type { LabTool, Notes } from '../foreign.ts'
import type { Node } from '../node.ts'
import { noteMissingNetmasks } from '../startup/ifupdown.ts'
import { calledScripts } from './services.ts'
import { describeCommand, runnableCommand, statedCommand, withStartCommand } from './start-command.ts'
import { commandsIn, programOf } from '../startup/commands.ts'

/** Programs of usual lab images. */
const programs = [
  'apk|apt|apt-get|yum|dnf|pip3?|python[23]?|perl|java|node|gcc|make|git',
  'apache2(?:ctl)?|a2en(?:mod|site)|nginx|lighttpd|haproxy|squid|named|unbound',
  'dhclient|dhcpd|dhcrelay|dhcpcd|birdc?6?|gobgpd?|exabgp|keepalived|lldpd',
  'ovs-[a-z]+|simple_switch\\w*|wg|wg-quick|openvpn|ipsec|swanctl|ipset|ifreload',
  'sshd?|ssh-keygen|openssl|sudo|tshark|nmap|hping3|scapy|jq|mgen|vsftpd'
]
const missingProgram = new RegExp(`^(?:${programs.join('|')})$`)

/** Adds a note for the first use of each program, if an image of VIOLIN replaces that of the node. */
export function noteMissingPrograms(node: Node, tool: LabTool | null, notes: Notes): void {
  const { name, image, files, foreign } = node
  if (image !== null) return
  const start = statedCommand(node, tool)
  if (start.length > 0 && runnableCommand(node, tool) === null)
    notes.add(
      foreign.place,
      'programs',
      `the start command of ${name} does not run without its image: ${describeCommand(start)}`
    )
  const remedy =
    foreign.image === null
      ? 'build an image with it (docs/guides/images.md)'
      : "import the lab's own image: violin image import FILE"
  const known = new Set(files.map(({ path }) => path.slice(path.lastIndexOf('/') + 1)))
  const started = withStartCommand(node, tool)
  // A script that a command runs reports only the status of its last line.
  const called = calledScripts(started).flatMap((script) => commandsIn(script))
  if (called.some((one) => programOf(one.words) === 'ifup')) noteMissingNetmasks(foreign, notes)
  for (const { words, source } of [...commandsIn(started.commands.lines), ...called]) {
    const program = programOf(words)
    if (!missingProgram.test(program) || known.has(program)) continue
    known.add(program)
    notes.add(source.place, 'programs', `${name} runs ${program}, which the images of VIOLIN lack; ${remedy}`)
  }
}
