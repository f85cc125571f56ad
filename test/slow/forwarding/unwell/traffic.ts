/** Measures many pairs of hosts at the same time, with a meter (meter.ts) on each host. */
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { LabHost } from '#test-mesh/host.ts'
import type { Order, Reading } from './meter.ts'

export type Pair = readonly [from: LabHost, to: LabHost]
export type PairReading = Reading & { readonly from: string; readonly to: string }
export type Measure = (pairs: readonly Pair[], ms: number) => Promise<PairReading[]>

const program = fileURLToPath(new URL('meter.ts', import.meta.url))

/** Starts the meters, which end with their lab. */
export function startMeters(hosts: readonly LabHost[], addressOf: (host: LabHost) => string): Measure {
  const meters = hosts.map((host) => {
    const { stdin, stdout } = host.spawn([process.execPath, program])
    return { host, stdin, lines: createInterface(stdout as NodeJS.ReadableStream) }
  })
  return async (pairs, ms) => {
    const readings = meters.map(async ({ host, stdin, lines }) => {
      const targets = pairs.filter(([from]) => from === host).map(([, to]) => to)
      if (targets.length === 0) return []
      stdin?.write(`${JSON.stringify({ addresses: targets.map(addressOf), ms } satisfies Order)}\n`)
      const [line] = (await once(lines, 'line')) as [string]
      const answers = JSON.parse(line) as Reading[]
      return targets.map((to, index) => ({ from: host.name, to: to.name, ...(answers[index] as Reading) }))
    })
    return (await Promise.all(readings)).flat()
  }
}
