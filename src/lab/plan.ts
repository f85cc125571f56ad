/** The names, addresses and folders of a lab: all data that is needed to remove it. */
import { lstatSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { isName } from '#core/base/name.ts'
import { linkParameters, type LinkSettings } from '#core/spec/link.ts'
import type { ProcessScope } from './processes.ts'
import type { ProcessId } from '#process/process-id.ts'
import { labsFolder, labStateName } from '#process/labs-folder.ts'

/** A host and the one-way delay of its link to the underlay. */
export interface HostSite {
  readonly name: string
  readonly delayMs: number
}

export interface HostPlan extends HostSite {
  readonly namespace: string
  /** Address on the underlay. */
  readonly address: string
  /** The host's folder (VIOLIN_DIR). */
  readonly folder: string
}

export interface LabPlan {
  readonly name: string
  readonly folder: string
  readonly hosts: readonly HostPlan[]
}

/** The contents of `lab.json`. */
export interface LabState extends LabPlan {
  /** The process that runs the underlay. */
  readonly keeper: ProcessId
  /** The lab stays until `violin lab down`; otherwise it ends with the process that created it. */
  readonly lingers: boolean
  /** Links of the hosts to the underlay, by name. The keeper reads them again on SIGHUP; those of release 0.1.0 cannot. */
  readonly links?: Readonly<Record<string, LinkSettings>>
}

/** Maximum number of hosts in a lab: the underlay is one /24. */
export const maxHosts = 200

/** The fields read from `lab.json`; folders and namespaces are derived from the names. */
const storedState = z.object({
  hosts: z.array(z.object({ name: z.string().refine(isName), delayMs: z.number() })).max(maxHosts),
  keeper: z.object({ pid: z.int().positive(), startTicks: z.number() }),
  lingers: z.boolean(),
  links: z
    .record(
      z.string(),
      z.partialRecord(z.enum(Object.values(linkParameters).map(({ field }) => field)), z.int().min(0))
    )
    .exactOptional()
})

/**
 * The paper's sites and two more. The round-trip time of two sites is twice the sum of their delays: from Princeton 10
 * ms to Purdue, 7 ms to Washington, 55 ms to Seattle.
 */
export const sites: readonly HostSite[] = [
  { name: 'princeton', delayMs: 2.5 },
  { name: 'purdue', delayMs: 2.5 },
  { name: 'washington', delayMs: 1 },
  { name: 'chicago', delayMs: 1.5 },
  { name: 'seattle', delayMs: 25 }
]

/** Plans a lab. `name` must be unique, and short because it is part of sockets' paths. */
export function planLab(name: string, sites: readonly HostSite[]): LabPlan {
  if (sites.length > maxHosts) throw new RangeError(`at most ${maxHosts} hosts`)
  const folder = join(labsFolder, name)
  const hosts = sites.map((site, index) => ({
    ...site,
    namespace: `vl-${name}-${site.name}`,
    address: `10.77.0.${index + 1}`,
    folder: join(folder, site.name)
  }))
  return { name, folder, hosts }
}

/** Returns the properties by which the processes of a host are found. */
export function processScopeOf(lab: LabPlan, host: HostPlan): ProcessScope {
  return { namespacePath: `/run/netns/${host.namespace}`, mounted: `/${lab.name}/${host.name}/` }
}

/** Writes the state for the keeper and for later commands. */
export function writeState(state: LabState): void {
  const path = join(state.folder, labStateName)
  writeFileSync(`${path}.new`, JSON.stringify(state))
  renameSync(`${path}.new`, path)
}

/** Returns all labs on this machine, also those whose keeper has ended. Throws ViolinError `refused`. */
export function readStates(): LabState[] {
  checkLabsFolder()
  return entries(labsFolder).flatMap((name) => readState(name) ?? [])
}

/** Returns a lab on this machine; null: there is none with this name. */
export function readState(name: string): LabState | null {
  const stored = storedState.safeParse(parsed(read(join(labsFolder, name, labStateName))))
  if (!stored.success || !isName(name)) return null
  const { hosts, ...state } = stored.data
  return { ...planLab(name, hosts), ...state }
}

/**
 * Throws ViolinError `refused` if other users can write to the folder: its files name the processes and folders that
 * root removes.
 */
export function checkLabsFolder(): void {
  const info = lstatSync(labsFolder, { throwIfNoEntry: false })
  if (info === undefined || (info.isDirectory() && info.uid === 0 && (info.mode & 0o022) === 0)) return
  throw new ViolinError(
    'refused',
    `${labsFolder} is not a folder that only root can write`,
    `remove it: sudo rm -r ${labsFolder}`
  )
}

function parsed(text: string | null): unknown {
  try {
    return text === null ? null : JSON.parse(text)
  } catch {
    return null
  }
}

function entries(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch (error: unknown) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

function read(path: string): string | null {
  try {
    return readFileSync(path, 'utf8')
  } catch (error: unknown) {
    // Another process is creating or removing this lab.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  }
}
