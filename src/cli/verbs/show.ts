import { describePathRule } from '#core/spec/path-rules.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { endDay } from '#core/admission/never.ts'
import { describeFramesOnly } from '#core/status/frames-only.ts'
import { describeChange } from '#api/changes.ts'
import type { DroppedFrames, EntityConfig, Show, ShowLan, Stats, Traffic } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { diagnoseFaults } from '#core/faults/machine-faults.ts'
import { describeDistortedLinks } from '#core/wires/distorted-links.ts'
import { formatRate } from '#picture/rates.ts'
import { silentHosts } from '#picture/silence.ts'
import {
  emphasis,
  line,
  lines,
  paragraph,
  print,
  printJson,
  printLine,
  reportParagraph,
  styled,
  type Styled
} from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { milliseconds, table } from '#terminal/table.ts'
import { isLabHost } from '#process/labs-folder.ts'
import { resolvePart } from '#client/input/names.ts'
import { describePath, formatLoss } from '../base/path.ts'
import { problemLines, warningLines, jsonFlag, violinArgument, wideFlag, switchFlag } from '../base/flags.ts'

export const show: Command = defineCommand({
  docs: {
    brief: 'Show the machines, addresses and vLANs of a VIOLIN',
    fullDescription:
      'Shows the state of a VIOLIN, its machines with their addresses, and its vLANs with their vSwitches.'
  },
  flags: {
    ...wideFlag('Also show MAC addresses, kinds, standby hosts, all paths and the ids'),
    ...jsonFlag,
    config: switchFlag(
      'Print the configuration of FRR, nftables and dnsmasq in its machines, or in NAME/MACHINE'
    ),
    drops: switchFlag('Show the frames that its hosts dropped, by reason'),
    stats: switchFlag('Show the bytes, frames and drops of each vNIC, vLAN and trunk'),
    watch: switchFlag('Print each change of its state until Ctrl-C; with --json one document per line')
  },
  positional: [violinArgument],
  async func({ json, config, drops, stats, watch, wide = false }, name) {
    if (config === true) return showConfig(await configOf(this, name), json === true)
    if (watch === true) return watchChanges(this, name, json === true)
    if (stats === true) {
      const counters = await this.service.stats({ name })
      if (json === true) return printJson(counters)
      print(statsText(counters))
      return reportWarnings(timingWarnings(counters))
    }
    const show = await showOf(this, name)
    if (json === true) return printJson(show)
    print(drops === true ? dropTable(show) : showText(show, wide))
    // The hosts of a lab are lost together, and nobody keeps it for long.
    reportWarnings([
      ...timingWarnings(show),
      ...(isLabHost(this.dir) ? [] : (show.diagnoses?.warnings ?? []))
    ])
  }
})

function timingWarnings(result: Show | Stats): Diagnosis[] {
  const { behind = [] } = result.diagnoses ?? {}
  return [...describeDistortedLinks(result), ...behind]
}

function reportWarnings(warnings: readonly Diagnosis[]): void {
  for (const text of warnings.flatMap(warningLines)) reportParagraph(text)
}

/** Returns a VIOLIN, or else the one that has an entity or a vLAN of this name. */
async function showOf({ service }: Context, name: string): Promise<Show> {
  try {
    return await service.show({ name })
  } catch (error: unknown) {
    const isUnknown = error instanceof ViolinError && error.code === 'unknown-violin'
    const target = isUnknown ? await resolvePart(service, name, 'machine or vLAN').catch(() => null) : null
    if (target === null) throw error
    return service.show({ name: target.violin })
  }
}

/** Returns the configuration of all entities of a VIOLIN, or of one. */
async function configOf(context: Context, target: string): Promise<readonly EntityConfig[]> {
  const [name, entity] = target.split('/', 2) as [string, string | undefined]
  const all = await context.service.config({ name })
  if (entity === undefined) return all
  const configs = all.filter((one) => one.entity === entity)
  if (configs.length > 0) return configs
  const entityNames = nearestNames(
    entity,
    all.map((one) => one.entity)
  )
  throw new ViolinError('unknown-entity', `${name} has no machine ${entity}`, `choose one of ${entityNames}`)
}

function showConfig(configs: readonly EntityConfig[], json: boolean): void {
  if (json) return printJson(configs)
  const texts = configs.flatMap(({ entity, files, start }) => [
    ...files.map(({ path, text }) => [`# ${entity}: ${path}`, text] as const),
    ...(start === '' ? [] : [[`# ${entity}: start script`, start] as const])
  ])
  if (texts.length === 0) printLine('no machine runs FRR, nftables or dnsmasq')
  for (const [index, [title, text]] of texts.entries())
    print(styled(lines(index === 0 ? '' : '\n'), line(emphasis('bold', title)), lines(`${text.trimEnd()}\n`)))
}

/** Prints the state, then a line for each event. */
async function watchChanges({ service }: Context, name: string, json: boolean): Promise<void> {
  let isFirst = true
  for await (const row of service.watch({ name })) {
    if (json) printJson(row)
    else if (isFirst && row.kind === 'state') print(showText(row.show, false))
    else for (const event of row.events) printLine(emphasis('dim', row.at), `  ${describeChange(event)}`)
    isFirst = false
  }
  if (!json) printLine(`${name} was deleted`)
}

function dropTable({ drops = [] }: Show): Styled {
  if (drops.length === 0) return line('no host that answered has dropped frames')
  return table(
    ['host', 'reason', 'frames'],
    drops.map(({ host, reason, frames }) => [host, reason, frames])
  )
}

function statsText({ nics, lans, trunks }: Stats): Styled {
  const dropped = (drops: readonly DroppedFrames[]): string =>
    drops.map(({ reason, frames }) => `${frames} ${reason}`).join(', ')
  const traffic = (one: Traffic): number[] => [one.rxBytes, one.rxFrames, one.txBytes, one.txFrames]
  return styled(
    table(
      ['nic', 'vlan', 'rx bytes', 'frames', 'tx bytes', 'frames', 'dropped'],
      nics.map((nic) => [`${nic.entity}:${nic.nic}`, nic.lan, ...traffic(nic), dropped(nic.drops)])
    ),
    line(),
    table(
      ['vlan', 'bytes', 'frames', 'dropped'],
      lans.map(({ lan, bytes, frames, drops }) => [lan, bytes, frames, dropped(drops)])
    ),
    ...(trunks.length === 0
      ? []
      : [
          line(),
          table(
            ['trunk', 'to', 'rx bytes', 'frames', 'tx bytes', 'frames', 'rejected'],
            trunks.map((trunk) => [trunk.host, trunk.peer, ...traffic(trunk), trunk.rejected])
          )
        ])
  )
}

/** Formats a VIOLIN: state and entities first, ids last. */
function showText(show: Show, wide: boolean): Styled {
  const { name, id, owner, ownerKey, version, expiresAt, hosts } = show
  const { trouble, restrictions = [] } = show.diagnoses ?? {}
  const colour = show.state === 'running' ? 'green' : show.state === 'degraded' ? 'red' : 'yellow'
  const isBrief = hosts.length === 1 && !wide
  const end = endDay(expiresAt) ?? (isBrief ? null : 'it is deleted')
  const validity = end === null ? '' : `, ${isBrief ? 'valid' : 'signed'} until ${end}`
  const isElsewhere = show.lans.length === 0 && show.entities.length === 0
  return styled(
    line(emphasis('bold', name), ' is ', emphasis(colour, show.state)),
    ...(trouble === undefined ? [] : problemLines(trouble)),
    ...(show.lost === null ? [] : [paragraph(show.lost, process.stdout)]),
    ...staleLines(show).map((text) => paragraph(text, process.stdout)),
    ...(isElsewhere
      ? [line(`runs on ${hosts.join(', ')}; run \`violin show\` there for its machines`)]
      : [
          line(),
          entityTable(show),
          ...programTable(show),
          ...(wide ? [line(), machineTable(show)] : []),
          line(),
          lanTable(show, isBrief && show.state !== 'degraded'),
          ...jetwayTable(show),
          ...pathTable(show, wide),
          line()
        ]),
    ...reasonsOf(show).map((reason) => paragraph(reason, process.stdout)),
    ...restrictions.flatMap(problemLines),
    line(`version ${version}, owned by ${owner}${validity}`),
    ...roleLines(show),
    ...(wide ? [line(`id ${id}`), line(`owner key ${ownerKey}`)] : [])
  )
}

function staleLines(show: Show): string[] {
  const silent = silentHosts(show).join(', ')
  const framesOnly = show.framesOnly?.join(', ') ?? ''
  return [
    ...(silent === '' ? [] : [`no answer from ${silent}`]),
    ...(framesOnly === '' ? [] : [describeFramesOnly(framesOnly)])
  ].map((text) => `${text}: the state there may be outdated`)
}

/** Returns one line each for the operators, the viewers, and the owners that have not accepted. */
function roleLines({ roles = [] }: Show): readonly Styled[] {
  const others = Map.groupBy(
    roles.filter(({ role, isPending }) => role !== 'owner' || isPending),
    ({ role }) => (role === 'owner' ? 'pending owner' : role)
  )
  return Array.from(others, ([role, rows]) =>
    line(`${role}${rows.length > 1 ? 's' : ''} ${rows.map(({ host }) => host).join(', ')}`)
  )
}

/** Returns how frames pass between its hosts: with `wide` all pairs, otherwise those without a direct path. */
function pathTable({ paths = [] }: Show, wide: boolean): readonly Styled[] {
  const rows = paths.filter(({ path, vswitch }) => wide || path !== 'direct' || vswitch != null)
  if (rows.length === 0) return []
  const cells = rows.map((row) =>
    row.vswitch != null && row.path !== 'none'
      ? [row.hosts.join(' – '), describePath(row), null, null, null, null]
      : [
          row.hosts.join(' – '),
          row.path === 'direct' && (row.shortcuts?.length ?? 0) > 0 ? 'shortcut' : describePath(row),
          milliseconds(row.rttMs),
          formatLoss(row.loss),
          formatRate(row.rate ?? 0) || null,
          row.datagramBytes
        ]
  )
  return [line(), table(['hosts', 'frames', 'rtt', 'lost', 'rate', 'bytes'], cells)]
}

/** Returns the reasons why entities and jetways do not run, the cut links, the faults and delays, and the offers of vLANs. */
function reasonsOf({ name: violin, entities, jetways, offers, faults = [], delays = [] }: Show): string[] {
  return [
    ...[...entities, ...jetways].flatMap(({ name, reason }) => (reason === '' ? [] : [`${name}: ${reason}`])),
    ...entities
      .flatMap(({ name, nics }) => nics.flatMap((nic) => ('down' in nic.link ? [`${name}:${nic.name}`] : [])))
      .map((nic) => `the link of ${nic} is down: violin link up ${violin}/${nic}`),
    ...delays.map(describePathRule),
    ...faults.map((fault) => `${describePathRule(fault)}: violin fault heal ${violin}`),
    ...entities
      .flatMap((entity) => diagnoseFaults(violin, entity))
      .map(({ detail, remedy }) => `${detail}: ${remedy}`),
    ...offers.map(({ lan, to }) => `${lan} is offered to the owner of ${to}`),
    ...entities.flatMap(({ name, by }) => (by === null ? [] : [`${name} belongs to ${by}, by an offer`]))
  ]
}

export function entityTable({ entities }: Pick<Show, 'entities'>): Styled {
  const rows = entities.flatMap(({ name, state, host, nics, warnings = [] }) => [
    ...(nics.length === 0 ? [null] : nics).map((nic, index) => [
      ...(index === 0 ? [name, state, host] : ['', '', '']),
      ...(nic === null ? [null, null, null] : [nic.name, nic.lan, nic.ips.join(' ')])
    ]),
    ...warnings
  ])
  return table(['name', 'state', 'host', 'nic', 'vlan', 'address'], rows)
}

function programTable({ entities }: Show): readonly Styled[] {
  const rows = entities.flatMap(({ name, program }) =>
    program === undefined
      ? []
      : [
          [
            name,
            program.state === 'running' ? (program.health ?? 'running') : program.state,
            program.exitStatus,
            program.restarts
          ]
        ]
  )
  return rows.length === 0 ? [] : [line(), table(['name', 'program', 'last exit', 'restarts'], rows)]
}

function machineTable({ entities }: Show): Styled {
  const rows = entities.flatMap(({ name, kind, host, hosts, nics }) => {
    const standby = hosts.filter((one) => one !== host).join(' ') || null
    return (nics.length === 0 ? [null] : nics).map((nic, index) => [
      ...(index === 0 ? [name, kind, standby] : ['', '', '']),
      ...(nic === null ? [null, null] : [nic.name, nic.mac])
    ])
  })
  return table(['name', 'kind', 'standby', 'nic', 'mac'], rows)
}

function lanTable({ lans }: Show, isBrief: boolean): Styled {
  const vswitchCells = ({ vswitch, isWire }: ShowLan): (string | number | null)[] =>
    isWire === true ? ['not needed', null, null] : [vswitch.active, vswitch.standby, vswitch.term]
  const rows = lans.map((lan) => [
    lan.name,
    [lan.subnet ?? [], lan.ipv6 ?? []].flat().join(' '),
    ...(isBrief ? [] : vswitchCells(lan)),
    lan.ports.length
  ])
  return table(['vlan', 'subnet', ...(isBrief ? [] : ['vswitch', 'standby', 'term']), 'ports'], rows)
}

function jetwayTable({ jetways }: Show): readonly Styled[] {
  if (jetways.length === 0) return []
  const rows = jetways.map(({ name, lan, host, mode, bridge, ports = [], ip, state }) => [
    name,
    state,
    host,
    lan,
    ip,
    [mode, bridge ?? [], ports].flat(2).join(' ')
  ])
  return [line(), table(['jetway', 'state', 'host', 'vlan', 'address', 'mode'], rows)]
}
