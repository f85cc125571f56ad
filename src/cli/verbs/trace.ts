import { ViolinError } from '#core/base/errors.ts'
import { describeEnd, describeResult, describeWay, hostsOf, rowsOf } from '#core/trace/describe.ts'
import { minProbeBytes } from '#core/trace/packet.ts'
import { defaultProbeBytes, maxProbeBytes, maxProbeTimeoutMs } from '#core/trace/probe.ts'
import type { Trace, TraceHop } from '#core/trace/result.ts'
import { columnsOf, print, printJson, printLine } from '#terminal/print.ts'
import { type Cell, table } from '#terminal/table.ts'
import { wrap } from '#terminal/wrap.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { parseDuration } from '#client/base/duration.ts'
import { resolvePart } from '#client/input/names.ts'
import { entityArgument, jsonFlag, parsedFlag, switchFlag } from '../base/flags.ts'

export const trace: Command = defineCommand({
  docs: {
    brief: 'Follow a probe from one machine to another, and its reply',
    customUsage: ['[OPTIONS] NAME/MACHINE MACHINE[:NIC]', '[OPTIONS] NAME/MACHINE ADDRESS'],
    fullDescription:
      'Sends one ping, and shows each hop that it takes with the hosts below it. If the probe or its reply is dropped, shows where and why, and the exit status is 1. Only owners and operators of the VIOLIN may trace.'
  },
  flags: {
    ...jsonFlag,
    ipv6: switchFlag('Probe the IPv6 address'),
    tcp: parsedFlag('PORT', 'Open a connection to this port, instead of a ping', readPort),
    size: parsedFlag('BYTES', `Payload of the probe (default: ${defaultProbeBytes})`, readSize),
    timeout: parsedFlag('DURATION', 'Time for the reply (default: 5s)', readTimeout)
  },
  positional: [
    { ...entityArgument, brief: 'The machine that sends the probe' },
    { ...entityArgument, placeholder: 'TARGET', brief: 'A machine, one of its vNICs, or an address' }
  ],
  async func({ json, ipv6, tcp, size, timeout }, sender, target) {
    if (tcp !== undefined && size !== undefined)
      throw new ViolinError('usage', '--tcp and --size exclude each other', 'use one of them')
    const { violin, entity: from } = await resolvePart(this.service, sender)
    const result = await this.service.trace({
      violin,
      from,
      to: target.startsWith(`${violin}/`) ? target.slice(violin.length + 1) : target,
      ...(ipv6 === undefined ? {} : { ipv6 }),
      ...(tcp === undefined ? {} : { tcp }),
      ...(size === undefined ? {} : { bytes: size }),
      ...(timeout === undefined ? {} : { timeoutMs: timeout })
    })
    if (json === true) printJson(result)
    else printTrace(result)
    if (result.drop !== null) throw new ViolinError('refused', describeResult(result), result.drop.remedy)
  }
})

function readPort(text: string): number {
  const port = /^\d+$/.test(text) ? Number(text) : 0
  if (port >= 1 && port <= 65_535) return port
  throw new ViolinError('usage', `${JSON.stringify(text)} is not a port`, 'write a number from 1 to 65535')
}

function readSize(text: string): number {
  const bytes = /^\d+$/.test(text) ? Number(text) : 0
  if (bytes >= minProbeBytes && bytes <= maxProbeBytes) return bytes
  const remedy = `write a number from ${minProbeBytes} to ${maxProbeBytes}`
  throw new ViolinError('usage', `${JSON.stringify(text)} is not the size of a probe`, remedy)
}

function readTimeout(text: string): number {
  const ms = parseDuration(text)
  if (ms >= 1_000 && ms <= maxProbeTimeoutMs) return ms
  throw new ViolinError(
    'usage',
    `a trace cannot wait for ${text}`,
    `choose 1s to ${maxProbeTimeoutMs / 1_000}s`
  )
}

function printTrace(result: Trace): void {
  const { from, to, address, request, reply, unwatched, answered, pathRules = [] } = result
  printWrapped(`probe from ${from} to ${to === null ? address : `${to} (${address})`}`)
  const rows = [...tableRows(request, ''), ...tableRows(reply, 'reply ')]
  if (rows.length > 0) print(table(['hop', 'from', 'to', 'vLAN', 'TTL', 'hosts', 'way'], rows))
  for (const { host, reason } of unwatched) printWrapped(`not watched: ${host} ${reason}`)
  for (const rule of pathRules) printWrapped(`active: ${rule}`)
  if (answered) printWrapped(describeResult(result))
}

function printWrapped(text: string): void {
  for (const part of wrap(text, columnsOf(process.stdout))) printLine(part)
}

function tableRows(hops: readonly TraceHop[], prefix: string): (string | Cell[])[] {
  return rowsOf(hops).flatMap((row) => {
    if ('text' in row) return [row.text]
    const { number, hop, notes } = row
    const ends = [describeEnd(hop.from), describeEnd(hop.to)]
    return [
      [`${prefix}${number}`, ...ends, hop.lan, hop.ttl, hostsOf(hop).join(' > '), describeWay(hop)],
      ...notes
    ]
  })
}
