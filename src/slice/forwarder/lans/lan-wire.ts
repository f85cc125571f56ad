/** Takes the place of a vLAN's election if it is a wire (core/wires). Connects that to the trunks, the fabric and the links. */
import type { HostKey, Instant, LanKey, Mac } from '#core/base/ids.ts'
import type { ElectionMessage } from '#core/election/message.ts'
import type { SupersededPort } from '#core/election/ports.ts'
import type { Deadline, ElectionEffect, ElectionInput } from '#core/election/types.ts'
import { type EndDelays, noDelays, replacedByPath, roundTripOf } from '#core/wires/delays.ts'
import { decodeWireMessage, encodeWireMessage } from '#core/wires/message.ts'
import { Wire } from '#core/wires/wire.ts'
import type { Fabric } from '#frame/fabric.ts'
import { controlType } from '#frame/trunk/control.ts'
import type { Trunks } from '../trunks/trunks.ts'
import { acceptingTags } from './accepting-tags.ts'

type Effect = ElectionEffect<ElectionMessage>

/** Sets the parts of a port's delays that frames spend between two hosts. */
export type SetPathDelays = (port: number, delays: EndDelays) => void

interface Parts {
  readonly self: HostKey
  readonly lan: LanKey
  readonly fabric: Fabric
  readonly trunks: Trunks
  readonly random: () => number
  readonly setPathDelays: SetPathDelays
}

export class LanWire {
  ends: readonly (EndDelays & { readonly mac: Mac })[] = []
  readonly #parts: Parts
  readonly #wire: Wire
  #ownMacs: readonly Mac[] = []
  /** Closing a port is a further input of the wire, so it waits for the end of the present one. */
  readonly #superseded: SupersededPort[] = []
  #wasReady: boolean | null = null

  constructor(parts: Parts, now: Instant) {
    const { self, lan, trunks, random, fabric } = parts
    this.#parts = parts
    fabric.isWire = true
    this.#wire = new Wire(
      {
        self,
        random,
        tags: acceptingTags(lan, trunks),
        send: (to, message) =>
          trunks.toPeer(to).control.queue(controlType.wire, lan, encodeWireMessage(message)),
        closePort: (port) => this.#superseded.push(port)
      },
      now
    )
  }

  get deadline(): Deadline | null {
    const at = this.#wire.deadline
    return at === Infinity ? null : { at: at as Instant, reason: 'announce the ends' }
  }

  /** Handles an input of an election. Those about the health of a vSwitch have no effect. */
  handle(input: ElectionInput<ElectionMessage>, now: Instant): Effect[] {
    const wire = this.#wire
    if (input.kind === 'configure') {
      wire.configure(input.members, input.owners ?? null, now)
      return [{ kind: 'candidates', candidates: [], peers: input.members }, ...this.#finish()]
    }
    if (input.kind === 'ports') {
      this.#ownMacs = input.ports.map(({ mac }) => mac)
      wire.setPorts(input.ports, now)
    } else if (input.kind === 'trunk') wire.trunkChanged(input.peer, input.up, now)
    else if (input.kind === 'tick') wire.tick(now)
    else if (input.kind === 'leave') wire.leave(now)
    return this.#finish()
  }

  receive(from: HostKey, body: Uint8Array, now: Instant): Effect[] {
    const message = decodeWireMessage(body)
    if (message !== null) this.#wire.receive(from, message, now)
    return this.#finish()
  }

  /** Shortens the delays of the local end by those of the path to the other one. */
  updateDelays(): void {
    const { fabric, trunks, setPathDelays } = this.#parts
    let replaced = noDelays
    if (fabric.farEnd !== null && roundTripOf(this.ends) > 0) {
      const trunk = trunks.byIndex(fabric.farEnd.trunk)
      trunk.paths.measureDelay(trunks.unstalledMs)
      trunks.deadlineChanged()
      const own = this.ends.find(({ mac }) => this.#ownMacs.includes(mac))
      const other = this.ends.find((end) => end !== own)
      replaced = replacedByPath(own ?? noDelays, other ?? noDelays, trunk.baseRoundTripMs)
    }
    for (const port of fabric.ports) setPathDelays(port, replaced)
  }

  /** Applies the state of the wire to the fabric, and returns the effects of an input. */
  #finish(): Effect[] {
    const { self, fabric, trunks } = this.#parts
    const { farEnd, isReady } = this.#wire
    fabric.farEnd = farEnd && { trunk: trunks.toPeer(farEnd.host).index, tag: farEnd.tag }
    this.updateDelays()
    const effects = this.#superseded.splice(0).map((port): Effect => ({ kind: 'superseded', ...port }))
    if (isReady === this.#wasReady) return effects
    this.#wasReady = isReady
    const view = { active: isReady ? self : null, standby: null, term: 1, role: 'edge' } as const
    return [...effects, { kind: 'view', view }]
  }
}
