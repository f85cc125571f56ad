import type { NetworkRules } from '#api/access.ts'
import { describeDecision } from '#core/access/explain.ts'
import { line, lines, paragraph, print, printJson, printLine, styled, type Styled } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { jsonFlag, networkArgument, textArgument, warningLines } from '../base/flags.ts'
import { reportOwnerOf, reportOwnerOfNetwork } from '#client/input/names.ts'

export const rules: Command = defineCommand({
  docs: {
    brief: 'Show the access rules, and what they passed and dropped here',
    fullDescription: 'Each host counts the frames that are sent to it and to its devices.'
  },
  flags: jsonFlag,
  positional: [networkArgument],
  async func({ json }, name) {
    await reportOwnerOfNetwork(this.service, name)
    const shown = await this.service.networkRules({ name })
    if (json === true) printJson(shown)
    else print(textOf(shown))
  }
})

export const explain: Command = defineCommand({
  docs: {
    brief: 'Name the access rule that decides about a connection',
    fullDescription: 'Sends no packet. Exits with 0 if the connection is allowed, and with 1 if it is denied.'
  },
  flags: {
    network: {
      ...networkArgument,
      kind: 'parsed',
      optional: true,
      brief: 'The private network (default: the only one)'
    },
    ...jsonFlag
  },
  positional: [
    textArgument('FROM', 'Name or address of a member or a device'),
    textArgument('TO', 'As FROM; also `internet`, or an address behind a router or an exit'),
    textArgument('PORT', 'Such as 22, 53/udp or icmp')
  ],
  async func({ json, network }, from, to, port) {
    const name = network === undefined ? {} : { name: network }
    if (network !== undefined) await reportOwnerOfNetwork(this.service, network)
    const decision = await this.service.explainAccess({ ...name, from, to, port })
    if (json === true) printJson(decision)
    else printLine(describeDecision(decision))
    if (!decision.allowed) process.exitCode = 1
  }
})

export const exportNetwork: Command = defineCommand({
  docs: {
    brief: 'Print the file of a private network, to edit its rules and names',
    fullDescription:
      'The file lists no members and no devices: `violin up FILE` keeps them, with their addresses and routes.'
  },
  positional: [networkArgument],
  async func(_, name) {
    await reportOwnerOf(this.service, name)
    const topology = await this.service.topology({ name })
    print(lines(writeTopologyText(topology, `${topology.name}: change it with \`violin up\``).yaml))
  }
})

function textOf({ name, access }: NetworkRules): Styled {
  const text = (words: string): Styled => line(paragraph(words, process.stdout))
  if (access === null)
    return text(
      `${name} has no access rules, so everything passes; to write some, begin with \`violin network export ${name}\``
    )
  const { groups, rules: all, drops, vswitch } = access
  const { warnings = [] } = access.diagnoses ?? {}
  const rows = [
    ...all.map(({ text: rule, allows, frames }, index) => [
      index + 1,
      rule,
      ...(allows ? [frames, null] : [null, frames])
    ]),
    [null, 'no rule matches', null, drops?.unmatched ?? null],
    [null, 'forged source', null, drops?.forged ?? null],
    [null, 'unsupported frame', null, drops?.unsupported ?? null]
  ]
  return styled(
    table(['#', 'rule', 'passed here', 'dropped here'], rows),
    line(),
    ...Object.entries(groups).map(([group, names]) => text(`group ${group}: ${names.join(', ')}`)),
    text(
      vswitch === null
        ? 'every member can run the vSwitch, and could forge sources there; to trust fewer, add `vswitch:` to `access:`'
        : `trusted to run the vSwitch: ${vswitch.join(', ')}`
    ),
    ...warnings.flatMap(warningLines).map((warning) => line(warning))
  )
}
