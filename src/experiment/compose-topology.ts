/** Reads a Compose file as the topology of a scenario. Its binds are copies, so a run changes no file of the project. */
import { readFileSync, statSync } from 'node:fs'
import type { Host } from '#client/base/host.ts'
import { buildImages, importLocalImages } from '#client/input/compose/build.ts'
import { readTopology } from '#client/input/topology-file.ts'
import type { ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'
import { imageSources } from '#client/lifecycle/source.ts'
import { aliasesOf } from '#core/spec/aliases.ts'
import { isService } from '#core/spec/service-words.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Copies } from '#topology/delays.ts'
import type { ParseOptions } from '#topology/parse.ts'
import type { ReadTopology } from '#topology/scenario/scenario.ts'

export interface ComposeTopology extends ReadTopology {
  /** The files that it has read or copied, by their paths. Those of build contexts are not among them. */
  readonly files: ReadonlyMap<string, Uint8Array>
  readonly contexts: readonly string[]
}

/** Builds and pulls its images. Throws ViolinError. */
export async function readComposeTopology(
  host: Host,
  path: string,
  settings: Pick<ParseOptions, 'variables' | 'driver'>,
  confirmOutside: ConfirmOutside
): Promise<ComposeTopology> {
  const { service } = host
  const contexts: string[] = []
  let used: UsedFiles | undefined
  const { labFolder: _labFolder, ...topology } = await readTopology(path, service, {
    ...imageSources(host, 'missing', false),
    ...settings,
    confirmOutside,
    daemon: () => Promise.resolve(service),
    onUsed: (files) => void (used = files),
    prepareImages: async (builds, others) => {
      contexts.push(...builds.map(({ context }) => context))
      await buildImages(host, builds, false)
      await importLocalImages(host, others)
    }
  })
  const paths = used?.paths.filter((one) => statSync(one).isFile()) ?? []
  return {
    topology,
    copies: replicasOf(topology),
    variables: settings.variables ?? new Map(),
    files: new Map(paths.map((one) => [one, readFileSync(one)])),
    contexts
  }
}

/** The first replica has the name of its service, so `db-1` names it alone. */
function replicasOf({ entities }: Topology): Copies {
  const services = entities.filter(isService)
  const named = services.flatMap((machine) =>
    [machine.name, ...aliasesOf(machine)].map((name) => ({ name, machine }))
  )
  const groups = Array.from(
    Map.groupBy(named, ({ name }) => name),
    ([name, all]) => [name, all.map(({ machine }) => machine.name)] as const
  )
  const firsts = groups.flatMap(([name, machines]) =>
    machines.length > 1 ? [[`${name}-1`, machines.slice(0, 1)] as const] : []
  )
  return new Map([...firsts, ...groups])
}
