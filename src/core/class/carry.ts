/**
 * Carries the settings of a student through an update or a pause. They are the difference between a machine and its *baseline*: the
 * settings that it had when the exercise had started. Pure.
 */
import { isDeepEqual } from '../spec/equality.ts'
import { type RuleOrder, ruleOrder } from './rule-order.ts'
import type { Setting } from './settings.ts'
import { sourcesIn, type Start } from './sources.ts'

export type Baseline = readonly Setting[]

export interface MachineState {
  readonly settings: readonly Setting[]
  readonly start: Start
}

export interface Changes {
  /** `sources`: the commands that may have made it after the baseline, such as those in the background of a script. */
  readonly typed: readonly (Setting & { readonly sources: readonly string[] })[]
  readonly deleted: readonly Setting[]
  /** The deleted settings that the text of the start makes. */
  readonly scripted?: readonly Setting[]
  readonly rules: { readonly former: RuleOrder; readonly own: RuleOrder }
}

/** The work of a machine that an update has yet to return. */
export interface PendingWork extends Changes {
  /** The student had saved the configuration of FRR, which the correction replaces. */
  readonly savesFrr: boolean
  /** The update may have stopped or frozen the machine, and has not applied the version that starts it. */
  readonly isStopped?: boolean
}

export interface MachineRecord {
  /** Absent: none was recorded, as before its first run. */
  readonly baseline?: Baseline | undefined
  readonly pending?: PendingWork
  /** The changes that a pause has stored, and that a resume has yet to return. */
  readonly paused?: Changes
}

/** Without a baseline, the text of the start decides. That text cannot show a deletion, also not of a rule in a table. */
export function changesOf({ settings, start }: MachineState, baseline: Baseline | undefined): Changes {
  const sourcesOf = sourcesIn(start)
  const given = baseline ?? settings.filter((one) => one.kind !== 'firewall' && sourcesOf(one).length > 0)
  const spent = new Set(given.flatMap(sourcesOf))
  const typed = without(settings, given).map((one) => ({
    ...one,
    sources: sourcesOf(one).filter((command) => !spent.has(command))
  }))
  // FRR prints nothing while it is stopped, and the host removes the names that are out of date.
  const hasFrr = settings.some(({ kind }) => kind === 'frr')
  const deleted = without(given, settings).filter((one) =>
    one.kind === 'names' ? sourcesOf(one).length > 0 : hasFrr || one.kind !== 'frr'
  )
  const scripted = deleted.filter((one) => sourcesOf(one).length > 0)
  return { typed, deleted, scripted, rules: { former: ruleOrder(given), own: ruleOrder(settings) } }
}

export function hasChanges({ typed, deleted, rules }: Changes): boolean {
  return typed.length + deleted.length > 0 || !isDeepEqual(rules.former, rules.own)
}

export function namesOf({ typed, deleted }: Pick<Changes, 'typed' | 'deleted'>): string[] {
  return [...typed.map(({ name }) => name), ...deleted.map(({ name }) => `the removal of ${name}`)]
}

/** Names the changes that the next start would not make. */
export function unsavedChanges(state: MachineState, baseline: Baseline | undefined): string[] {
  const { typed, deleted } = changesOf(state, baseline)
  const sourcesOf = sourcesIn(state.start)
  // A saved table is the source of both its versions.
  const added = typed.filter((one) => (one.kind === 'firewall' ? sourcesOf(one) : one.sources).length === 0)
  const removed = deleted.filter((one) => one.kind !== 'firewall' && sourcesOf(one).length > 0)
  return namesOf({ typed: added, deleted: removed })
}

export interface Carried {
  /** The student's settings, without those whose command the correction withdraws. */
  readonly kept: readonly Setting[]
  readonly remove: readonly Setting[]
  /** The settings of the corrected exercise. */
  readonly given: readonly Setting[]
}

/** `after`: the machine with the correction, before it gets the student's settings. */
export function carrySettings({ typed, deleted }: Changes, after: MachineState): Carried {
  const sourcesOf = sourcesIn(after.start)
  const head = [...typed, ...after.settings].flatMap(({ words }) => words).find(isBgpHead)
  const kept = typed
    .filter(
      (one) => one.sources.length === 0 || sourcesOf(one).some((command) => one.sources.includes(command))
    )
    .map((one) => withAsNumber(head, one))
  const remove = common(after.settings, deleted).toReversed()
  return { kept, remove, given: without(after.settings, kept) }
}

/** Returns the deleted settings that the corrected exercise still makes. A machine that kept running cannot show them. */
export function stillDeleted({ deleted, scripted = [] }: Changes, start: Start): Setting[] {
  const sourcesOf = sourcesIn(start)
  return without(
    deleted,
    scripted.filter((one) => sourcesOf(one).length === 0)
  )
}

/** Returns the typed addresses that precede one of the exercise, as after a live change. Linux sends from the first address. */
export function leadingAddresses(settings: readonly Setting[], typed: readonly Setting[]): Setting[] {
  const addresses = settings.filter(({ kind, words }) => kind === 'addresses' && !words[0]?.includes(':'))
  return [...Map.groupBy(addresses, ({ add }) => add.at(-1)).values()].flatMap((ofDevice) => {
    const last = without(ofDevice, typed).at(-1)
    return last === undefined ? [] : common(ofDevice.slice(0, ofDevice.indexOf(last)), typed)
  })
}

/** A router has one AS number, so the student's lines follow a corrected one. */
function withAsNumber(next: string | undefined, setting: Setting): Setting {
  const former = setting.add.find(isBgpHead)
  if (former === undefined || next === undefined) return setting
  const add = setting.add.map((line) => (line === former ? next : line))
  return { ...setting, name: setting.name.replace(former, next), add }
}

function isBgpHead(line: string): boolean {
  return /^router bgp \d+$/.test(line)
}

export function common(settings: readonly Setting[], others: readonly Setting[]): Setting[] {
  return without(settings, without(settings, others))
}

function keyOf({ kind, name, words }: Setting): string {
  return [kind, name, ...(kind === 'firewall' ? words : [])].join(' ').trim()
}

export function without(settings: readonly Setting[], others: readonly Setting[]): Setting[] {
  const known = new Set(others.map(keyOf))
  return settings.filter((one) => !known.has(keyOf(one)))
}
