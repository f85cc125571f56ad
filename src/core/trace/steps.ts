/**
 * Orders the sightings of a request or a reply. The clocks of hosts differ, so no time is used. A frame is the same at
 * both ends of a vLAN, and a machine passes a packet on with the same or the next lower TTL.
 */
import type { Network, Port } from './network.ts'
import type { Direction } from './packet.ts'
import type { EchoSighting, Sighting } from './sighting.ts'

/** Most hops in one direction. A TTL permits 255 routers, and bridges can be between them. */
export const maxHops = 512

/** One frame, from the machine that sent it to the one that it was for. */
export interface Step {
  readonly from: Port
  /** All sightings of the frame. */
  readonly sightings: readonly [EchoSighting, ...EchoSighting[]]
  readonly to: Port | null
  readonly hasArrived: boolean
  readonly followsGap: boolean
}

interface SentFrame {
  readonly from: Port
  readonly sightings: Step['sightings']
  readonly ttl: number
  readonly receivers: readonly Port[]
}

/** Returns the steps of one direction. `first` is the machine at which it begins, if that is known. */
export function orderSteps(
  all: readonly Sighting[],
  direction: Direction,
  first: string | null,
  network: Network
): Step[] {
  const frames = sentFrames(all, direction, network)
  const walk = new Walk(frames, network, answerers(all, direction, network))
  const steps: Step[] = []
  for (let at = first; steps.length < maxHops;) {
    const frame = walk.nextStart(at)
    if (frame === undefined) break
    const [next, ...rest] = walk.from(frame, steps.length)
    const last = steps.at(-1)
    const isContinued = last?.to?.entity === frame.from.entity
    // A machine on a host that was not watched has passed the packet on, so it has received it.
    if (last !== undefined && isContinued) steps[steps.length - 1] = { ...last, hasArrived: true }
    steps.push({ ...next, followsGap: last !== undefined && !isContinued }, ...rest)
    at = steps.at(-1)?.to?.entity ?? null
  }
  return steps
}

/** Groups sightings by frame, the highest TTL first. The copies that a link makes of a frame count as one. */
function sentFrames(all: readonly Sighting[], direction: Direction, { ports }: Network): SentFrame[] {
  const echoes = all.filter((one): one is EchoSighting => one.frame.kind === direction)
  const groups = Map.groupBy(echoes, ({ lan, frame }) =>
    [lan, frame.sourceMac, frame.destinationMac, frame.source, frame.ttl, frame.tunnel?.ttl].join(' ')
  )
  const frames = [...groups.values()].flatMap((group) => {
    const sightings = group as unknown as Step['sightings']
    const { frame } = sightings[0]
    const portsAt = (point: 'sent' | 'received'): Port[] =>
      sightings.flatMap((one) => (one.point === point ? (ports.get(one.port) ?? []) : []))
    // If the sender's host was not watched, the source MAC names the sender: a vLAN drops frames with that of another.
    const from = portsAt('sent')[0] ?? ports.get(frame.sourceMac)
    return from === undefined ? [] : [{ from, sightings, ttl: frame.ttl, receivers: portsAt('received') }]
  })
  return frames.toSorted((a, b) => b.ttl - a.ttl)
}

/** Returns the machines that sent a reply or an error for packets of this direction. */
function answerers(all: readonly Sighting[], direction: Direction, { ports }: Network): ReadonlySet<string> {
  const isAnswer = ({ frame }: Sighting): boolean =>
    frame.kind === 'error' ? frame.about === direction : frame.kind === 'reply' && direction === 'request'
  return new Set(
    all.flatMap((one) => (one.point === 'sent' && isAnswer(one) ? (ports.get(one.port)?.entity ?? []) : []))
  )
}

type Steps = readonly [Step, ...Step[]]

/** Visits each frame once. Hubs and bridges flood frames, so it chooses the branch that leads furthest. */
class Walk {
  readonly #left: Set<SentFrame>
  readonly #bySender: ReadonlyMap<string, readonly SentFrame[]>
  readonly #receivers: ReadonlySet<string>
  readonly #answerers: ReadonlySet<string>
  readonly #ports: Network['ports']

  constructor(frames: readonly SentFrame[], { ports }: Network, answering: ReadonlySet<string>) {
    this.#left = new Set(frames)
    this.#bySender = Map.groupBy(frames, ({ from }) => from.entity)
    this.#receivers = new Set(frames.flatMap(({ receivers }) => receivers.map(({ entity }) => entity)))
    this.#answerers = answering
    this.#ports = ports
  }

  /** Returns a frame that no earlier one explains: of this machine, or else of one that received none. */
  nextStart(entity: string | null): SentFrame | undefined {
    const left = [...this.#left]
    return (
      left.find(({ from }) => from.entity === entity) ??
      left.find(({ from }) => !this.#receivers.has(from.entity)) ??
      left[0]
    )
  }

  /** Returns the steps that begin with a frame. */
  from(frame: SentFrame, depth: number): Steps {
    this.#left.delete(frame)
    const { from, sightings, receivers } = frame
    const owner = this.#ports.get(sightings[0].frame.destinationMac)
    const addressee = owner?.lan === sightings[0].lan ? owner : null
    const step = { from, sightings, followsGap: false }
    let best: Steps = [{ ...step, to: addressee, hasArrived: false }]
    for (const to of new Set(receivers)) {
      const rest = depth + 1 < maxHops ? this.#onward(to.entity, frame.ttl, depth + 1) : []
      const isFor =
        addressee === null ? receivers.length === 1 || this.#answerers.has(to.entity) : to === addressee
      const steps: Steps = [{ ...step, to, hasArrived: true }, ...rest]
      if ((isFor || rest.length > 0) && this.#isFurther(steps, best)) best = steps
    }
    return best
  }

  /** Returns the steps after a machine has received the packet with a TTL. */
  #onward(entity: string, ttl: number, depth: number): readonly Step[] {
    const sent = (this.#bySender.get(entity) ?? []).filter((one) => this.#left.has(one) && one.ttl <= ttl)
    let best: Steps | null = null
    for (const frame of sent) {
      if (frame.ttl !== sent[0]?.ttl || !this.#left.has(frame)) continue
      const steps = this.from(frame, depth)
      if (best === null || this.#isFurther(steps, best)) best = steps
    }
    return best ?? []
  }

  #isFurther(steps: Steps, other: Steps): boolean {
    const a = this.#progress(steps)
    const b = this.#progress(other)
    return (a.map((value, index) => value - (b[index] as number)).find((lead) => lead !== 0) ?? 0) > 0
  }

  /** Returns the criteria by which branches are compared, the strongest first. */
  #progress(steps: Steps): readonly number[] {
    const { sightings, to, hasArrived } = steps.at(-1) as Step
    const { ttl, destinationMac } = sightings[0].frame
    const isAddressee = to?.mac === destinationMac
    const isAnswered = hasArrived && to !== null && this.#answerers.has(to.entity)
    return [-ttl, Number(isAddressee), Number(hasArrived), Number(isAnswered), steps.length]
  }
}
