/** Announces the multicast groups of this host to each new vSwitch, until that has confirmed them. */
import { fnv1a } from '../base/derive.ts'
import type { HostKey, Instant } from '../base/ids.ts'
import { type Group, maxGroups, type MessageOf } from './message.ts'
import { RequestTimer } from './request-timer.ts'
import type { MembersEnvironment } from './types.ts'

export class OwnGroups {
  readonly #env: Pick<MembersEnvironment, 'send'>
  readonly #request = new RequestTimer()
  /** Null: all. */
  #groups: readonly Group[] | null = null
  #active: HostKey | null = null
  #isConfirmed = false

  constructor(env: Pick<MembersEnvironment, 'send'>) {
    this.#env = env
  }

  /** When {@link tick} is due. */
  get deadline(): number {
    return this.#isConfirmed || this.#active === null ? Infinity : this.#request.dueAt
  }

  set(groups: readonly Group[] | null, now: Instant): void {
    this.#groups = groups === null || groups.length > maxGroups ? null : groups
    this.#announce(now)
  }

  setActive(active: HostKey | null, now: Instant): void {
    this.#active = active
    this.#announce(now)
  }

  /** A late announcement can replace a newer one at the vSwitch. Its confirmation shows that. */
  receiveAck({ digest }: MessageOf<'groups-ack'>): void {
    this.#isConfirmed = digest === groupsDigest(this.#groups)
  }

  tick(now: Instant): void {
    if (this.#active !== null && !this.#isConfirmed && this.#request.take(now))
      this.#env.send(this.#active, { kind: 'groups', groups: this.#groups })
  }

  #announce(now: Instant): void {
    this.#isConfirmed = false
    this.#request.reset()
    this.tick(now)
  }
}

export function groupsDigest(groups: readonly Group[] | null): number {
  return fnv1a(groups?.join() ?? 'all')
}
