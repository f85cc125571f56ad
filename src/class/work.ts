/** Reads the configurations in a student's copy. */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { readTar } from '#archive/tar.ts'
import { ownMachines } from '#client/input/names.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { WorkFile } from '#core/class/results.ts'
import { dnsmasqPath, firewallPath } from '#core/routing/config-paths.ts'
import type { Topology } from '#core/spec/spec.ts'
import { packWork } from './pack-work.ts'
import { maxCollectedFiles, safeSteps } from './unpack-work.ts'

/** The configurations of one hand-in, smallest first. */
const maxHandInBytes: number = 2 ** 20
/** Longest time for which one machine is asked. */
export const machineTimeoutMs = 60_000

export const interfacesPath = '/etc/network/interfaces'
const usualPaths = ['/etc/frr', interfacesPath, firewallPath, dnsmasqPath]

export function configurationPaths({ entities }: Topology, entity: string): string[] {
  const own = findByName(entities, entity)?.files.map(({ path }) => path) ?? []
  return [...usualPaths, ...own.filter((path) => /^\/etc\/(?!violin\/)/.test(path))]
}

/** Returns the state of a machine and the files at `paths`, by their names in a collected folder. Throws Error. */
export async function readMachine(
  service: Service,
  violin: string,
  entity: string,
  paths: readonly string[]
): Promise<Map<string, Buffer>> {
  const archive = await packWork(
    service,
    { violin, entity, paths, timeoutMs: machineTimeoutMs },
    () => undefined
  )
  const files = new Map<string, Buffer>()
  for await (const { kind, name, target, body } of readTar(Readable.from([archive]))) {
    const path = safeSteps(name)?.join('/')
    const linked = kind === 'hard-link' ? files.get(safeSteps(target)?.join('/') ?? '') : undefined
    if (path !== undefined && (kind === 'file' || linked !== undefined))
      files.set(path, linked ?? (await buffer(body)))
    if (files.size > maxCollectedFiles + paths.length)
      throw new Error(`it has more than ${maxCollectedFiles} files`)
  }
  return files
}

/** Returns the configurations for a hand-in. A broken machine must not prevent it, so `notes` names what it lacks. */
export async function readWork(service: Service, copy: Show): Promise<{ work: WorkFile[]; notes: string[] }> {
  const topology = await service.topology({ name: copy.id })
  const all: WorkFile[] = []
  const lacking: string[] = []
  for (const { name } of ownMachines(copy)) {
    const files = await readMachine(service, copy.id, name, configurationPaths(topology, name)).catch(
      () => null
    )
    if (files === null) lacking.push(`the files of ${name}`)
    for (const [path, data] of files ?? []) all.push({ path: `${name}/${path}`, data })
  }
  let room = maxHandInBytes
  const tooLarge = new Set(
    all
      .toSorted((a, b) => a.data.length - b.data.length)
      .filter(({ path, data }) => (room -= path.length + data.length) < 0)
  )
  lacking.push(...Array.from(tooLarge, ({ path }) => `${path} (too large)`))
  return {
    work: all.filter((file) => !tooLarge.has(file)),
    notes: lacking.length === 0 ? [] : [`not stored: ${listFirst(lacking, 3)}`]
  }
}
