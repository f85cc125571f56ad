/** Describes the conditions of a run, for the file environment.json of its results. */
import { release } from 'node:os'
import type { Service } from '#api/contract.ts'
import type { ShowPath } from '#api/results.ts'
import { readOutput } from '#client/streams/entity-output.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { settingsFolder } from '#core/run/kernel-settings/setting.ts'
import { congestionControl } from '#core/run/kernel-settings/table.ts'
import type { Scenario } from '#topology/scenario/scenario.ts'

const parallelReads = 8
const readTimeoutMs = 5_000

/** The start of a run. */
interface Start {
  readonly startedAt: string
  /** The warnings of its VIOLIN, such as kernel settings that a host refused. */
  readonly warnings: readonly string[]
  /** Command that repeats the experiment. */
  readonly again: string
  /** The files and folders that this command needs, and that the results lack. */
  readonly omitted: readonly string[]
}

interface Environment extends Start {
  readonly violin: string
  readonly node: string
  readonly kernel: string
  readonly seed: number
  readonly env: Readonly<Record<string, string>>
  readonly hosts: readonly { readonly name: string; readonly version: string | null }[]
  readonly entities: readonly {
    readonly name: string
    readonly host: string | null
    readonly driver: string
    /** Its congestion control before the first step; null: unknown. */
    readonly tcp: string | null
  }[]
  /** The paths between its hosts before the first step. */
  readonly paths: readonly ShowPath[]
}

export async function environmentOf(
  service: Service,
  { topology, seed, env }: Scenario,
  { startedAt, warnings, again, omitted }: Start
): Promise<Environment> {
  const [about, hosts, show] = await Promise.all([
    service.about({}),
    service.hosts({}),
    service.show({ name: topology.name })
  ])
  return {
    violin: about.version,
    node: process.version,
    kernel: release(),
    startedAt,
    seed,
    env,
    hosts: hosts
      .filter((host) => !host.hasNotStarted)
      .map((host) => ({ name: host.name, version: host.version })),
    entities: await inParallel(show.entities, parallelReads, async (entity) => ({
      name: entity.name,
      host: entity.host,
      driver: entity.driver,
      tcp: await readAlgorithm(service, topology.name, entity.name)
    })),
    paths: show.paths ?? [],
    warnings,
    again,
    omitted
  }
}

async function readAlgorithm(service: Service, violin: string, entity: string): Promise<string | null> {
  const argv = ['cat', `${settingsFolder}/${congestionControl}`]
  const signal = AbortSignal.timeout(readTimeoutMs)
  // Jetways, stopped machines and some disk images run no command.
  const output = await readOutput(service, { violin, entity, argv, maxBytes: 64, signal }).catch(() => null)
  return output === null ? null : new TextDecoder().decode(output).trim()
}
