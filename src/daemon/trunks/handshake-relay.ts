/**
 * Exchanges key shares of trunks with hosts that this host does not reach. A third host of the VIOLIN relays the key shares,
 * and its slice relays the datagrams. Before a key share is sent, the sender requests a nonce from the receiver (see
 * relayed-key-share.ts).
 */
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId, Signer, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { Mesh } from '#mesh/contract.ts'
import { shuffled } from '#mesh/connections/redial.ts'
import type { KeyShare } from '#slice/status.ts'
import { jsonProtocol } from '../local/wire.ts'
import {
  isSignedByAuthor,
  nonceRequest,
  proofOf,
  receiptOf,
  type RelayedKeyShare,
  relayedHalf,
  RelayedHalfGuard,
  signHalf
} from './relayed-key-share.ts'

const protocol = jsonProtocol('trunk-by', relayedHalf, relayedHalf)
/** Maximum number of relays to try, one after another. */
const maxRelays = 3

export interface TrunkRelayOptions {
  readonly self: HostId
  readonly signer: Signer
  readonly mesh: Mesh
  readonly log: Log
  /** Returns whether the operator lets this host relay for others. */
  readonly isPermitted: () => boolean
  /** Connects to a host if a trunk to it is up. So a dead host costs no attempt. Throws ViolinError. */
  readonly connectInTrunk: (host: HostId) => Promise<void>
  /** Returns the hosts with which this host may have a trunk. */
  readonly coHosts: (violin: ViolinId) => ReadonlySet<HostId>
  /**
   * Returns this host's key share in answer to the key share that a peer offers. `offered` null: the peer asks this host to send
   * its key share first. Throws ViolinError.
   */
  readonly answer: (violin: ViolinId, offered: KeyShare | null, from: HostId) => Promise<KeyShare | null>
}

export class HandshakeRelay {
  readonly #options: TrunkRelayOptions
  readonly #guard = new RelayedHalfGuard()

  constructor(options: TrunkRelayOptions) {
    this.#options = options
    protocol.serve(options.mesh, (request, from, signal) =>
      request.to === options.self ? this.#answer(request, from) : this.#forward(request, from, signal)
    )
  }

  /** Sends a key share to a peer, and returns the key share in the peer's answer. Throws ViolinError. */
  async exchange(
    violin: ViolinId,
    peer: HostId,
    half: KeyShare | null,
    signal: AbortSignal
  ): Promise<KeyShare | null> {
    const { mesh, coHosts, log } = this.#options
    const relays = [...coHosts(violin)].filter((host) => host !== peer && mesh.isMember(host))
    for (const relay of shuffled(relays).slice(0, maxRelays)) {
      try {
        return await this.#exchangeThrough(relay, { violin, peer, half }, signal)
      } catch (error: unknown) {
        log.debug('trunk key agreement through a relay failed', {
          relay,
          peer,
          reason: errorData(error).message
        })
      }
    }
    throw new ViolinError(
      'nobody-reachable',
      `no relay reaches ${mesh.nameOf(peer)}`,
      'it is retried automatically'
    )
  }

  async #exchangeThrough(
    relay: HostId,
    {
      violin,
      peer,
      half
    }: { readonly violin: ViolinId; readonly peer: HostId; readonly half: KeyShare | null },
    signal: AbortSignal
  ): Promise<KeyShare | null> {
    const { self, signer, mesh } = this.#options
    const send = async (
      sent: KeyShare | null,
      answers: string
    ): Promise<[RelayedKeyShare, RelayedKeyShare]> => {
      const request = signHalf({ violin, from: self, to: peer, half: sent, answers }, signer)
      const answer = await protocol.ask(mesh, relay, request, signal)
      if (answer.violin === violin && answer.from === peer && answer.to === self && isSignedByAuthor(answer))
        return [request, answer]
      throw new ViolinError(
        'refused',
        `${mesh.nameOf(relay)} relayed an answer that ${mesh.nameOf(peer)} did not sign`,
        'it is retried automatically'
      )
    }
    const [, { answers: nonce }] = await send(null, nonceRequest)
    if (nonce === null)
      throw new ViolinError(
        'refused',
        `${mesh.nameOf(relay)} relayed an old answer of ${mesh.nameOf(peer)}`,
        'it is retried automatically'
      )
    const [request, answer] = await send(half, proofOf(nonce, relay))
    if (answer.answers === receiptOf(request)) return answer.half
    throw new ViolinError(
      'refused',
      `${mesh.nameOf(peer)} answered another request`,
      'it is retried automatically'
    )
  }

  /** Relays a request between two members that both may have trunks with this host. A request is relayed only once. */
  async #forward(request: RelayedKeyShare, from: HostId, signal: AbortSignal): Promise<RelayedKeyShare> {
    const { self, mesh, coHosts, isPermitted, connectInTrunk } = this.#options
    const { violin, to } = request
    const hosts = coHosts(violin)
    const mayRelay = isPermitted() && request.from === from && hosts.has(from) && hosts.has(to)
    if (mayRelay) await connectInTrunk(to)
    if (!mayRelay || !mesh.isMember(to))
      throw new ViolinError(
        'refused',
        `${mesh.nameOf(self)} cannot relay from ${mesh.nameOf(from)} to ${mesh.nameOf(to)}`,
        'it is retried automatically'
      )
    return protocol.ask(mesh, to, request, signal)
  }

  async #answer(request: RelayedKeyShare, relay: HostId): Promise<RelayedKeyShare> {
    const { self, signer, mesh, coHosts, answer } = this.#options
    const { violin, from, half: offered } = request
    // Refuse relayed key shares of connected hosts, which can send their key shares directly.
    if (mesh.isMember(from) || !coHosts(violin).has(relay) || !isSignedByAuthor(request))
      throw new ViolinError(
        'refused',
        `${mesh.nameOf(from)} is directly connected, or its signature is invalid`,
        'it is retried automatically'
      )
    const reply = (half: KeyShare | null, answers: string): RelayedKeyShare =>
      signHalf({ violin, from: self, to: from, half, answers }, signer)
    if (!this.#guard.accept(request, relay, performance.now()))
      return reply(null, this.#guard.issue(request, relay, performance.now()))
    return reply(await answer(violin, offered, from), receiptOf(request))
  }
}
