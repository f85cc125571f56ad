/**
 * The part of the vSwitch in multicast: it stores the groups of each host, and notifies senders of their listeners. A host
 * that has announced no groups listens to all.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import { type Group, maxListeners, type MessageOf } from './message.ts'
import { groupsDigest } from './own-groups.ts'
import { listenersLeaseMs, maxStreams, type MembersEnvironment } from './types.ts'

type Environment = Pick<MembersEnvironment, 'self' | 'send' | 'isUp' | 'setGroups'>

interface Subscription {
  readonly endsAt: number
  /** As the sender knows them. */
  listeners: readonly HostKey[] | null
}

export class Listeners {
  readonly #env: Environment
  #hosts: ReadonlySet<HostKey> = new Set()
  readonly #groups = new Map<HostKey, ReadonlySet<Group>>()
  /** By sender. */
  readonly #subscriptions = new Map<HostKey, Map<Group, Subscription>>()

  constructor(env: Environment) {
    this.#env = env
  }

  setHosts(hosts: ReadonlySet<HostKey>, now: Instant): void {
    for (const host of this.#hosts.difference(hosts)) {
      this.#store(host, null)
      this.#subscriptions.delete(host)
    }
    this.#hosts = hosts
    this.notifySenders(now)
  }

  receiveGroups(from: HostKey, { groups }: MessageOf<'groups'>, now: Instant): void {
    this.#store(from, groups)
    this.#env.send(from, { kind: 'groups-ack', digest: groupsDigest(groups) })
    this.notifySenders(now)
  }

  /** Forgets the groups of a host that may have restarted. The confirmation of none makes it announce them again. */
  forget(host: HostKey, now: Instant): void {
    if (this.#groups.has(host)) this.receiveGroups(host, { kind: 'groups', groups: null }, now)
  }

  receiveStream(from: HostKey, { group }: MessageOf<'stream'>, now: Instant): void {
    const subscriptions = this.#subscriptions.getOrInsert(from, new Map())
    deleteEnded(subscriptions, now)
    if (subscriptions.size >= maxStreams && !subscriptions.has(group)) return
    const hosts = this.#listenersOf(group, from)
    subscriptions.set(group, { endsAt: now + listenersLeaseMs, listeners: hosts })
    this.#env.send(from, { kind: 'listeners', group, hosts })
  }

  /** Sends each changed list of listeners. If the message is lost, the sender gets the list with its next renewal. */
  notifySenders(now: Instant): void {
    for (const [sender, subscriptions] of this.#subscriptions) {
      deleteEnded(subscriptions, now)
      for (const [group, subscription] of subscriptions) {
        const hosts = this.#listenersOf(group, sender)
        if (hosts?.join() === subscription.listeners?.join()) continue
        subscription.listeners = hosts
        this.#env.send(sender, { kind: 'listeners', group, hosts })
      }
    }
  }

  #store(host: HostKey, groups: readonly Group[] | null): void {
    if (groups === null) this.#groups.delete(host)
    else this.#groups.set(host, new Set(groups))
    if (host !== this.#env.self) this.#env.setGroups(host, groups)
  }

  /** Returns the living listeners of a group besides its sender; null: there are too many. */
  #listenersOf(group: Group, sender: HostKey): HostKey[] | null {
    const env = this.#env
    const listeners: HostKey[] = []
    for (const host of this.#hosts) {
      if (host === sender || this.#groups.get(host)?.has(group) === false) continue
      if (host === env.self || env.isUp(host)) listeners.push(host)
      if (listeners.length > maxListeners) return null
    }
    return listeners
  }
}

function deleteEnded(subscriptions: Map<Group, Subscription>, now: Instant): void {
  for (const [group, { endsAt }] of subscriptions) if (now >= endsAt) subscriptions.delete(group)
}
