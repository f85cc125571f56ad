/** Connects the access rules of a vLAN (core/access) to its ports, its trunks and the filter (frame/filter). */
import { randomInt } from 'node:crypto'
import { AccessPolicy, type LanAccess, type PolicyPort } from '#core/access/policy.ts'
import { describeRule, noRule } from '#core/access/rule-set.ts'
import type { HostKey } from '#core/base/ids.ts'
import { type DropIndex, dropReason } from '#frame/drops.ts'
import { macAt } from '#frame/ethernet.ts'
import { PacketFilter } from '#frame/filter/filter.ts'
import { ipProtocol } from '#frame/filter/headers.ts'
import type { AccessReport } from '../base/contract.ts'

interface Port {
  readonly macHigh: number
  readonly macLow: number
}

export class LanFilter {
  readonly #view: DataView
  readonly #filter: PacketFilter
  #policy: AccessPolicy
  /** The text of each rule. A rule keeps its count while its text stays. */
  #rules: readonly string[]
  #forged = 0
  #unsupported = 0

  constructor(
    memory: { readonly bytes: Uint8Array; readonly view: DataView },
    access: LanAccess<PolicyPort>
  ) {
    this.#view = memory.view
    this.#policy = new AccessPolicy(access)
    this.#rules = textsOf(access)
    this.#filter = new PacketFilter(memory.bytes, this.#policy, randomInt(2 ** 31))
  }

  update(access: LanAccess<PolicyPort>): void {
    this.#policy = new AccessPolicy(access)
    this.#filter.setPolicy(this.#policy)
    const rules = textsOf(access)
    const { framesByRule } = this.#filter
    const former = [...framesByRule]
    framesByRule.clear()
    for (const [rule, counter] of former) {
      const index = rule < 0 ? rule : rules.indexOf(this.#rules[rule] as string)
      if (rule < 0 || index >= 0) framesByRule.set(index, counter)
    }
    this.#rules = rules
  }

  /** Returns whether the frame at `at` has the MAC of its local port. Answers to it can then pass. */
  fromPort(port: Port, at: number, length: number, nowMs: number): boolean {
    if (macAt(this.#view, at + 6) !== macOf(port)) return this.#countForged()
    this.#filter.send(at, length, nowMs)
    return true
  }

  /** Returns whether the frame at `at` has the MAC of a port of the host that sent it. */
  fromHost(host: HostKey, at: number): boolean {
    return this.#policy.isOnHost(macAt(this.#view, at + 6), host) || this.#countForged()
  }

  /** Returns why a local port must not receive the frame at `at`; `ignored`: that is no drop; null: it may. */
  toPort(port: Port, at: number, length: number, nowMs: number): DropIndex | 'ignored' | null {
    const verdict = this.#filter.receive(at, length, macOf(port), nowMs)
    if (verdict === 'pass') return null
    if (verdict === 'ignored') return verdict
    if (verdict === 'forged') this.#forged++
    if (verdict === 'unsupported') this.#unsupported++
    return dropReason[verdict === 'forged' ? 'forged-source' : 'access-denied']
  }

  /** Returns the rule that denies ICMP between two ports, negative if none matches; null: the rules allow it. */
  ruleAgainstPing(sourceMac: number, destinationMac: number): number | null {
    const policy = this.#policy
    const source = policy.firstAddress(sourceMac)
    const destination = policy.firstAddress(destinationMac)
    if (source === undefined || destination === undefined) return noRule
    const rule = policy.decide(source, destination, ipProtocol.icmp, 0)
    return policy.allows(rule) ? null : rule
  }

  report(): AccessReport {
    const framesOf = (rule: number): number => this.#filter.framesByRule.get(rule)?.frames ?? 0
    return {
      rules: this.#rules.map((_, index) => framesOf(index)),
      unmatched: framesOf(noRule),
      forged: this.#forged,
      unsupported: this.#unsupported
    }
  }

  #countForged(): false {
    this.#forged++
    return false
  }
}

function macOf({ macHigh, macLow }: Port): number {
  return macHigh * 2 ** 32 + macLow
}

function textsOf({ access }: LanAccess<PolicyPort>): string[] {
  return (access.rules ?? []).map(describeRule)
}
