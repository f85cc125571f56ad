/** Reads the rates in the output of iperf3: as text, as `--json` and as `--json-stream`. */
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'

/** The rate of all streams of one direction. */
export interface IperfRate {
  /** `total`: of a whole test. */
  readonly kind: 'interval' | 'total'
  /** From the server to the client in a test with `--bidir`. */
  readonly isReverse: boolean
  /** A sender counts what it wrote into its socket, which can be much more than what passed. */
  readonly isSender: boolean
  /** Since the start of the test. */
  readonly endSeconds: number
  readonly mbps: number
}

const row =
  /\[ *(\d+|SUM)\](?:\[([TR])X-([CS])\])? +([\d.]+)-([\d.]+) +sec +([\d.]+) ([KMGT]?)Bytes +([\d.]+) ([KMGT]?)(bits|Bytes)\/sec(.*)$/
const header = /\[ ID\].* Interval /
const totalMark = /\b(sender|receiver)\s*$/
const prefixes = ['', 'K', 'M', 'G', 'T']

const sum = z.object({
  end: z.number(),
  bits_per_second: z.number(),
  sender: z.boolean().optional(),
  omitted: z.boolean().optional()
})
const interval = z.object({ sum, sum_bidir_reverse: sum.optional() })
const end = z.object({ sum_received: sum.optional(), sum_received_bidir_reverse: sum.optional() })
/** Only a server has accepted a connection. */
const opening = z.object({ accepted_connection: z.object({}).optional() })
const document = z.union([
  z.object({ event: z.literal('start'), data: opening }),
  z.object({ start: opening.optional(), intervals: z.array(interval), end, error: z.string().optional() }),
  z.object({ event: z.literal('interval'), data: interval }),
  z.object({ event: z.literal('end'), data: end })
])

/** Returns the rates in the standard output of a command, which may run iperf3 several times. */
export function iperfRates(lines: readonly string[]): IperfRate[] {
  // An interrupted client prints a rate of 0 for the receiver, which it could not ask.
  const isComplete = lines.some((line) => line.endsWith('iperf Done.'))
  const printed = tablesOf(lines).flatMap(tableRates)
  return [
    ...printed.filter(({ kind, mbps }) => isComplete || kind === 'interval' || mbps > 0),
    ...documentRates(documentsOf(lines))
  ]
}

/** Splits lines at the headers of tables. After a filter such as `grep receiver`, a repeated total begins the next test. */
function tablesOf(lines: readonly string[]): string[][] {
  const tables: string[][] = [[]]
  const totals = new Set<string>()
  for (const line of lines) {
    const side = totalMark.exec(line)?.[1]
    const total = side === undefined ? null : `${side} ${row.exec(line)?.slice(1, 3).join()}`
    if (header.test(line) || (total !== null && totals.has(total))) {
      tables.push([])
      totals.clear()
    }
    if (total !== null) totals.add(total)
    tables.at(-1)?.push(line)
  }
  return tables
}

function tableRates(lines: readonly string[]): IperfRate[] {
  // Only a sender has the column `Retr`, and only a receiver of UDP has `Jitter`.
  const isSendersTable = /\[ ID\].*Bitrate +(Retr|Total Datagrams)/.test(lines[0] ?? '')
  const rows = lines.flatMap((line) => {
    const [, stream, role, side, from, until, size, sizePrefix = '', value, prefix = '', unit, rest = ''] =
      row.exec(line) ?? []
    if (stream === undefined || rest.includes('(omitted)')) return []
    const total = totalMark.exec(rest)?.[1]
    const scale = unit === 'bits' ? 1_000 ** prefixes.indexOf(prefix) : 8 * 1_024 ** prefixes.indexOf(prefix)
    const bits = 8 * Number(size) * 1_024 ** prefixes.indexOf(sizePrefix)
    const seconds = Number(until) - Number(from)
    // With a large unit of `--format`, the rate has too few digits: 9 Mbit/s are 0.00 GBytes/sec.
    const isCoarse = Number(value) < 1 && seconds > 0
    const isSending = role === undefined ? isSendersTable : role === 'T'
    const rate: IperfRate = {
      kind: total === undefined ? 'interval' : 'total',
      isReverse: role !== undefined && (role === 'T') === (side === 'S'),
      isSender: total === undefined ? isSending : total === 'sender',
      endSeconds: Number(until),
      mbps: (isCoarse ? bits / seconds : Number(value) * scale) / 1e6
    }
    return [{ isSum: stream === 'SUM', rate }]
  })
  const hasSums = rows.some(({ isSum }) => isSum)
  return rows.filter(({ isSum }) => isSum === hasSums).map(({ rate }) => rate)
}

/** Returns the JSON documents: those of one line, and those from a line `{` to a line `}`. */
function documentsOf(lines: readonly string[]): z.infer<typeof document>[] {
  const texts: string[] = []
  let start = -1
  for (const [index, line] of lines.entries()) {
    if (line === '{') start = index
    else if (line.startsWith('{')) texts.push(line)
    else if (line === '}' && start >= 0) {
      texts.push(lines.slice(start, index + 1).join('\n'))
      start = -1
    }
  }
  return texts.flatMap((text) => document.safeParse(parseJson(text)).data ?? [])
}

function documentRates(documents: readonly z.infer<typeof document>[]): IperfRate[] {
  let start: z.infer<typeof opening> | undefined
  return documents.flatMap((found) => {
    if (!('event' in found)) {
      const totals = found.error === undefined ? totalsOf(found.end, found.start) : []
      return [...found.intervals.flatMap(intervalsOf), ...totals]
    }
    if (found.event === 'interval') return intervalsOf(found.data)
    if (found.event === 'end') return totalsOf(found.data, start)
    start = found.data
    return []
  })
}

function intervalsOf(sums: z.infer<typeof interval>): IperfRate[] {
  return [sums.sum, sums.sum_bidir_reverse].flatMap((one, index) =>
    one === undefined || one.omitted === true
      ? []
      : [rateOf('interval', one, index === 1, one.sender === true)]
  )
}

/** The field `sender` of a total tells which end printed it, not which end counted. A sending server prints 0 for its client. */
function totalsOf(sums: z.infer<typeof end>, start: z.infer<typeof opening> | undefined): IperfRate[] {
  const isServer = start?.accepted_connection !== undefined
  return [sums.sum_received, sums.sum_received_bidir_reverse].flatMap((one, index) =>
    one === undefined || (isServer && one.sender === true) ? [] : [rateOf('total', one, index === 1, false)]
  )
}

function rateOf(
  kind: IperfRate['kind'],
  one: z.infer<typeof sum>,
  isReverse: boolean,
  isSender: boolean
): IperfRate {
  return { kind, isReverse, isSender, endSeconds: one.end, mbps: one.bits_per_second / 1e6 }
}
