/** Reads a Compose file as the topology of a scenario. Its binds are copies, so a run changes no file of the project. */
import { readFileSync, statSync } from 'node:fs'
import type { Host } from '#client/base/host.ts'
import { buildImages, importLocalImages } from '#client/input/compose/build.ts'
import { readTopology } from '#client/input/topology-file.ts'
import type { ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'
import { imageSources } from '#client/lifecycle/source.ts'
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
    variables: settings.variables ?? new Map(),
    files: new Map(paths.map((one) => [one, readFileSync(one)])),
    contexts
  }
}
