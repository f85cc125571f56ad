import { setTimeout } from 'node:timers/promises'
import type { Show, Stats } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { formatRate } from '#picture/rates.ts'
import { summarize } from '#picture/summary.ts'
import { columnsOf, emphasis, line, redraw, styled, type Styled } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { violinArgument } from '../base/flags.ts'

const refreshMs = 1_000
/** Lines above the table. */
const headLines = 4

export const top: Command = defineCommand({
  docs: {
    brief: 'Show the busiest vNICs of a VIOLIN, each second',
    fullDescription:
      'Shows the state of a VIOLIN and the traffic of its vNICs, the busiest first, until Ctrl-C.'
  },
  positional: [violinArgument],
  async func(_flags, name) {
    if (!process.stdout.isTTY)
      throw new ViolinError('usage', 'top needs a terminal', `use \`violin show ${name} --stats\` in scripts`)
    let before: Stats | null = null
    for (;;) {
      const [show, stats] = await Promise.all([this.service.show({ name }), this.service.stats({ name })])
      redraw(screen(show, before, stats, process.stdout.rows || 24))
      before = stats
      await setTimeout(refreshMs)
    }
  }
})

function screen(show: Show, before: Stats | null, now: Stats, rows: number): Styled {
  const { text, details } = summarize(show)
  const busiest = trafficOf(before, now).slice(0, rows - headLines)
  return styled(
    line(emphasis('bold', show.name), `: ${text}`),
    line(details.slice(0, columnsOf(process.stdout))),
    table(
      ['nic', 'vlan', 'host', 'receives', 'sends', 'dropped'],
      busiest.map(({ nic, rxBits, txBits, dropped }) => [
        `${nic.entity}:${nic.nic}`,
        nic.lan,
        nic.host,
        formatRate(rxBits) || '-',
        formatRate(txBits) || '-',
        dropped
      ])
    )
  )
}

interface NicTraffic {
  readonly nic: Stats['nics'][number]
  /** Bits per second. */
  readonly rxBits: number
  readonly txBits: number
  /** Frames since the last answer. */
  readonly dropped: number
}

/** Returns the traffic of each vNIC between two answers, the busiest vNIC first. */
export function trafficOf(before: Stats | null, now: Stats): NicTraffic[] {
  const seconds = before === null ? Infinity : (Date.parse(now.at) - Date.parse(before.at)) / 1_000
  const previousByNic = new Map(before?.nics.map((nic) => [`${nic.entity}:${nic.nic}`, nic]))
  const framesOf = (nic: Stats['nics'][number] | undefined): number =>
    nic?.drops.reduce((sum, { frames }) => sum + frames, 0) ?? 0
  return now.nics
    .map((nic): NicTraffic => {
      const last = previousByNic.get(`${nic.entity}:${nic.nic}`)
      // A restarted machine counts from 0 again.
      const bits = (field: 'rxBytes' | 'txBytes'): number =>
        (Math.max(0, nic[field] - (last?.[field] ?? nic[field])) * 8) / seconds
      const dropped = Math.max(0, framesOf(nic) - framesOf(last ?? nic))
      return { nic, rxBits: bits('rxBytes'), txBits: bits('txBytes'), dropped }
    })
    .toSorted((a, b) => b.rxBits + b.txBits - (a.rxBits + a.txBits))
}
