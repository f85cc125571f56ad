/** The names, addresses and folders of a lab: all data that is needed to remove it. */
import { existsSync, lstatSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { isName } from '#core/base/name.ts'
import { linkParameters, type LinkSettings } from '#core/spec/link.ts'
import { entries, readJson } from './files.ts'
import { type ProcessScope, storedProcess } from './processes.ts'
import type { ProcessId } from '#process/process-id.ts'
import { labsFolderOf, labStateName } from '#process/labs-folder.ts'

/** A host and the one-way delay of its link to the underlay. */
export interface HostSite {
  readonly name: string
  readonly delayMs: number
  /** TCP port on the loopback interface, which the host then uses instead of a network namespace and a link. */
  readonly port?: number
}

export interface HostPlan extends HostSite {
  /** Null: the host uses a loopback port. */
  readonly namespace: string | null
  /** Address on the underlay. */
  readonly address: string
  /** The host's folder (VIOLIN_DIR). */
  readonly folder: string
}

export type HostInNamespace = HostPlan & { readonly namespace: string }

export interface LabPlan {
  readonly name: string
  /** Id of the user who created it. */
  readonly user: number
  readonly folder: string
  readonly hosts: readonly HostPlan[]
  /** Its only host is a temporary host of the library. */
  readonly isTemporary?: true
}

/** The contents of `lab.json`. */
export interface LabState extends LabPlan {
  /** The process that runs the underlay, and removes the lab. */
  readonly keeper: ProcessId
  /** The lab stays until `violin lab down`; otherwise it ends with the process that created it. */
  readonly lingers: boolean
  /** Links of the hosts to the underlay, by name. The keeper reads them again on SIGHUP. */
  readonly links?: Readonly<Record<string, LinkSettings>>
}

/** Maximum number of hosts in a lab: the underlay is one /24. */
export const maxHosts = 200
export const loopbackIp = '127.0.0.1'
export const ownUser: number = process.getuid?.() ?? 0

/** The fields read from `lab.json`; folders and namespaces are derived from the names. */
const storedState = z.object({
  hosts: z
    .array(z.object({ name: z.string().refine(isName), delayMs: z.number(), port: z.int().exactOptional() }))
    .max(maxHosts),
  keeper: storedProcess,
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
export function planLab(name: string, sites: readonly HostSite[], user: number = ownUser): LabPlan {
  if (sites.length > maxHosts) throw new RangeError(`at most ${maxHosts} hosts`)
  const folder = join(labsFolderOf(user), name)
  const hosts = sites.map((site, index) => ({
    ...site,
    ...(site.port === undefined
      ? { namespace: `vl-${name}-${site.name}`, address: `10.77.0.${index + 1}` }
      : { namespace: null, address: loopbackIp }),
    folder: join(folder, site.name)
  }))
  return { name, user, folder, hosts }
}

/** Returns whether the hosts of a lab use loopback ports, and so have no underlay. */
export function isOnLoopback({ hosts }: LabPlan): boolean {
  return hosts.some(({ namespace }) => namespace === null)
}

/** Returns the host that a user has named. Throws ViolinError `usage`. */
export function hostNamed(lab: LabPlan, name: string): HostPlan {
  const found = lab.hosts.find((host) => host.name === name)
  if (found !== undefined) return found
  const names = nearestNames(name, lab.hosts)
  throw new ViolinError('usage', `the test mesh ${lab.name} has no host ${name}`, `choose one of ${names}`)
}

/** Returns whether the network namespace of a host exists. */
export function hasNamespace(host: HostPlan): host is HostInNamespace {
  return host.namespace !== null && existsSync(`/run/netns/${host.namespace}`)
}

/** Returns the properties by which the processes of a host are found. */
export function processScopeOf(lab: LabPlan, host: HostPlan): ProcessScope {
  if (host.namespace === null)
    return { kind: 'folder', folder: host.folder, hasHelpers: lab.isTemporary === true }
  return {
    kind: 'namespace',
    namespacePath: `/run/netns/${host.namespace}`,
    mounted: `/${lab.name}/${host.name}/`
  }
}

/** Writes the state for the keeper and for later commands. */
export function writeState(state: LabState): void {
  const path = join(state.folder, labStateName)
  writeFileSync(`${path}.new`, JSON.stringify(state))
  renameSync(`${path}.new`, path)
}

/** Returns all labs of a user, also those whose keeper has ended. Throws ViolinError `refused`. */
export function readStates(user: number = ownUser): LabState[] {
  checkLabsFolder(user)
  return entries(labsFolderOf(user)).flatMap((name) => readState(name, user) ?? [])
}

/** Returns a lab of a user; null: there is none with this name. */
export function readState(name: string, user: number = ownUser): LabState | null {
  const stored = storedState.safeParse(readJson(join(labsFolderOf(user), name, labStateName)))
  if (!stored.success || !isName(name)) return null
  const { hosts, ...state } = stored.data
  return { ...planLab(name, hosts, user), ...state }
}

/**
 * Throws ViolinError `refused` if others can write to the folder of a user's labs: its files name the processes and
 * folders that this user removes.
 */
export function checkLabsFolder(user: number): void {
  const folder = labsFolderOf(user)
  const info = lstatSync(folder, { throwIfNoEntry: false })
  if (info === undefined || (info.isDirectory() && info.uid === user && (info.mode & 0o022) === 0)) return
  throw new ViolinError(
    'refused',
    `${folder} is not a folder that only ${user === 0 ? 'root' : 'you'} can write`,
    user === 0 ? `remove it: sudo rm -r ${folder}` : 'remove it, or set TMPDIR to another folder'
  )
}
