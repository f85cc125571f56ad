/** Checks whether other firewalls of this host let a jetway's traffic pass, and names the rule that drops it. */
import { setTimeout as pause } from 'node:timers/promises'
import {
  blockedDirections,
  type Blocker,
  findBlocker,
  packetCounterRules,
  describeBlocker
} from '#core/doors/firewall-conflicts.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { OwnedTable } from './owned-table.ts'
import { nftCounters, traceNft } from './tools.ts'

/** Interval of checks: other programs change rules while a jetway is open. */
const checkEveryMs = 10_000
/** Waiting times after successive probes. */
const probeWaitsMs = [5, 50, 200, 500]
/** Duration of a packet trace; probes are sent meanwhile. */
const traceMs = 1_500
/** The same if only answers are dropped. No probe causes one, so the trace waits for those of entities. */
const answerTraceMs: number = checkEveryMs - 2_000
const traceProbeMs = 100

export interface FirewallMonitorParts {
  readonly table: OwnedTable
  readonly device: string
  /** The bridge that the jetway joins; null: it translates addresses. */
  readonly bridge: string | null
  /**
   * Sends a packet outwards. Returns false if this is impossible; then only other traffic shows whether packets pass.
   */
  readonly probe: () => boolean
  /** Reports why no traffic passes; empty: traffic passes. */
  readonly onBlocked: (why: string) => void
}

export class FirewallMonitor {
  readonly #parts: FirewallMonitorParts
  #counters: ReadonlyMap<string, number> = new Map()
  /** By direction: whether all packets were dropped when the last packets were seen. */
  readonly #blocked = new Map<string, boolean>()
  readonly #loop = new ReconcileLoop(() => this.#check())
  readonly #closing = new AbortController()

  private constructor(parts: FirewallMonitorParts) {
    this.#parts = parts
  }

  /** Checks once, and then regularly until it is closed. Throws ViolinError if its rules are rejected. */
  static async watch(parts: FirewallMonitorParts): Promise<FirewallMonitor> {
    const { table, device, bridge } = parts
    await table.load(packetCounterRules(table.name, device, bridge === null ? 'nat' : 'bridge'))
    const passage = new FirewallMonitor(parts)
    await passage.#check()
    passage.#loop.repeat(checkEveryMs)
    return passage
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#loop.close()
  }

  async #check(): Promise<void> {
    // An inconclusive check, such as one after the table was removed, changes no result.
    const why = await this.#blockedReason().catch(() => null)
    if (why !== null && !this.#closing.signal.aborted) this.#parts.onBlocked(why)
  }

  /** Returns why no traffic passes; empty: traffic passes; null: unknown. */
  async #blockedReason(): Promise<string | null> {
    const formerCounters = this.#counters
    this.#counters = await this.#probeCounters(formerCounters)
    for (const [direction, isBlocked] of blockedDirections(formerCounters, this.#counters))
      this.#blocked.set(direction, isBlocked)
    if (![...this.#blocked.values()].includes(true)) return ''
    const blocker = (await this.#findBlocker()) ?? (hasLegacyRules() ? 'legacy' : null)
    return blocker === null ? null : describeBlocker(blocker, this.#parts.bridge)
  }

  /** Resets the counters and sends probes until one passes. */
  async #probeCounters(formerCounters: ReadonlyMap<string, number>): Promise<ReadonlyMap<string, number>> {
    const { table, probe } = this.#parts
    for (const ms of probeWaitsMs) {
      const isSent = probe()
      if (isSent) await pause(ms)
      const now = await nftCounters(table.name)
      if (!isSent || blockedDirections(formerCounters, now).get('out') === false) return now
    }
    return nftCounters(table.name)
  }

  async #findBlocker(): Promise<Blocker | null> {
    const { device, probe } = this.#parts
    const ended = new AbortController()
    const timer = setTimeout(() => ended.abort(), this.#blocked.get('out') === true ? traceMs : answerTraceMs)
    const signal = AbortSignal.any([this.#closing.signal, ended.signal])
    let blocker: Blocker | null = null
    const tracing = traceNft((text) => {
      blocker ??= findBlocker(text, device)
      if (blocker !== null) ended.abort()
    }, signal)
    while (!signal.aborted) {
      probe()
      await pause(traceProbeMs, undefined, { signal }).catch(() => undefined)
    }
    clearTimeout(timer)
    await tracing
    return blocker
  }
}

/** Returns whether this network namespace has rules of iptables-legacy. */
function hasLegacyRules(): boolean {
  return /^filter$/m.test(readOrEmpty('/proc/net/ip_tables_names'))
}
