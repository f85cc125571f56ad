/**
 * Checks the kernel's tables of ARP and NDP. The host and all its `netns` machines share them, and a full one drops the
 * packets to each further neighbour. By default they have 1,024 entries, which 33 machines on one vLAN can fill.
 */
import { found } from '#core/status/problems/check.ts'
import type { Check } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { limited, passed } from './check.ts'

const name = 'neighbour table'
/** As in config/10-violin.conf: enough for 500 machines that all talk to each other. Unused entries take no memory. */
const advisedEntries = 262_144
const nearlyFull = 0.9
const timeoutMs = 5_000

interface Table {
  readonly family: 'ipv4' | 'ipv6'
  readonly limit: number
  readonly entries: number
  /** Refused entries since the boot. */
  readonly overflows: number
}

/** Fails only if a table has overflowed. Uses `ip`, because /proc has these figures only in the first network namespace. */
export async function checkNeighbourTables(): Promise<Check> {
  try {
    return judgeNeighbourTables(await run(programPath('ip'), ['-s', 'ntable', 'show'], { timeoutMs }))
  } catch (error: unknown) {
    return limited(name, `not tested: ${errorData(error).message}`)
  }
}

/** Returns the check for the output of `ip -s ntable show`. */
export function judgeNeighbourTables(output: string): Check {
  const tables = parseTables(output)
  if (tables.length === 0) return limited(name, 'not tested: `ip ntable` shows none')
  const small = tables.filter(({ limit, entries }) => limit < advisedEntries || entries > nearlyFull * limit)
  const smallest = Math.min(...tables.map(({ limit }) => limit))
  const room = `this host and its netns machines share ${smallest} entries`
  if (small.length === 0) return passed(name, room)
  const remedy = `sudo sysctl ${small.map(largerLimit).join(' ')}`
  const overflows = small.reduce((sum, table) => sum + table.overflows, 0)
  if (overflows > 0)
    return found('neighbour-table-full', name, {
      detail: `${overflows} packets were dropped because ${room}`,
      remedy
    })
  return limited(name, `${room}: enough for ${Math.floor(Math.sqrt(smallest))} machines on one vLAN`, remedy)
}

/** Returns a function that checks the tables, and notifies of packets that were dropped since its last notice. */
export function watchNeighbourTables(notify: (text: string) => void): () => Promise<void> {
  let reported = ''
  return async () => {
    const { ok, detail, remedy } = await checkNeighbourTables()
    if (ok || detail === reported) return
    reported = detail
    notify(`the kernel's ${name} was full: ${detail}; ${remedy}`)
  }
}

function parseTables(output: string): Table[] {
  const pattern = /^(inet6?) \w+\s+thresh1 .*?thresh3 (\d+).*? entries (\d+).*?table_fulls (\d+)/gms
  return Array.from(output.matchAll(pattern), ([, family, limit, entries, overflows]) => ({
    family: family === 'inet' ? 'ipv4' : 'ipv6',
    limit: Number(limit),
    entries: Number(entries),
    overflows: Number(overflows)
  }))
}

function largerLimit({ family, limit }: Table): string {
  return `net.${family}.neigh.default.gc_thresh3=${Math.max(advisedEntries, 2 * limit)}`
}
