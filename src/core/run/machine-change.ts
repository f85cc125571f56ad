/**
 * Decides whether a new desired state of an entity needs no change of its machine, a live change, or a restart. The plan
 * of `apply` and the slice both decide here, so that the plan is what happens.
 */
import type { RouteGraph } from '../layout/shortest-paths.ts'
import { livePaths } from '../routing/config-paths.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { type SpecEntity, type SpecNic, withoutLinkSettings } from '../spec/spec.ts'
import { isImported } from '../spec/stored-files.ts'
import { wordList } from '../spec/word-types.ts'
import { type EntityWords, entityWords } from '../spec/words.ts'

/** An entity with the files and the script that its host generates for its services. */
export interface MachineSpec extends SpecEntity {
  /** Shell script that starts its services, after its network and files are set up; absent: none. */
  readonly start?: string
  /** Paths of the `files` that the daemon generated from the topology; absent: none. */
  readonly generated?: readonly string[]
  /** The services that the topology requests (`Services.services`); absent: none. */
  readonly services?: readonly string[]
  /** With `computesRoutes`: the slice adds the graph, which all its routers share. */
  readonly routeGraph?: RouteGraph | undefined
}

/**
 * Whether a change of a field that is not a word restarts the machine. `files`, `volumes`, `starts` and the live part are compared
 * separately. `start` is generated text, which may differ between releases, so `services` is compared instead. Fields of later releases are
 * unknown here and ignored.
 */
const restarts: Readonly<Record<Exclude<keyof MachineSpec, keyof EntityWords>, boolean>> = {
  name: true,
  kind: true,
  driver: true,
  image: true,
  memoryMiB: true,
  env: true,
  run: true,
  shared: true,
  fileSets: true,
  hasArchives: false,
  container: true,
  stopped: true,
  click: true,
  jetway: true,
  device: false,
  by: true,
  services: true,
  keptSince: true,
  rollback: true,
  keptOn: false,
  keptAs: false,
  keptUntilChange: false,
  volumes: false,
  binds: true,
  exit: false,
  limitsPrograms: false,
  files: false,
  nics: false,
  routes: false,
  computesRoutes: false,
  routeGraph: false,
  hosts: false,
  pinned: false,
  restart: false,
  generation: false,
  starts: false,
  waitsFor: false,
  start: false,
  generated: false,
  unknown: false
}
const restartFields: readonly (keyof MachineSpec)[] = [
  ...(Object.keys(restarts) as (keyof typeof restarts)[]).filter((field) => restarts[field]),
  ...wordList(entityWords).flatMap((word) => (word.restarts ? [word.field] : []))
]

/**
 * Returns the fields whose change restarts the machine; none if it keeps running. `files` stands for the user's files,
 * and `nics` for {@link restartsForNics}.
 */
export function restartCauses(running: MachineSpec, desired: MachineSpec): (keyof MachineSpec)[] {
  const changed = restartFields.filter((field) => !isDeepEqual(running[field], desired[field]))
  if (!isDeepEqual(ownFiles(running), ownFiles(desired))) changed.push('files')
  if (!isDeepEqual(mountedFiles(running), mountedFiles(desired))) changed.push('volumes')
  if (running.starts !== desired.starts) changed.push('starts')
  if (restartsForNics(running.nics, desired)) changed.push('nics')
  return changed
}

export type NicSettings = Pick<SpecNic, 'name' | 'lan' | 'mtu'> & Partial<Pick<SpecNic, 'ips'>>

/** Returns whether a machine with the vNICs `before` must restart to get those of `desired`. */
export function restartsForNics(before: readonly NicSettings[], desired: MachineSpec): boolean {
  return hasNewMtu(before, desired.nics) || needsLabScripts(before, desired)
}

/**
 * Only its scripts configure the vNICs of an imported node. A vNIC loses these settings when it moves to another vLAN, and
 * their routes when it loses an address.
 */
function needsLabScripts(before: readonly NicSettings[], { nics, files, run }: MachineSpec): boolean {
  if (!isImported({ files })) return false
  return nics.some(({ name, lan, ips }) => {
    const former = before.find((nic) => nic.name === name)
    if (former === undefined) return run.split(/[^\w-]+/).includes(name)
    return former.lan !== lan || former.ips?.some((ip) => !ips.includes(ip)) === true
  })
}

/** Returns whether a vNIC that stays gets another MTU. Its device and its port keep the MTU of their creation. */
export function hasNewMtu(before: readonly NicSettings[], after: readonly NicSettings[]): boolean {
  return after.some((nic) => before.some((former) => isSameNic(former, nic) && former.mtu !== nic.mtu))
}

/**
 * Returns the values whose change restarts the machine, apart from {@link restartsForNics}. A word that a later release adds
 * does not change them.
 */
export function restartValues(machine: MachineSpec): object {
  const fields = restartFields.toSorted().map((field) => [field, machine[field]])
  const { services = [] } = machine
  return { ...Object.fromEntries(fields), services, files: ownFiles(machine), volumes: mountedFiles(machine) }
}

/** Returns whether two specs of an entity need the same machine, so that the machine needs no change. */
export function needsSameMachine(one: MachineSpec, other: MachineSpec): boolean {
  return restartCauses(one, other).length === 0 && hasSameLivePart(one, other)
}

/** Returns whether a running machine can be changed without a restart: only the live part of the spec differs. */
export function isLiveChange(running: MachineSpec, desired: MachineSpec): boolean {
  return restartCauses(running, desired).length === 0 && !hasSameLivePart(running, desired)
}

function hasSameLivePart(one: MachineSpec, other: MachineSpec): boolean {
  return isDeepEqual(livePart(one), livePart(other))
}

/** The live part: vNICs, routes, the limit of programs, and the generated files that services read again. */
function livePart({ nics, routes, routeGraph, limitsPrograms, files, generated }: MachineSpec): unknown {
  const live = files.filter(({ path }) => livePaths.includes(path) && generated?.includes(path))
  return [withoutLinkSettings(nics), routes, routeGraph, limitsPrograms, live]
}

function mountedFiles({ volumes }: MachineSpec): unknown {
  return volumes?.map(({ path, name, since }) => ({ path, name, since }))
}

function ownFiles({ files, generated }: MachineSpec): MachineSpec['files'] {
  return files.filter(({ path }) => generated?.includes(path) !== true)
}

/** Returns the vNICs that a change removes and adds. A vNIC that moves to another vLAN is in both lists. */
export function nicChanges(
  before: Pick<SpecEntity, 'nics'>,
  after: Pick<SpecEntity, 'nics'>
): { readonly removed: readonly SpecNic[]; readonly added: readonly SpecNic[] } {
  const isIn = (nics: readonly SpecNic[], nic: SpecNic): boolean =>
    nics.some((other) => isSameNic(other, nic))
  return {
    removed: before.nics.filter((nic) => !isIn(after.nics, nic)),
    added: after.nics.filter((nic) => !isIn(before.nics, nic))
  }
}

function isSameNic(one: NicSettings, other: NicSettings): boolean {
  return one.name === other.name && one.lan === other.lan
}
