/** The part of a sender in multicast: while it has frames for a group, it asks the vSwitch for the group's listeners. */
import type { HostKey, Instant } from '../base/ids.ts'
import type { Group, MessageOf } from './message.ts'
import { RequestTimer } from './request-timer.ts'
import { listenersLeaseMs, maxStreams, type MembersEnvironment } from './types.ts'

type Environment = Pick<MembersEnvironment, 'send' | 'setListeners' | 'suspectActive'>

interface Stream {
  readonly request: RequestTimer
  usedAt: number
  askedAt: number
  /** Until when the vSwitch reports changes of the listeners; Infinity: they are unknown. */
  knownUntil: number
}

export class Streams {
  readonly #env: Environment
  readonly #streams = new Map<Group, Stream>()
  #active: HostKey | null = null

  constructor(env: Environment) {
    this.#env = env
  }

  /** A new vSwitch knows no stream. */
  setActive(active: HostKey | null): void {
    this.#active = active
    for (const { request } of this.#streams.values()) request.reset()
  }

  /** Call it before each frame to a group is sent. Without a vSwitch, the last listeners stay. */
  noteFrame(group: Group, now: Instant): void {
    const stream = this.#streams.get(group) ?? this.#add(group, now)
    if (stream === null) return
    stream.usedAt = now
    if (this.#active === null) return
    if (now >= stream.knownUntil) {
      stream.knownUntil = Infinity
      this.#env.setListeners(group, null)
    }
    if (!stream.request.take(now)) return
    // Frames on shortcuts do not show that a resting vSwitch has failed.
    if (stream.knownUntil !== Infinity && stream.request.isOverdue(now)) this.#env.suspectActive()
    stream.askedAt = now
    this.#env.send(this.#active, { kind: 'stream', group })
  }

  receiveListeners({ group, hosts }: MessageOf<'listeners'>, now: Instant): void {
    const stream = this.#streams.get(group)
    if (stream === undefined) return
    stream.request.noteAnswer(now)
    stream.knownUntil = stream.askedAt + listenersLeaseMs
    this.#env.setListeners(group, hosts)
  }

  #add(group: Group, now: Instant): Stream | null {
    for (const [other, { usedAt }] of this.#streams) {
      if (now - usedAt < listenersLeaseMs) continue
      this.#streams.delete(other)
      this.#env.setListeners(other, null)
    }
    if (this.#streams.size === maxStreams) return null
    const stream = { request: new RequestTimer(), usedAt: now, askedAt: -Infinity, knownUntil: Infinity }
    this.#streams.set(group, stream)
    return stream
  }
}
