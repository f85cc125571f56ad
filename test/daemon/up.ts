/** Runs `up` for files in a folder, on a host without machines. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Service } from '#api/contract.ts'
import { uploadFiles } from '#api/file-upload.ts'
import type { Plan } from '#api/results.ts'
import type { PlanRequest } from '#client/lifecycle/source.ts'
import { topologyOfSpec } from '#core/layout/editable-topology.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import { collect, type TestHost } from './hosts.ts'

export type Files = Readonly<Record<string, string>>

export function writeFiles(folder: string, files: Files): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  return folder
}

/** Returns the specification of a VIOLIN with its files. */
export function loadedSpec(host: TestHost, name: string): Spec {
  return host.images.topologyFiles.specOf(host.violins.find(name)) as Spec
}

/** Returns the methods that `readRequest` calls. `images`: the names of the host's images. */
export function serviceOf(host: TestHost, images: readonly string[] = []): Service {
  return {
    images: () => Promise.resolve([{ names: images }]),
    list: () => Promise.resolve([...host.records.view.violins.values()]),
    hosts: () => Promise.resolve([]),
    checkpoints: () => Promise.resolve([]),
    show: ({ name }: Topology) => host.violins.show(name),
    topology: async ({ name }: Topology) => {
      const topology = topologyOfSpec(loadedSpec(host, name))
      return {
        ...topology,
        ...host.topologies.labs.fieldsOf(host.violins.find(name).id, topology, true)
      }
    },
    plan: async ({ topology, update }: PlanRequest) =>
      host.topologies.plan(await upload(host, topology), update)
  } as unknown as Service
}

/** Applies a request, and returns its plan. */
export async function applyRequest(host: TestHost, { topology, update }: PlanRequest): Promise<Plan> {
  const rows = await collect(
    host.topologies.apply(await upload(host, topology), false, 20_000, { update: update === true })
  )
  return rows.flatMap((row) => (row.kind === 'plan' ? row.plan : []))[0] as Plan
}

export function restartsOf({ steps }: Plan): string[] {
  return steps.flatMap(({ kind, name }) => (kind === 'restart' ? name : [])).toSorted()
}

function upload({ images: { topologyFiles } }: TestHost, whole: Topology): Promise<Topology> {
  return uploadFiles(
    {
      missingFiles: ({ hashes }) => topologyFiles.missing(hashes),
      putFiles: ({ parts }) => topologyFiles.put(parts).then(() => ({}))
    },
    whole
  )
}
