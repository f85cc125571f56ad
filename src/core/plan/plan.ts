/** Describes what an `apply` would change, by comparing two specs. */
import { findByName } from '../base/find-by-name.ts'
import type { HostId, Mac } from '../base/ids.ts'
import { listFirst } from '../base/list-first.ts'
import { baseOf, copyKeyOf } from '../files/copies.ts'
import type { Placement } from '../layout/resolve.ts'
import { isMachine } from '../spec/drivers.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { inherits, type Spec, type SpecEntity, type SpecLan, withoutLinkSettings } from '../spec/spec.ts'
import type { WordTable } from '../spec/word-types.ts'
import { containerWords, entityWords, lanWords, violinWords } from '../spec/words.ts'
import { hasNewMtu, isLiveChange, type MachineSpec, restartCauses } from '../run/machine-change.ts'
import { machineSpecOf } from '../run/reconcile.ts'
import { leavesHost } from '../run/claims.ts'
import { lostSharedPaths } from '../run/shared-folders.ts'
import { formatMs, roundTripOf } from '../wires/delays.ts'
import { endsOf } from '../wires/wired-lans.ts'
import { entityValueChanges, lanValueChanges, type ValueChange, violinValueChanges } from './value-changes.ts'

export interface Change {
  readonly kind: 'add' | 'change' | 'restart' | 'remove' | 'keep'
  readonly what: 'violin' | 'lan' | 'entity'
  /** The entity is a door; absent: it is a machine. */
  readonly isDoor?: true
  readonly name: string
  readonly hosts: readonly HostId[]
  readonly why: string
  /** Old and new values, for vLANs and entities that exist before and after the change. */
  readonly values?: readonly ValueChange[]
  /**
   * What a restart or removal does to the files of an entity that has had `keep:`. `kept` also if a copy keeps them.
   * `renewed`: it gets a fresh root because of `keep: until-change`.
   */
  readonly keptFiles?: 'kept' | 'renewed' | 'deleted'
}

/** `gone`: it is no longer a member. */
export type Keeper = 'member' | 'gone'

/** Part of the reason of a change whose host has no trash. */
export const deletionNotice = 'its kept files are deleted'
const lossNotice = 'loses its files'
const trashNotice = 'its kept files go to the trash'

/** Paths that a change names. */
const maxNamed = 3

/**
 * Returns the changes from `before` (null: nothing yet) to `after`, in the file's order, removals last. `runnerOf`
 * returns the host that runs an entity now, which is not the first of its list after a failover or a drain.
 * `keeperOf` describes the host with its kept files. `isCarried` returns whether a new `on:` or `keep:` takes its files along.
 */
export function planChanges(
  before: Spec | null,
  after: Spec,
  placement: Placement,
  runnerOf: (entity: SpecEntity) => HostId | null = ({ hosts }) => hosts[0] ?? null,
  keeperOf: (entity: SpecEntity) => Keeper = () => 'member',
  isCarried: (before: SpecEntity, after: SpecEntity) => boolean = () => false
): Change[] {
  const changes = violinChanges(before, after)
  for (const lan of after.lans)
    changes.push(
      withRoundTrip(lanChange(findByName(before?.lans ?? [], lan.name), lan, placement), after, lan)
    )
  const formerEntities = new Map(before?.entities.map((entity) => [entity.name, entity]))
  for (const entity of after.entities) {
    const former = formerEntities.get(entity.name)
    const base = subjectOf(entity)
    const placed = placement.entities.get(entity.name) ?? { why: '', away: false, isUnfit: false }
    if (before === null || former === undefined) changes.push({ ...base, kind: 'add', why: placed.why })
    else {
      const machines = [machineSpecOf(before, former, noMac), machineSpecOf(after, entity, noMac)] as const
      const values = isDeepEqual(former, entity) ? {} : { values: entityValueChanges(former, entity) }
      const runner = runnerOf(former)
      const change = { ...base, ...entityChange([former, entity], machines, placed, runner), ...values }
      const withFiles = isCarried(former, entity)
        ? withCopiedFiles(change, former, entity)
        : former.keptSince === undefined
          ? withChangedFiles(change, former, entity, {
              isDropped: runner !== null && !entity.hosts.includes(runner),
              isUnfit: placed.isUnfit === true
            })
          : withKeptFiles(change, former, entity, keeperOf)
      const step = withSharedLosses(withFiles, former, entity, runner)
      changes.push(withFiles.keptFiles === 'kept' ? withReplacedEdits(step, former, entity) : step)
    }
  }
  for (const lan of before?.lans ?? [])
    if (findByName(after.lans, lan.name) === undefined)
      changes.push({
        kind: 'remove',
        what: 'lan',
        name: lan.name,
        hosts: lan.hosts,
        why: 'no longer in the file'
      })
  const renamed = after.entities.filter(({ keptAs }) => keptAs !== undefined)
  for (const entity of before?.entities ?? []) {
    const { name, keptSince } = entity
    if (findByName(after.entities, name) !== undefined) continue
    const removal = { ...subjectOf(entity), kind: 'remove', why: 'no longer in the file' } as const
    const heir = renamed.find((one) => inherits(one, name, keptSince))
    changes.push(
      heir
        ? { ...removal, why: `renamed to ${heir.name}` }
        : withKeptFiles(removal, entity, undefined, keeperOf)
    )
  }
  return changes
}

/** Corrects the changes of the machines whose kept files the trash cannot keep, or whose hosts have not answered. */
export function withoutTrash(
  changes: readonly Change[],
  deleted: readonly string[],
  uncertain: readonly string[]
): Change[] {
  return changes.map((change) => {
    const withFate = (fate: string): Change => ({ ...change, why: change.why.replace(trashNotice, fate) })
    if (deleted.includes(change.name)) return withFate(deletionNotice)
    return uncertain.includes(change.name) ? withFate(`${trashNotice} if that has room`) : change
  })
}

/** Corrects the changes of the machines without `keep:` whose hosts save their changed files. */
export function withFormerRoots(changes: readonly Change[], isSaved: (machine: string) => boolean): Change[] {
  const fate = 'its changed files go to the trash if that has room'
  return changes.map((change) =>
    change.why.includes(lossNotice) && isSaved(change.name)
      ? { ...change, why: change.why.replace(lossNotice, fate) }
      : change
  )
}

/** Adds what a restart does to the files of a machine without `keep:`. `host` describes the host that runs it. */
function withChangedFiles(
  change: Change,
  before: SpecEntity,
  after: SpecEntity,
  host: { readonly isDropped: boolean; readonly isUnfit: boolean }
): Change {
  if (change.kind !== 'restart' || !isMachine(before) || before.stopped === true) return change
  const adding = (text: string): Change => ({ ...change, why: `${change.why}; ${text}` })
  const usesCopy = after.snapshotSeconds !== undefined && after.keptSince === undefined
  if (!usesCopy || copyKeyOf(before) !== copyKeyOf(after)) return adding(lossNotice)
  const loss = lossAtRefusal(before)
  // A host ends a machine at once if it is no longer listed, or refuses the machine.
  if (host.isDropped) return adding(loss)
  if (host.isUnfit) return adding(`${loss} if its host has no room for it`)
  return withCopiedFiles(change, before, after)
}

/** Adds what a machine keeps if it restarts from a fresh copy. */
function withCopiedFiles(change: Change, before: SpecEntity, after: SpecEntity): Change {
  if (change.kind !== 'restart') return change
  const why = `${change.why}; keeps its files`
  if (baseOf(before) === baseOf(after)) return { ...change, why, keptFiles: 'kept' }
  return { ...change, why: `${why}, except deletions, links and empty files that hide files of the image` }
}

/** Returns what a running entity loses if its host ends it at once; empty: nothing. */
export function lossAtRefusal(entity: SpecEntity): string {
  if (!isMachine(entity) || entity.keptSince !== undefined) return ''
  return entity.snapshotSeconds === undefined ? lossNotice : 'loses the changes since its last copy'
}

/** Adds what a change does to kept files. */
function withKeptFiles(
  change: Change,
  before: SpecEntity,
  after: SpecEntity | undefined,
  keeperOf: (entity: SpecEntity) => Keeper
): Change {
  if (before.keptSince === undefined || (change.kind !== 'restart' && change.kind !== 'remove')) return change
  const fate = keeperOf(before) === 'member' ? trashNotice : deletionNotice
  const ended = (before.volumes ?? []).filter(
    ({ name, scope }) => scope === 'machine' && after?.volumes?.some((one) => one.name === name) !== true
  )
  if (after !== undefined && ended.length > 0) {
    const paths = listFirst(
      ended.map(({ path }) => path),
      maxNamed
    )
    return { ...change, why: `${change.why}; its volume at ${paths} goes to the trash`, keptFiles: 'deleted' }
  }
  if (after?.keptUntilChange && after.keptSince !== before.keptSince) {
    const volumes = after.volumes === undefined ? '' : ', and keeps its volumes'
    return { ...change, why: `${change.why}; gets a fresh root${volumes}`, keptFiles: 'renewed' }
  }
  if (after?.keptSince !== before.keptSince)
    return { ...change, why: `${change.why}; ${fate}`, keptFiles: 'deleted' }
  if (keeperOf(before) === 'gone')
    return { ...change, why: `${change.why}; its kept files are lost with their host` }
  return { ...change, why: `${change.why}; keeps its files`, keptFiles: 'kept' }
}

/** Adds the files of the topology that replace or remove those of a machine that keeps its files. */
function withReplacedEdits(change: Change, before: SpecEntity, after: SpecEntity): Change {
  const [former, next] = [before, after].map(({ files }) => new Map(files.map((file) => [file.path, file])))
  const paths = [...new Set([...before.files, ...after.files].map(({ path }) => path))].filter(
    (path) => !isDeepEqual(former?.get(path), next?.get(path))
  )
  if (paths.length === 0) return change
  if (before.keptSince === undefined)
    return { ...change, why: `${change.why}; loses its edits of ${listFirst(paths, maxNamed)}` }
  return { ...change, why: `${change.why}; edits of ${listFirst(paths, maxNamed)} go to the trash` }
}

/** Adds the shared folders whose files a machine loses. */
function withSharedLosses(
  change: Change,
  before: SpecEntity,
  after: SpecEntity,
  runner: HostId | null
): Change {
  if (change.kind !== 'restart') return change
  const host = runner ?? before.keptOn ?? (before.hosts[0] as HostId)
  const paths = lostSharedPaths(before, after, leavesHost(before, after, host)).join(', ')
  if (paths === '') return change
  const { keptFiles, ...rest } = change
  return keptFiles === 'kept'
    ? { ...rest, why: `${change.why}, except those in ${paths}` }
    : {
        ...(keptFiles === 'renewed' ? rest : change),
        why: `${change.why}; loses the files written to ${paths}`
      }
}

/** Returns a warning for each machine that an edit without a plan restarts, such as `violin nic add`. */
export function restartWarnings(before: Spec, after: Spec): string[] {
  const placement = { entities: new Map(), lans: new Map() }
  return planChanges(before, after, placement).flatMap(({ kind, name, why }) => {
    const entity = kind === 'restart' ? findByName(after.entities, name) : undefined
    if (entity === undefined || !isMachine(entity) || entity.stopped === true) return []
    const loss = why.includes(lossNotice) ? ` and ${lossNotice}` : ''
    return [`${name} restarts${loss}: ${why.replace(`; ${lossNotice}`, '')}`]
  })
}

/** Returns the entities that get a new machine. */
export function startedBy(changes: readonly Pick<Change, 'kind' | 'what' | 'name'>[]): ReadonlySet<string> {
  return new Set(
    changes.flatMap(({ kind, what, name }) =>
      what === 'entity' && (kind === 'add' || kind === 'restart') ? [name] : []
    )
  )
}

/**
 * Returns whether the changes leave none of a VIOLIN's entities. Those in `mayRestart` count as left if they only
 * restart.
 */
export function replacesAll(changes: readonly Change[], mayRestart: ReadonlySet<string>): boolean {
  const existing = changes.filter(({ what, kind }) => what === 'entity' && kind !== 'add')
  return (
    existing.length > 0 &&
    existing.every(({ kind, name }) => kind === 'remove' || (kind === 'restart' && !mayRestart.has(name)))
  )
}

function violinChanges(before: Spec | null, after: Spec): Change[] {
  const base = { what: 'violin' as const, name: after.name, hosts: [] }
  if (before === null) return [{ ...base, kind: 'add', why: 'new' }]
  // A new `count:` shows in the steps of the entities.
  const words = changedFields(before, after).filter(
    (field) => !['lans', 'entities', 'counts'].includes(field)
  )
  if (words.length === 0) return []
  return [
    {
      ...base,
      kind: 'change',
      why: `changed: ${words.map((field) => keyOf(violinWords, field)).join(', ')}`,
      values: violinValueChanges(before, after)
    }
  ]
}

/** Returns no MAC: MACs follow from names, which are compared anyway. */
function noMac(): Mac {
  return '' as Mac
}

function lanChange(before: SpecLan | undefined, after: SpecLan, placement: Placement): Change {
  const why = placement.lans.get(after.name)?.why ?? ''
  const base = { what: 'lan' as const, name: after.name, hosts: after.hosts }
  if (before === undefined) return { ...base, kind: 'add', why }
  if (isDeepEqual(before, after)) return { ...base, kind: 'keep', why: 'unchanged' }
  const fields = changedFields(before, after)
  const settings = fields.filter((field) => field !== 'hosts' && field !== 'hasWrittenOrder')
  const reasons: string[] = []
  if (fields.includes('subnet') || fields.includes('ipv6')) reasons.push('its subnet changed')
  else if (settings.length > 0)
    reasons.push(`changed: ${settings.map((field) => keyOf(lanWords, field)).join(', ')}`)
  if (fields.includes('hosts') || fields.includes('hasWrittenOrder'))
    reasons.push(after.cable === true ? 'its hosts changed' : `candidates of its vSwitch: ${why}`)
  return { ...base, kind: 'change', values: lanValueChanges(before, after), why: reasons.join('; ') }
}

/** Describes a cable by its round trip, which is four times a `delay` that both directions of both ends have. */
function withRoundTrip(change: Change, spec: Spec, lan: SpecLan): Change {
  if (lan.cable !== true) return change
  const ms = roundTripOf(endsOf(spec, lan))
  const cable = ms === 0 ? 'a cable without a delay' : `a cable with a round trip of ${formatMs(ms)}`
  if (change.kind === 'add') return { ...change, why: cable }
  return ms === 0 ? change : { ...change, why: `${change.why}; ${cable}` }
}

function entityChange(
  [before, after]: readonly [SpecEntity, SpecEntity],
  [running, desired]: readonly [MachineSpec, MachineSpec],
  { why, away = false }: { readonly why: string; readonly away?: boolean },
  runner: HostId | null
): Pick<Change, 'kind' | 'why'> {
  const leavesHost = runner !== null && !after.hosts.includes(runner)
  if (leavesHost) {
    const wasTakenOver = before.hosts[0] === after.hosts[0] && !after.pinned
    const reason = wasTakenOver ? 'the host that took it over is not available' : why
    return { kind: 'restart', why: `moves: ${reason}` }
  }
  if (before.generation !== after.generation) return { kind: 'restart', why: `moves: ${why}` }
  if (before.stopped === true && after.stopped !== true) return { kind: 'restart', why: 'it was stopped' }
  const causes = restartCauses(running, desired)
  const words = changedWords(before, after)
  const changed = words.length === 0 ? 'recreated' : `changed: ${words.join(', ')}`
  if (causes.some((cause) => cause !== 'services' && cause !== 'nics'))
    return { kind: 'restart', why: changed }
  if (hasNewMtu(running.nics, desired.nics)) return { kind: 'restart', why: 'the MTU of a vNIC changed' }
  if (causes.includes('nics')) return { kind: 'restart', why: 'its scripts must configure a changed vNIC' }
  if (causes.length > 0) return { kind: 'restart', why: 'its services changed' }
  if (!isDeepEqual(before, after)) return { kind: 'change', why: changed }
  if (isLiveChange(running, desired))
    return { kind: 'change', why: 'configuration of its running services changed' }
  return { kind: 'keep', why: away ? `unchanged, ${why}` : 'unchanged' }
}

/** Returns what changed in an entity, with the words of the topology file. */
function changedWords(before: SpecEntity, after: SpecEntity): string[] {
  const words = changedFields(before, after).flatMap((field): string | string[] => {
    if (field === 'computesRoutes') return []
    if (field === 'memoryMiB') return 'memory'
    if (field === 'limitsPrograms') return 'memory limit'
    if (field === 'keptSince') return after.keptUntilChange && before.keptSince !== undefined ? [] : 'keep'
    if (field === 'keptUntilChange') return 'keep'
    if (field === 'binds') return 'volumes'
    if (field === 'aliases') return 'alias'
    if (field === 'keptOn' || field === 'keptAs' || field === 'rollback' || field === 'hasArchives') return []
    if (field === 'fileSets') return 'files that this host cannot compare'
    if (field === 'container') {
      const words = changedFields(before.container ?? {}, after.container ?? {})
      return words.map((word) => (word === 'plainImage' ? 'command' : keyOf(containerWords, word)))
    }
    const isRelinked =
      field === 'nics' && isDeepEqual(withoutLinkSettings(before.nics), withoutLinkSettings(after.nics))
    return isRelinked ? 'links' : keyOf(entityWords, field)
  })
  return [...new Set(words)]
}

function keyOf(words: WordTable, field: string): string {
  return words[field]?.key ?? field
}

/** Returns the fields that differ, also those that only one side has. */
function changedFields<T extends object>(before: T, after: T): (keyof T & string)[] {
  const fields = new Set([...Object.keys(after), ...Object.keys(before)] as (keyof T & string)[])
  return [...fields].filter((field) => !isDeepEqual(before[field], after[field]))
}

function subjectOf(entity: SpecEntity): Pick<Change, 'what' | 'isDoor' | 'name' | 'hosts'> {
  return {
    what: 'entity',
    ...(!isMachine(entity) && { isDoor: true }),
    name: entity.name,
    hosts: entity.hosts
  }
}
