/** Decides which trunks of a slice probe their paths rarely: those that neither an election nor busy traffic needs. */
import type { HostKey, Instant } from '../base/ids.ts'
import { FrameCount } from './busy-reports.ts'
import { busyFrames, busyReportMs, busySilenceMs, restAfterMs, restingSilenceMs } from './settings.ts'
import type { AwakePeers } from './types.ts'

interface RestingElection {
  /** Absent: all. */
  readonly awakePeers?: AwakePeers
}

interface Traffic {
  readonly count: FrameCount
  awakeUntil: number
}

export class TrunkRest {
  /** Null: all. */
  #awake: ReadonlySet<HostKey> | null = null
  readonly #traffic = new Map<HostKey, Traffic>()
  #updateAt = -Infinity

  isResting(peer: HostKey): boolean {
    return this.#awake !== null && !this.#awake.has(peer)
  }

  /** Call it when the `awakePeers` of an election have changed. */
  invalidate(): void {
    this.#updateAt = -Infinity
  }

  /**
   * Records a frame to a peer. A trunk that does not answer wakes, because it must find another path now. Returns for how
   * long the peer may have been silent without a probe after this frame.
   */
  noteFrame(peer: HostKey, isAnswering: boolean, now: Instant): number {
    const traffic = this.#traffic.getOrInsertComputed(peer, newTraffic)
    if (traffic.count.add(now) >= busyFrames || !isAnswering) {
      if (traffic.awakeUntil <= now) this.invalidate()
      traffic.awakeUntil = now + restAfterMs
    }
    return now < traffic.awakeUntil ? busySilenceMs : restingSilenceMs
  }

  /** When {@link update} is due. */
  get deadline(): number {
    return this.#updateAt
  }

  update(elections: readonly RestingElection[], now: Instant): void {
    const busy = [...this.#traffic].flatMap(([peer, { awakeUntil }]) => (now < awakeUntil ? peer : []))
    this.#updateAt = busy.length === 0 ? Infinity : now + busyReportMs
    const lists = elections.map(({ awakePeers }) => awakePeers ?? 'all')
    const needsAll = lists.length === 0 || lists.includes('all')
    this.#awake = needsAll ? null : new Set([...(lists.flat() as HostKey[]), ...busy])
  }
}

function newTraffic(): Traffic {
  return { count: new FrameCount(), awakeUntil: -Infinity }
}
