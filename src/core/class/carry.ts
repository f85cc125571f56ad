/** Tells the settings that a student typed from those of the exercise, and carries them through an update. Pure. */
import { frrLinesIn, frrName, type Setting } from './settings.ts'

/** What a machine gets at each start. */
export interface Start {
  /** Of its scripts and services, with commands for what the topology sets. */
  readonly lines: readonly string[]
  readonly frr: string
}

export interface MachineState {
  readonly settings: readonly Setting[]
  readonly start: Start
}

const commandOf: Readonly<Record<Exclude<Setting['kind'], 'frr' | 'firewall'>, RegExp>> = {
  addresses: /\bip( -\d)? a|ifconfig|^address/,
  routes: /\bip( -\d)? r|\broute |^gateway/,
  rules: /\bip( -\d)? ru/,
  forwarding: /forward/,
  iptables: /ip6?tables/
}

/**
 * Returns a function that finds the commands of a start which make a setting. It does not run scripts, so computed values
 * count as typed.
 */
export function sourcesIn(start: Start): (setting: Setting) => string[] {
  const frr = new Set(frrLinesIn(start.frr).map(({ name }) => name))
  const commands = start.lines
    .flatMap((line) => line.replace(/(?:^|\s)#.*|^\s*!.*/, '').split(/;|&&/))
    .map((command) => command.trim())
  const text = compact(commands.join(''))
  const has = (command: string, word: string): boolean =>
    command
      .split(/[\s,'"]+/)
      .some((one) => one === word || word.startsWith(`${one}/`) || one.startsWith(`${word}/`))
  return ({ kind, name, words }) => {
    // A file need not indent its blocks.
    if (kind === 'frr') return frr.has(name) || frr.has(frrName(words)) ? [name] : []
    if (kind === 'firewall') return words.every((rule) => text.includes(compact(rule))) ? [name] : []
    return commands.filter((one) => commandOf[kind].test(one) && words.every((word) => has(one, word)))
  }
}

export interface Carried {
  /** The student's settings, without those that the correction withdraws. */
  readonly kept: readonly Setting[]
  readonly remove: readonly Setting[]
  readonly add: readonly Setting[]
}

/**
 * Returns the changes after an update that give a machine both its former settings and the correction. `keepsFrr`: it has
 * loaded the student's frr.conf instead of the corrected one.
 */
export function carrySettings(before: MachineState, after: MachineState, keepsFrr: boolean): Carried {
  const [former, next] = [sourcesIn(before.start), sourcesIn(after.start)]
  const isStillMade = (one: Setting): boolean => former(one).some((command) => next(one).includes(command))
  const isWithdrawn = (one: Setting): boolean => former(one).length > 0 && !isStillMade(one)
  const added = without(after.settings, before.settings)
  // A table of the exercise to which the correction adds rules.
  const isExtended = (one: Setting): boolean =>
    isStillMade(one) && added.some((table) => table.name === one.name && former(table).length === 0)
  const kept = before.settings.filter((one) => !isWithdrawn(one) && !isExtended(one))
  const deleted = added.filter((one) => one.kind !== 'firewall' && isStillMade(one))
  const outdated = after.settings.filter((one) => keepsFrr && one.kind === 'frr' && isWithdrawn(one))
  const corrected = keepsFrr ? without(frrLinesIn(after.start.frr), frrLinesIn(before.start.frr)) : []
  return {
    kept,
    remove: [...deleted, ...outdated].toReversed(),
    add: without([...kept, ...corrected], after.settings)
  }
}

export function without(settings: readonly Setting[], others: readonly Setting[]): Setting[] {
  const keyOf = ({ name, words }: Setting): string => [name, ...words].join(' ')
  const known = new Set(others.map(keyOf))
  return settings.filter((one) => !known.has(keyOf(one)))
}

function compact(text: string): string {
  return text.replaceAll(/[\s;"{}]/g, '')
}
