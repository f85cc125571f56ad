/**
 * Results computed once for all hosts with equal mesh records: the view, the first request of a
 * synchronization and the answers to it. They expire after a minute, because records leave the digests with
 * time.
 */
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import { holdersOf } from '#core/records/holders.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { Tree } from '#core/records/tree.ts'
import type { MeshView } from '#core/records/view.ts'

const maxAgeMs = 60_000
/** Bound of remembered answers per state: enough for the requests while one record spreads. */
const maxAnswers = 64

/** Results for one state of the mesh records, keyed by its shared tree. */
interface CachedResults {
  readonly at: WallTime
  readonly revocations: Tree | null
  request: Uint8Array | null
  view: MeshView | null
  readonly answers: Map<Uint8Array, Uint8Array>
}

export class SharedResults {
  readonly #cached = new WeakMap<Tree, CachedResults>()
  readonly #holders = new WeakMap<
    Tree,
    { readonly hosts: Tree | null; readonly holders: ReadonlySet<HostId> }
  >()
  /** Requests about mesh records only: answers about VIOLINs depend on the sender. */
  readonly #meshRequests = new WeakSet<Uint8Array>()

  /** Returns the first synchronization request of a host with these mesh records. */
  request(set: RecordSet, now: WallTime, make: () => Uint8Array): Uint8Array {
    const remembered = this.#resultsFor(set, now)
    if (remembered === null) return make()
    remembered.request ??= make()
    this.#meshRequests.add(remembered.request)
    return remembered.request
  }

  /** Returns the remembered answer to a request that changed nothing; null: there is none. */
  answer(set: RecordSet, request: Uint8Array, now: WallTime): Uint8Array | null {
    return this.#meshRequests.has(request) ? (this.#resultsFor(set, now)?.answers.get(request) ?? null) : null
  }

  rememberAnswer(set: RecordSet, request: Uint8Array, now: WallTime, answer: Uint8Array): void {
    const remembered = this.#meshRequests.has(request) ? this.#resultsFor(set, now) : null
    if (remembered !== null && remembered.answers.size < maxAnswers) remembered.answers.set(request, answer)
  }

  /** Returns the view of a host with these mesh records and no VIOLIN. */
  view(set: RecordSet, now: WallTime, make: () => MeshView): MeshView {
    const remembered = this.#resultsFor(set, now)
    if (remembered === null) return make()
    return (remembered.view ??= make())
  }

  /** Returns the holders of a VIOLIN. Hosts with equal records share one set, because it can have thousands. */
  holders(set: RecordSet, violin: ViolinId, now: WallTime): ReadonlySet<HostId> {
    const tree = set.tree(violin)
    const hosts = set.tree('hosts')
    if (tree === null || tree.endsAt <= now) return holdersOf(set, violin, now)
    const known = this.#holders.get(tree)
    const holders = known?.hosts === hosts ? known.holders : holdersOf(set, violin, now)
    this.#holders.set(tree, { hosts, holders })
    return holders
  }

  #resultsFor(set: RecordSet, now: WallTime): CachedResults | null {
    const hosts = set.tree('hosts')
    const revocations = set.tree('revocations')
    if (hosts === null) return null
    const former = this.#cached.get(hosts)
    if (former?.revocations === revocations && Math.abs(now - former.at) < maxAgeMs) return former
    const made = { at: now, revocations, request: null, view: null, answers: new Map() }
    this.#cached.set(hosts, made)
    return made
  }
}
