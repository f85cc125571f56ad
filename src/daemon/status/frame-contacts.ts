/** Finds the hosts whose frames pass although their daemon does not answer. */
import type { HostId } from '#core/base/ids.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import { type FramePingParts, repliesToFrames } from './frame-pings.ts'

/** Time for a reply. Only the first report after the loss of a host waits for it, unless its kernel refuses datagrams. */
const contactReplyMs = 600
/** Age at which a result is tested again. A frame wakes a resting network, so a host without any sign of life is tested rarely. */
const retestMs = 1_000
const silentRetestMs = 300_000
/** Hosts that are tested at once. For further ones, their trunk counts. */
const maxContactTests = 64

interface Parts extends FramePingParts {
  readonly mesh: Mesh
  readonly reconciler: Pick<Reconciler, 'hasTrunk'>
}

interface Result {
  readonly passes: boolean
  readonly hadTrunk: boolean
  readonly at: number
}

export class FrameContacts {
  readonly #parts: Parts
  readonly #results = new Map<HostId, Result>()
  readonly #tests = new Map<HostId, Promise<void>>()

  constructor(parts: Parts) {
    this.#parts = parts
    parts.mesh.on(({ peer }) => this.forget(peer))
  }

  /** Returns whether the failure detector has lost the daemon of a host. */
  isLost(host: HostId): boolean {
    const state = this.#parts.peers.stateOf(host)
    return state === 'dead' || state === 'suspect'
  }

  /** Returns the hosts whose daemon is lost while their frames pass. */
  amongLost(hosts: readonly HostId[]): Promise<ReadonlySet<HostId>> {
    return this.among(hosts.filter((host) => this.isLost(host)))
  }

  /** Returns those of some hosts without an answering daemon whose frames pass. */
  async among(hosts: readonly HostId[]): Promise<ReadonlySet<HostId>> {
    // In a large mesh, most daemons are merely not connected.
    const { reconciler, peers } = this.#parts
    const tested = hosts.filter(
      (host) => (reconciler.hasTrunk(host) || this.isLost(host)) && !peers.isFormerMember(host)
    )
    const passes = await Promise.all(tested.map((host) => this.#passes(host)))
    return new Set(tested.filter((_, index) => passes[index] === true))
  }

  /** Discards the last result for a host, after other news of it. */
  forget(host: HostId): void {
    this.#results.delete(host)
  }

  async #passes(host: HostId): Promise<boolean> {
    const hasTrunk = this.#parts.reconciler.hasTrunk(host)
    const last = this.#results.get(host)
    const isSilent = last?.passes === false && (last.hadTrunk || !hasTrunk)
    const ageMs = performance.now() - (last?.at ?? -Infinity)
    if (ageMs >= (isSilent && !hasTrunk ? silentRetestMs : retestMs)) {
      const test = this.#test(host, hasTrunk)
      if (!isSilent) await test
    }
    return this.#results.get(host)?.passes ?? hasTrunk
  }

  async #test(host: HostId, hadTrunk: boolean): Promise<void> {
    if (this.#tests.has(host) || this.#tests.size === maxContactTests) return this.#tests.get(host)
    const test = repliesToFrames(this.#parts, host, contactReplyMs).then((replies) => {
      this.#tests.delete(host)
      this.#results.set(host, { passes: replies ?? hadTrunk, hadTrunk, at: performance.now() })
    })
    this.#tests.set(host, test)
    return test
  }
}
