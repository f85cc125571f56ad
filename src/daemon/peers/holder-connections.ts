/**
 * Connects the holders of each VIOLIN, the hosts that keep its records. Maintains the connections that carry the
 * VIOLIN's gossip topic, and regularly synchronises with a random holder. So records reach all holders although not all
 * members of a mesh are connected with each other, and hosts that were disconnected learn of deletions.
 */
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { holderNeighbours, chooseSyncPartner, ownerHosts } from '#core/records/holders.ts'
import { QuietRounds, quietSyncMs } from '#core/records/quiet.ts'
import type { Peers } from './peers.ts'
import type { Records } from '../records/records.ts'

/** Interval for synchronising with one holder of each VIOLIN. */
const syncEveryMs = 5_000
/** Maximum number of VIOLINs per round, to keep rounds short. The next round continues with the remaining ones. */
const violinsPerRound = 16

interface HolderConnectionsOptions {
  readonly self: HostId
  readonly records: Records
  readonly peers: Peers
  readonly log: Log
}

export class HolderConnections {
  readonly #options: HolderConnectionsOptions
  readonly #timer: NodeJS.Timeout
  readonly #unlisten: () => void
  #next = 0

  constructor(options: HolderConnectionsOptions) {
    this.#options = options
    const rounds = new QuietRounds(quietSyncMs)
    this.#timer = setInterval(() => {
      if (rounds.take(options.records.isQuiet, performance.now())) this.#syncSome()
    }, syncEveryMs)
    this.#unlisten = options.records.onChange((changed) => {
      const violins = changed
        .filter(({ kind }) => kind === 'violin' || kind === 'entry')
        .map(({ key }) => key as ViolinId)
      for (const violin of new Set(violins)) this.#connectNeighbours(violin)
    })
  }

  close(): void {
    clearInterval(this.#timer)
    this.#unlisten()
  }

  /** Connects to the holders that are this host's neighbours in the gossip topic. */
  #connectNeighbours(violin: ViolinId): void {
    const holders = this.#options.records.view.violins.get(violin)?.holders ?? new Set<HostId>()
    for (const host of holderNeighbours(holders, this.#options.self, this.#isDead))
      this.#connect(host, () => undefined)
  }

  #syncSome(): void {
    const violins = this.#options.records.set.violins()
    for (let i = 0; i < Math.min(violinsPerRound, violins.length); i++) {
      const violin = violins[this.#next++ % violins.length] as ViolinId
      const holders = this.#options.records.view.violins.get(violin)?.holders
      if (holders === undefined) continue
      const owners = ownerHosts(this.#options.records.set, violin)
      const host = chooseSyncPartner(
        holders,
        owners,
        this.#options.self,
        Math.random(),
        this.#options.records.isQuiet,
        this.#isDead
      )
      if (host !== null && !this.#options.peers.isAwaited(host))
        this.#connect(host, () => this.#options.records.sync.runInBackground(host))
    }
  }

  readonly #isDead = (host: HostId): boolean => this.#options.peers.stateOf(host) === 'dead'

  /** Connects to a host unless it left or was revoked. */
  #connect(host: HostId, onConnected: () => unknown): void {
    if (this.#options.peers.stateOf(host) === 'left') return
    this.#options.peers
      .connect(host)
      .then(onConnected, (error: unknown) =>
        this.#options.log.debug('holder not reached', { host, reason: errorData(error).message })
      )
  }
}
