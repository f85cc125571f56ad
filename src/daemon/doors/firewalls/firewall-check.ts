/**
 * Checks whether other firewalls of this host drop the passages of its doors. It probes when a command asks, and when
 * the passages or the rules have changed. It changes no table of another program.
 */
import { type Diagnosis, sentenceOf } from '#core/base/diagnosis.ts'
import { type Problem, problemOf } from '#core/status/problems/problem.ts'
import { errorData } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { Passage } from '#core/doors/firewalls/passages.ts'
import { foreignTables } from '#core/doors/firewalls/probes.ts'
import { leftoverWarnings } from '#core/doors/firewalls/remedies.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { programPath } from '#process/programs.ts'
import { rulesetGeneration } from '#syscalls/jails/ruleset.ts'
import { interfaceIndex } from '#syscalls/sockets/interfaces.ts'
import { ReconcileLoop } from '../../local/reconcile-loop.ts'
import { runIn } from '../tools.ts'
import { probePassages } from './probing.ts'

/** Interval at which it looks for changes. That starts no process. */
const lookEveryMs = 5_000
/** Intervals of probes without a visible change. Sets and routes also decide, and iptables-legacy reports no change. */
const probeAgainMs = { passing: 600_000, uncertain: 30_000 } as const

/** A passage. Commands warn about those that name their VIOLIN; a jetway fails instead. */
export type DoorPassage = Passage & { readonly violin?: ViolinId }

interface Declaration {
  readonly passages: () => readonly DoorPassage[]
  readonly onResult?: (problem: string) => void
}

export class FirewallCheck {
  readonly #declarations = new Set<Declaration>()
  readonly #report: (problem: string) => void
  readonly #loop: ReconcileLoop<'probes'> = new ReconcileLoop(
    () => this.#check().catch((error: unknown) => this.#setFailure(describeFailure(error))),
    (failure) => this.#report(failure)
  )
  #ruleset = { generation: -1, foreign: '' }
  /** The passages and rules of the last probes. */
  #probed = ''
  #probeAt = 0
  /** Counts the requests for probes, so that a check that has already begun answers none. */
  #requests = 0
  #problems: readonly { readonly violin: ViolinId; readonly what: string; readonly drop: Diagnosis }[] = []
  /** Why the last probes could not be sent. */
  #failure: Diagnosis | null = null

  /** Calls `report` once for each new warning. */
  constructor(report: (problem: string) => void) {
    this.#report = report
    this.#loop.repeat(lookEveryMs)
  }

  /** Adds a function that returns the current passages of some doors. It must be cheap. */
  declare(passages: Declaration['passages']): void {
    this.#declarations.add({ passages })
  }

  /** Probes a passage now, and until the result is called. `onResult` gets why it is dropped; empty: it passes. */
  async watch(passage: Passage, onResult: (problem: string) => void): Promise<() => void> {
    const declaration = { passages: () => [passage], onResult }
    this.#declarations.add(declaration)
    await this.#probeNow()
    return () => void this.#declarations.delete(declaration)
  }

  /** Probes, and returns the problems of one VIOLIN or of all. Never rejects. */
  async problems(violin?: ViolinId): Promise<Problem[]> {
    await this.#probeNow()
    if (this.#failure !== null) return [problemOf('firewall-unchecked', 'firewall', this.#failure)]
    return this.#dropsOf(violin).map((drop) => problemOf('firewall-drops', 'firewall', drop))
  }

  /** Returns why the last probe of a passage was dropped; undefined: it was not. */
  lastWarning({ what }: Passage): string | undefined {
    const drop = this.#problems.find((one) => one.what === what)?.drop
    return drop && sentenceOf(drop)
  }

  /** Returns the rules that the operator has typed for a private network, and must remove after leaving it. */
  async leftovers(): Promise<string[]> {
    return leftoverWarnings(await this.#foreignRules().catch(() => ''))
  }

  close(): Promise<void> {
    return this.#loop.close()
  }

  #setFailure(failure: Diagnosis | null): void {
    this.#failure = failure
    this.#loop.setFailure('probes', failure && sentenceOf(failure))
  }

  #dropsOf(violin?: ViolinId): Diagnosis[] {
    const problems = this.#problems.filter((one) => violin === undefined || one.violin === violin)
    // All private networks share the name server of containers.
    return [...new Map(problems.map(({ drop }) => [sentenceOf(drop), drop])).values()]
  }

  #probeNow(): Promise<void> {
    this.#requests++
    return this.#loop.update()
  }

  async #check(): Promise<void> {
    const all = [...this.#declarations].flatMap((door) =>
      door.passages().map((passage) => ({ door, passage }))
    )
    const passages = all.map(({ passage }) => passage)
    if (all.length === 0) {
      this.#probed = ''
      this.#problems = []
      return this.#setFailure(null)
    }
    // A door that opens again has a new interface of the same name.
    const inputs = [this.#requests, passages, passages.map(({ from }) => interfaceIndex(from.device ?? ''))]
    const foreign = await this.#foreignRules()
    const hasLegacyRules = /^filter$/m.test(readOrEmpty('/proc/net/ip_tables_names'))
    const state = JSON.stringify([inputs, foreign, hasLegacyRules])
    if (state === this.#probed && performance.now() < this.#probeAt) return
    this.#probed = state
    this.#probeAt = performance.now() + probeAgainMs.uncertain
    const results = foreign === '' && !hasLegacyRules ? [] : await probePassages(passages, hasLegacyRules)
    if (!hasLegacyRules && results.every((one) => one === null))
      this.#probeAt = performance.now() + probeAgainMs.passing
    this.#setFailure(null)
    const known = this.#dropsOf().map(sentenceOf)
    this.#problems = passages.flatMap(({ violin, what }, index) => {
      const drop = results[index] ?? null
      return violin === undefined || drop === null ? [] : { violin, what, drop }
    })
    for (const text of this.#dropsOf().map(sentenceOf)) if (!known.includes(text)) this.#report(text)
    for (const [index, { door }] of all.entries()) {
      const drop = results[index] ?? null
      if (this.#declarations.has(door)) door.onResult?.(drop === null ? '' : sentenceOf(drop))
    }
  }

  async #foreignRules(): Promise<string> {
    const generation = rulesetGeneration()
    if (generation !== this.#ruleset.generation) {
      const ruleset = await runIn(null, [programPath('nft'), '--stateless', '--terse', 'list', 'ruleset'])
      this.#ruleset = { generation, foreign: foreignTables(ruleset) }
    }
    return this.#ruleset.foreign
  }
}

function describeFailure(error: unknown): Diagnosis {
  const { code, message, remedy } = errorData(error)
  const hint = code === 'tool-missing' ? remedy : 'see docs/reference/firewalls.md'
  return { detail: `cannot probe the other firewalls of this host: ${message}`, remedy: hint }
}
