/** Sends and answers the frames of `violin ping` (frame/ping.ts) for the ports of a worker, and sends their announcements. */
import type { HostKey } from '#core/base/ids.ts'
import { isGroup, macHigh, macNumber } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { type Ping, pingFrameBytes, readPing, writePing } from '#frame/ping.ts'
import type { Buffers } from '../base/buffers.ts'
import type { Command, Report } from '../base/contract.ts'
import type { Lan } from '../lans/lans.ts'
import { isDown, type MachinePorts, type PortEntry } from './ports.ts'

/** Requests that wait for their reply, and replies that wait for the end of a turn. */
const maxPendingPings = 1_024

interface Environment {
  now(): number
  report(report: Report): void
}

/** Forwards a frame as if the machine of the port had sent it. */
type FromPort = (entry: PortEntry, at: number, length: number) => void

export class WorkerPings {
  readonly #buffers: Buffers
  readonly #ports: MachinePorts
  readonly #env: Environment
  readonly #fromPort: FromPort
  /** Requests by id, oldest first. */
  readonly #sent = new Map<number, { readonly atMs: number; readonly isSourceDown: boolean }>()
  /** The fabric still uses its targets when a request arrives, so the reply has to wait. */
  readonly #replies: { readonly entry: PortEntry; readonly ping: Ping }[] = []

  constructor(buffers: Buffers, ports: MachinePorts, env: Environment, fromPort: FromPort) {
    this.#buffers = buffers
    this.#ports = ports
    this.#env = env
    this.#fromPort = fromPort
  }

  /** Sends one request. Reports at once if its port is not open. */
  request(
    { id, lan, source, destination, peer }: Extract<Command, { kind: 'ping' }>,
    trunks: { isRefused(peer: HostKey): boolean }
  ): void {
    if (peer !== undefined && trunks.isRefused(peer))
      return this.#env.report({ kind: 'ping', id, outcome: { kind: 'no-reply' } })
    const entry = [...this.#ports].find((one) => one.lan === lan && one.mac === source)
    if (entry === undefined || entry.claim === null)
      return this.#env.report({ kind: 'ping', id, outcome: { kind: 'no-port' } })
    const [oldest] = this.#sent.keys()
    if (oldest !== undefined && this.#sent.size === maxPendingPings) this.#sent.delete(oldest)
    this.#sent.set(id, { atMs: this.#env.now(), isSourceDown: isDown(entry) })
    this.#send(entry, { id, source: macNumber(source), destination: macNumber(destination), verdict: null })
  }

  /** Handles a frame that the fabric delivers to a port. Ignores flooded copies for other ports. */
  receive({ filter }: Lan, portIndex: number, at: number): void {
    const entry = this.#ports.atIndex(portIndex)
    const { bytes, view } = this.#buffers.memory
    const { id, source, destination, verdict } = readPing(view, at)
    if (entry === null || destination !== macNumber(entry.mac) || isGroup(macHigh(bytes, at + 6))) return
    if (verdict === null) {
      const own = { isDown: isDown(entry), deniedBy: filter?.ruleAgainstPing(source, destination) ?? null }
      if (this.#replies.length < maxPendingPings)
        this.#replies.push({ entry, ping: { id, source: destination, destination: source, verdict: own } })
      return
    }
    const sent = this.#sent.get(id)
    if (sent === undefined) return
    this.#sent.delete(id)
    const { atMs, isSourceDown } = sent
    const rttMs = this.#env.now() - atMs
    this.#env.report({ kind: 'ping', id, outcome: { kind: 'reply', rttMs, isSourceDown, ...verdict } })
  }

  sendReplies(): void {
    if (this.#replies.length === 0) return
    for (const { entry, ping } of this.#replies.splice(0)) this.#send(entry, ping)
  }

  sendFrame(port: number, frame: Uint8Array): void {
    const entry = this.#ports.get(port)
    if (entry === undefined || entry.claim === null || isDown(entry)) return
    const { memory, arenaAt } = this.#buffers
    const at = arenaAt + offloadHeaderBytes
    memory.bytes.fill(0, arenaAt, at).set(frame, at)
    this.#fromPort(entry, at, frame.length)
  }

  /** Uses the area for frames from ports, which is free between their batches. */
  #send(entry: PortEntry, ping: Ping): void {
    const { memory, arenaAt } = this.#buffers
    const at = arenaAt + offloadHeaderBytes
    memory.bytes.fill(0, arenaAt, at + pingFrameBytes)
    writePing(memory.view, at, ping)
    this.#fromPort(entry, at, pingFrameBytes)
  }
}
