/** Sets the date of `violin` commands and daemons ahead. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'

const shift = (ms: number): string => `
const Real = Date
globalThis.Date = class extends Real {
  constructor(...args) { super(...(args.length === 0 ? [Real.now() + ${ms}] : args)) }
  static now() { return Real.now() + ${ms} }
}`

/** Makes the next commands and daemons of a host run this release, a number of days from now. */
export function setDay(host: LabHost, day: number): void {
  const folder = join(host.folder, '..', 'calendar')
  mkdirSync(folder, { recursive: true })
  const clock = join(folder, `clock-${day}.mjs`)
  const program = join(folder, `violin-${day}.mjs`)
  writeFileSync(clock, shift(day * 24 * 3600_000))
  writeFileSync(
    program,
    `import ${JSON.stringify(pathToFileURL(clock).href)}
process.env.NODE_OPTIONS = ${JSON.stringify(`--import=${pathToFileURL(clock).href}`)}
await import(${JSON.stringify(pathToFileURL(violinProgram()).href)})`
  )
  host.program = program
}

/** Restarts hosts on a later day: only their daemons, or with `cold` all of their processes. */
export async function restartOn(day: number, hosts: readonly LabHost[], cold = false): Promise<void> {
  await Promise.all(hosts.map((host) => (cold ? host.killAll() : host.stopDaemon())))
  for (const host of hosts) setDay(host, day)
  await Promise.all(hosts.map((host) => host.startDaemon()))
}
