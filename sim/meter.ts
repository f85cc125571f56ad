/** Counts the bytes that each host sends and receives, with the headers of Ethernet, IPv4 and all layers above. */

export const meteredParts = ['pings', 'repair', 'trunks', 'gossip'] as const
export type MeteredPart = (typeof meteredParts)[number]

/** Bytes on the wire, from captures of real hosts. Those of TCP include its acknowledgements. */
export const wireBytes = {
  /** A ping of a quiet host with its answer, and one of any other host. */
  quietPing: 270,
  ping: 514,
  /** A request and its answer on a new stream, without their bodies. */
  request: 1_040,
  /** A message of gossipsub without its record, and an announcement of its id. */
  gossip: 380,
  announcement: 370,
  /** The probe of a resting trunk, its answer, and any other control datagram. */
  probe: 109,
  answer: 89,
  control: 130,
  /** Each trunk changes its keys every 2 minutes, with 230 bytes. */
  rekeysPerDay: 165_600,
  /** Each end of a trunk measures the rate of its path once a day. */
  ratesPerDay: 1_020_000
} as const

export class Meter {
  readonly #bytes: Readonly<Record<MeteredPart, Float64Array>>

  constructor(hosts: number) {
    const column = (): Float64Array => new Float64Array(hosts)
    this.#bytes = { pings: column(), repair: column(), trunks: column(), gossip: column() }
  }

  /** Counts bytes between two hosts, at both of them. */
  add(part: MeteredPart, one: number, other: number, bytes: number): void {
    const column = this.#bytes[part]
    column[one] = (column[one] as number) + bytes
    column[other] = (column[other] as number) + bytes
  }

  /** Returns the bytes of each host since the last call. */
  take(part: MeteredPart): number[] {
    const bytes = [...this.#bytes[part]]
    this.#bytes[part].fill(0)
    return bytes
  }
}
