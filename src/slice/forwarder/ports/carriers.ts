/**
 * The carriers of a worker's cables: a port loses its carrier while the other one is down. A host notifies the other
 * hosts of the cable while its end is down. These notices expire, so a lost datagram leaves no carrier off. They do not
 * expire while the host of the other end is silent, because it cannot repeat them.
 */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import { type ControlItem, controlType } from '#frame/trunk/control.ts'
import type { Command } from '../base/contract.ts'
import { isDown, type PortEntry, updateCarrier } from './ports.ts'

/** Interval at which the ends are checked: a TAP has no notification for an interface that goes down. */
export const cableCheckMs = 50
/** Interval at which a host repeats that its end is down, and the time for which that is valid. */
const repeatMs = 1_000
export const cableNoticeMs = 5_000
/** Time without any datagram after which a host is silent. An idle trunk has a probe every second. */
const silentAfterMs = cableNoticeMs / 2

/** Returns the time since the last datagram of a host; 0: it does not have the other end of the cable. */
type SilenceOf = (lan: LanKey, host: HostKey) => number

interface Cable {
  readonly hosts: ReadonlySet<HostKey>
  /** The hosts whose end is down, with the expiry of their notice. */
  readonly downUntil: Map<HostKey, number>
  /** Time of the next notice; Infinity: no end on this host is down. */
  repeatAtMs: number
}

export class Carriers {
  /** Time of the next {@link check}; Infinity: there is no cable. */
  deadlineMs = Infinity
  readonly #ports: Iterable<PortEntry>
  readonly #send: (host: HostKey, item: ControlItem) => void
  readonly #silenceMsOf: SilenceOf
  readonly #byKey = new Map<LanKey, Cable>()

  constructor(
    ports: Iterable<PortEntry>,
    send: (host: HostKey, item: ControlItem) => void,
    silenceMsOf: SilenceOf
  ) {
    this.#ports = ports
    this.#send = send
    this.#silenceMsOf = silenceMsOf
  }

  configure({ lan, isCable, members }: Extract<Command, { kind: 'lan' }>): void {
    if (isCable !== true) return this.remove(lan)
    const { downUntil = new Map<HostKey, number>(), repeatAtMs = Infinity } = this.#byKey.get(lan) ?? {}
    this.#byKey.set(lan, { hosts: new Set(members), downUntil, repeatAtMs })
    this.checkSoon()
  }

  remove(lan: LanKey): void {
    if (!this.#byKey.delete(lan)) return
    for (const entry of this.#ports) if (entry.lan === lan) setOtherEnd(entry, false)
  }

  /** Handles a notice; ignores those of hosts that are not members of the cable. */
  receive(from: HostKey, { lan, body }: ControlItem, nowMs: number): void {
    const cable = this.#byKey.get(lan as LanKey)
    if (cable?.hosts.has(from) !== true) return
    if (body[0] === 0) cable.downUntil.set(from, nowMs + cableNoticeMs)
    else cable.downUntil.delete(from)
    this.checkSoon()
  }

  checkSoon(): void {
    if (this.#byKey.size > 0) this.deadlineMs = -Infinity
  }

  /** Reads the state of all ends, sets their carriers, and sends the notices that are due. */
  check(nowMs: number): void {
    this.deadlineMs = this.#byKey.size === 0 ? Infinity : nowMs + cableCheckMs
    const portsOf = Map.groupBy(this.#ports, ({ lan }) => lan)
    for (const [lan, cable] of this.#byKey) {
      const ends = portsOf.get(lan) ?? []
      const down = ends.filter(isDown)
      for (const [host, untilMs] of cable.downUntil) {
        if (this.#silenceMsOf(lan, host) > silentAfterMs) cable.downUntil.set(host, nowMs + cableNoticeMs)
        else if (untilMs <= nowMs) cable.downUntil.delete(host)
      }
      for (const end of ends)
        setOtherEnd(end, cable.downUntil.size > 0 || down.some((other) => other !== end))
      const hasDownEnd = down.length > 0
      const hadDownEnd = cable.repeatAtMs !== Infinity
      if (hasDownEnd === hadDownEnd && nowMs < cable.repeatAtMs) continue
      cable.repeatAtMs = hasDownEnd ? nowMs + repeatMs : Infinity
      const body = Uint8Array.of(hasDownEnd ? 0 : 1)
      for (const host of cable.hosts) this.#send(host, { type: controlType.cableEnd, lan, body })
    }
  }
}

function setOtherEnd(entry: PortEntry, isOtherEndDown: boolean): void {
  entry.isOtherEndDown = isOtherEndDown
  updateCarrier(entry)
}
