/**
 * Lets each member of a private network pay only for its own traffic. Unicast frames go from member to member
 * (member-shortcuts.ts). Each member announces its multicast groups to the vSwitch (own-groups.ts, listeners.ts), and a
 * sender copies its frames to the listeners (streams.ts). None of these messages wakes the election.
 */
import type { HostKey, Instant, Mac } from '../base/ids.ts'
import { unreachable } from '../base/ids.ts'
import type { SwitchView } from '../election/types.ts'
import { Listeners } from './listeners.ts'
import { MemberShortcuts } from './member-shortcuts.ts'
import type { MemberMessage } from './message.ts'
import { OwnGroups } from './own-groups.ts'
import { Streams } from './streams.ts'
import type { MembersEnvironment } from './types.ts'

export class Members {
  readonly shortcuts: MemberShortcuts
  readonly ownGroups: OwnGroups
  readonly streams: Streams
  readonly #listeners: Listeners
  #hosts: ReadonlySet<HostKey> = new Set()
  #view: Pick<SwitchView, 'active' | 'term'> = { active: null, term: 0 }

  /** `env.send` must also accept this host as the receiver, because it can be the vSwitch. */
  constructor(env: MembersEnvironment) {
    this.shortcuts = new MemberShortcuts(env)
    this.ownGroups = new OwnGroups(env)
    this.streams = new Streams(env)
    this.#listeners = new Listeners(env)
  }

  /** Sets the hosts of the vLAN without revoked ones, and the MACs that the records tie to a host. */
  configure(
    hosts: ReadonlySet<HostKey>,
    ports: readonly { readonly mac: Mac; readonly host: HostKey }[],
    now: Instant
  ): void {
    this.#hosts = hosts
    const macsByHost = new Map<HostKey, Mac[]>()
    for (const { mac, host } of ports) if (hosts.has(host)) macsByHost.getOrInsert(host, []).push(mac)
    this.shortcuts.configure(macsByHost, now)
    this.#listeners.setHosts(hosts, now)
  }

  setView({ active, term }: Pick<SwitchView, 'active' | 'term'>, now: Instant): void {
    if (active === this.#view.active && term === this.#view.term) return
    this.#view = { active, term }
    this.streams.setActive(active)
    this.ownGroups.setActive(active, now)
  }

  /** As in {@link MemberShortcuts.trunkChanged}. */
  trunkChanged(host: HostKey, isFresh: boolean, now: Instant): void {
    this.shortcuts.trunkChanged(host, isFresh, now)
    if (isFresh) this.#listeners.forget(host, now)
    this.#listeners.notifySenders(now)
  }

  receive(from: HostKey, message: MemberMessage, now: Instant): void {
    if (!this.#hosts.has(from)) return
    const isFromActive = from === this.#view.active
    switch (message.kind) {
      case 'offer':
        return this.shortcuts.receiveOffer(from, message, now)
      // The successor of a handover gets these two messages before it has become the vSwitch.
      case 'groups':
        return this.#listeners.receiveGroups(from, message, now)
      case 'stream':
        return this.#listeners.receiveStream(from, message, now)
      case 'groups-ack':
        return isFromActive ? this.ownGroups.receiveAck(message) : undefined
      case 'listeners':
        return isFromActive ? this.streams.receiveListeners(message, now) : undefined
      default:
        unreachable(message)
    }
  }
}
