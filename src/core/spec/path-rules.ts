/** Rules for the paths between two groups of machines: the `delays:` of a topology, and the faults of `violin fault`. */
import { isName } from '../base/name.ts'
import { specLimits } from './limits.ts'
import { linkParameterHint, linkParameters, parseLinkParameter } from './link/parameters.ts'
import type { Words } from './word-types.ts'
import { recordFormats } from './record-formats.ts'

/** Maximum number of partitions and delays that are active at once, and of entries in `delays:`. */
export const maxPathRules = 256

export const pathConditions = ['delay', 'jitter', 'loss', 'rate'] as const

/** Without any condition, the rule is a partition. */
export interface PathRule {
  /** Machines, and vLANs for their vHosts. */
  readonly from: readonly string[]
  readonly to: readonly string[]
  readonly oneWay?: true
  /** With their units, as in a link. */
  readonly delay?: string
  readonly jitter?: string
  readonly loss?: string
  readonly rate?: string
  readonly seed?: number
  /** It applies only to TCP, UDP and SCTP from or to this port. */
  readonly port?: number
  /** Milliseconds since 1970; absent: it lasts until it is healed. */
  readonly endsAt?: number
  /** All hosts can tell the port that sent a frame, so that a partition also holds for the MACs that machines add. */
  readonly anyMac?: true
}

const group = {
  type: { kind: 'list', of: { kind: 'text', isValid: isName }, max: specLimits.entities },
  isRequired: true,
  format: 1
} as const

function condition(word: (typeof pathConditions)[number]): Words<PathRule>['delay'] {
  const isValid = (text: string): boolean => parseLinkParameter(word, text) !== null
  const hint = `is not a valid ${word}: ${linkParameterHint(word)}`
  return { type: { kind: 'text', isValid, hint }, brief: linkParameters[word].brief, format: 1 }
}

export const faultWords: Words<PathRule> = {
  from: { ...group, brief: 'Machines, or a vLAN for its vHosts' },
  to: { ...group, brief: 'The other group' },
  oneWay: {
    key: 'one-way',
    type: { kind: 'flag' },
    brief: 'Only packets from the first group to the second are affected',
    format: 1
  },
  delay: condition('delay'),
  jitter: condition('jitter'),
  loss: condition('loss'),
  rate: { ...condition('rate'), format: recordFormats.services },
  seed: {
    type: { kind: 'integer', min: 1, max: 2 ** 32 - 1 },
    brief: linkParameters.seed.brief,
    format: recordFormats.services
  },
  port: {
    type: { kind: 'integer', min: 1, max: 65_535 },
    brief: 'Only TCP, UDP and SCTP from or to this port are affected',
    format: recordFormats.services
  },
  endsAt: {
    type: { kind: 'integer', min: 0, max: Number.MAX_SAFE_INTEGER },
    isDerived: true,
    format: recordFormats.services
  },
  anyMac: { type: { kind: 'flag' }, isDerived: true, format: recordFormats.services }
}

/** A file has no partitions. */
export const delayWords: Words<PathRule> = { ...faultWords, delay: { ...faultWords.delay, isRequired: true } }

export function isPartition(rule: PathRule): boolean {
  return pathConditions.every((word) => rule[word] === undefined)
}

/** Completes "release 0.6.0, which"; null: that release can enforce the rules. */
export function lackOfRules(rules: readonly PathRule[]): string | null {
  const isNew = ({ port, rate, seed, endsAt }: PathRule): boolean =>
    (port ?? rate ?? seed ?? endsAt) !== undefined
  return rules.some(isNew) ? 'has no partitions and delays with a port, a rate, a seed or an end' : null
}

/** Returns the faults that have not ended by themselves. */
export function activeRules(faults: readonly PathRule[], nowMs: number): PathRule[] {
  return faults.filter(({ endsAt = Infinity }) => endsAt > nowMs)
}

/** Returns when the first of these faults ends by itself; Infinity: none does. */
export function firstEnd(faults: readonly PathRule[]): number {
  return Math.min(...faults.map(({ endsAt = Infinity }) => endsAt))
}

/** Describes a rule in the words of `violin fault`, such as `partition between a,b and c`. */
export function describePathRule(rule: PathRule): string {
  const conditions = pathConditions.flatMap((word) =>
    rule[word] === undefined ? [] : `${word} ${rule[word]}`
  )
  const from = rule.from.join(',')
  const to = rule.to.join(',')
  const groups = rule.oneWay ? `from ${from} to ${to}` : `between ${from} and ${to}`
  const port = rule.port === undefined ? '' : ` on port ${rule.port}`
  return `${conditions.join(', ') || 'partition'} ${groups}${port}`
}

/** Describes the rules that only one of two lists has. */
export function changedRules(
  before: readonly PathRule[] = [],
  after: readonly PathRule[] = []
): { readonly ended: readonly string[]; readonly begun: readonly string[] } {
  const former = before.map(describePathRule)
  const current = after.map(describePathRule)
  return {
    ended: former.filter((text) => !current.includes(text)),
    begun: current.filter((text) => !former.includes(text))
  }
}
