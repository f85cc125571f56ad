/** Chooses the exit for the devices of a portal that accept any exit (core/networks/next-hop.ts). */
import type { HostId } from '#core/base/ids.ts'
import { chooseExit, type Exit } from '#core/networks/exits.ts'
import { knownResult, type Move, type ProbeHistory, withResult } from '#core/networks/next-hop.ts'
import { bootClockMs } from '#syscalls/clock.ts'
import type { WireGuard } from './wireguard.ts'

/** Time for which a packet of a device counts as proof that the line of this host works. */
const lineProofMs = 10_000

interface Parts {
  readonly self: HostId
  readonly wireguard: Pick<WireGuard, 'peers'>
  /** Returns whether this host has the rules of an exit. */
  readonly isExit: () => boolean
  readonly historyOf: (exit: Exit) => ProbeHistory | null
}

export class DeviceExit {
  /** Of the exit in use; undefined: there is none. */
  address: string | undefined
  readonly #parts: Parts
  /** Whether no exit has answered for these devices yet. A change then ends no connection. */
  #isNew: boolean
  /** Of this host as an exit, which no probe can test. */
  #ownHistory: ProbeHistory | null = null
  /** The bytes from all devices, and when they last grew; null: the exit in use answers. */
  #received: { readonly bytes: number; readonly atMs: number } | null = null

  constructor(address: string | undefined, parts: Parts) {
    this.address = address
    this.#isNew = address === undefined
    this.#parts = parts
  }

  /** Chooses among these exits, and returns the move if there is one. Throws ViolinError. */
  async update(exits: readonly Exit[]): Promise<Move | null> {
    const { self, isExit, historyOf } = this.#parts
    const used = exits.find(({ ipv4 }) => ipv4 === this.address)
    const isSilent = used !== undefined && historyOf(used)?.forwards === false
    if (!isSilent) this.#received = null
    if (exits.some(({ host }) => host === self)) {
      // While the line of this host is away, other exits are silent, and its own exit must not count as working.
      const forwards = isExit() && (!isSilent || (await this.#hasLine()))
      this.#ownHistory = withResult(this.#ownHistory, knownResult(forwards, bootClockMs()))
    }
    const anyHistoryOf = (exit: Exit): ProbeHistory | null =>
      exit.host === self ? this.#ownHistory : historyOf(exit)
    const { exit, move } = chooseExit(exits, this.#isNew ? null : (this.address ?? null), anyHistoryOf)
    this.#isNew = exit === undefined || (this.#isNew && anyHistoryOf(exit)?.forwards !== true)
    this.address = exit?.ipv4
    return move
  }

  async #hasLine(): Promise<boolean> {
    const peers = await this.#parts.wireguard.peers()
    const bytes = [...peers.values()].reduce((sum, { receivedBytes }) => sum + receivedBytes, 0)
    this.#received ??= { bytes, atMs: -Infinity }
    if (bytes !== this.#received.bytes) this.#received = { bytes, atMs: performance.now() }
    return performance.now() - this.#received.atMs < lineProofMs
  }
}
