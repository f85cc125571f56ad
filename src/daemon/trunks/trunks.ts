/**
 * Agrees on trunk sessions. The slices of two hosts create the keys. Their daemons exchange the public key shares over the
 * mesh, which authenticates the sender, and only with hosts that the VIOLIN's record names. The host with the lower id
 * sends its key share first; the other host can request this. Hosts that do not reach each other use a relay
 * (handshake-relay.ts).
 */
import * as z from 'zod'
import { trunkLeaseMs } from '#core/records/renewal.ts'
import { lanMembers } from '#core/run/reconcile.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import { hex256, type HostId, type Signer, type ViolinId } from '#core/base/ids.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { type KeyShare, keyShare } from '#slice/status.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Slice } from '../slices/slice.ts'
import { jsonProtocol } from '../local/wire.ts'
import { withOutsideCandidates } from './outside-candidates.ts'
import type { DatagramRelay } from '../relay/datagram-relay.ts'
import { TrunkStreams } from './trunk-streams.ts'
import { backupUplinkIndexes, TrunkPathFinder } from './trunk-paths.ts'
import { HandshakeRelay } from './handshake-relay.ts'

/**
 * Lifetime of a session after the last agreement of the daemons. It is long, so that slices keep their trunks while a
 * daemon is down.
 */
const authorityMs: number = 24 * 3600 * 1000
const renewalIntervalMs: number = 3600 * 1000
const retryMs = 1_000
/** A slice repeats its request within half of this time, as long as it needs the trunk. */
const requestLifeMs = 60_000
const agreeTimeoutMs = 8_000

const question = z.strictObject({
  violin: z.string().regex(hex256),
  /** Null: the sender asks the peer to send its key share first. */
  half: keyShare.nullable()
})
const reply = z.strictObject({ half: keyShare.nullable() })
const protocol = jsonProtocol('trunk', question, reply)

interface TrunkAgreementOptions extends HostParts<'records' | 'slices' | 'mesh' | 'log'> {
  readonly self: HostId
  /** The host's key. */
  readonly signer: Signer
  readonly relay: DatagramRelay
  /** Returns whether the operator lets this host relay for others. */
  readonly relays: () => boolean
  /** Returns whether the operator lets trunks try an address that a peer announces. */
  readonly mayProbe: (ip: string) => boolean
  /** Returns whether a host is dead, and not worth a search through other hosts. */
  readonly isAwaited: (host: HostId) => boolean
  /** Returns the factor for delays. */
  readonly slowdown: () => number
  /** Connects to a host in the background. */
  readonly connect: (host: HostId) => void
  /** Connects to a host. Throws ViolinError. */
  readonly connectNow: (host: HostId) => Promise<void>
}

export class TrunkAgreement {
  readonly streams: TrunkStreams
  readonly #options: TrunkAgreementOptions
  readonly #relay: HandshakeRelay
  readonly #paths: TrunkPathFinder
  readonly #wanted = new Map<
    string,
    { readonly violin: ViolinId; readonly peer: HostId; readonly at: number }
  >()
  readonly #agreeing = new Set<string>()
  readonly #timer: NodeJS.Timeout
  readonly #renewal: NodeJS.Timeout

  constructor(options: TrunkAgreementOptions) {
    this.#options = options
    const { self, signer, mesh, relay, log } = options
    protocol.serve(mesh, async ({ violin, half }, from) => ({
      half: await this.#answer(violin as ViolinId, half, from)
    }))
    this.streams = new TrunkStreams({
      slices: options.slices,
      accepts: (violin, host) => this.#coHosts(violin).has(host),
      onStream: (stream, from) => mesh.acceptInTrunk(stream, from)
    })
    mesh.useTrunks((peer) => this.streams.open(peer))
    this.#relay = new HandshakeRelay({
      self,
      signer,
      mesh,
      log,
      isPermitted: options.relays,
      connectInTrunk: async (host) => {
        if (this.streams.reaches(host)) await options.connectNow(host)
      },
      coHosts: (violin) => this.#coHosts(violin),
      answer: (violin, offered, from) => this.#answer(violin, offered, from)
    })
    this.#paths = new TrunkPathFinder({
      self,
      mesh,
      relay,
      log,
      slices: this.#options.slices,
      isQuiet: () => options.records.isQuiet,
      isAwaited: options.isAwaited,
      mayProbe: options.mayProbe,
      slowdown: options.slowdown,
      isCoHost: (violin, host) => this.#coHosts(violin).has(host),
      authorityMs: (peer) => this.#authorityMs(peer)
    })
    mesh.on((event) => {
      if (event.kind !== 'member-connected') return
      this.#retry(event.peer)
      this.#paths.memberConnected(event.peer)
    })
    this.#timer = setInterval(() => this.#retry(null), retryMs)
    this.#renewal = setInterval(() => this.#renewAll(), renewalIntervalMs)
  }

  /** Agrees on a session that a slice requests. */
  want(violin: ViolinId, peer: HostId): void {
    this.#wanted.set(`${violin} ${peer}`, { violin, peer, at: performance.now() })
    this.#try(violin, peer, !this.#options.isAwaited(peer))
  }

  /** Ends all sessions at once; the slices request new ones. */
  endSessions(): void {
    for (const slice of this.#options.slices.all())
      for (const peer of this.#coHosts(slice.violin))
        slice.call('trunkRenew', { peer, authForMs: 0 }).catch((error: unknown) => {
          this.#options.log.debug('ending a trunk session failed', { peer, reason: errorData(error).message })
        })
  }

  /** Agrees on a new session for each trunk. The former session carries the frames until then. */
  replaceSessions(): void {
    for (const slice of this.#options.slices.all())
      slice.call('status', {}).then(
        ({ trunks }) => {
          for (const { peer } of trunks) this.want(slice.violin, peer)
        },
        (error: unknown) =>
          this.#options.log.debug('replacing trunk sessions failed', { reason: errorData(error).message })
      )
  }

  /** Handles a slice's report about its path to a peer. */
  pathChanged(violin: ViolinId, peer: HostId, isDirect: boolean): void {
    this.#paths.pathChanged(violin, peer, isDirect)
  }

  close(): void {
    this.streams.close()
    this.#paths.close()
    clearInterval(this.#timer)
    clearInterval(this.#renewal)
  }

  /**
   * Extends the sessions with connected hosts that the records still name. Agrees on new sessions with the hosts that
   * are not connected.
   */
  #renewAll(): void {
    for (const slice of this.#options.slices.all())
      this.#renew(slice).catch((error: unknown) => {
        this.#options.log.debug('renewing trunks failed', { reason: errorData(error).message })
      })
  }

  /** An edge of a large vLAN has trunks to few of its hosts, and must not ask the others through relays. */
  async #renew(slice: Slice): Promise<void> {
    const { trunks } = await slice.call('status', {})
    const coHosts = this.#coHosts(slice.violin)
    const renewals = trunks.map(async ({ peer }) => {
      if (!coHosts.has(peer)) return
      if (!this.#options.mesh.isMember(peer)) return this.#try(slice.violin, peer, true)
      await slice.call('trunkRenew', { peer, authForMs: this.#authorityMs(peer) })
    })
    await Promise.all(renewals)
  }

  /** Retries all open requests, or those for one peer. */
  #retry(peer: HostId | null): void {
    for (const [key, request] of this.#wanted)
      if (performance.now() - request.at > requestLifeMs) this.#wanted.delete(key)
      else if (peer === null || request.peer === peer) this.#try(request.violin, request.peer, false)
  }

  /** Agrees on a session with a peer if it is connected. `mayRelay`: uses a relay if it is not connected. */
  #try(violin: ViolinId, peer: HostId, mayRelay: boolean): void {
    const key = `${violin} ${peer}`
    if (!this.#coHosts(violin).has(peer) || this.#options.slices.get(violin) === null) {
      this.#wanted.delete(key)
      return
    }
    if (this.#agreeing.has(key) || !(mayRelay || this.#options.mesh.isMember(peer))) return
    this.#options.connect(peer)
    this.#agreeing.add(key)
    this.#agree(violin, peer)
      .then(
        () => this.#wanted.delete(key),
        (error: unknown) =>
          this.#options.log.debug('trunk key agreement failed', {
            violin,
            peer,
            reason: errorData(error).message
          })
      )
      .finally(() => this.#agreeing.delete(key))
  }

  async #agree(violin: ViolinId, peer: HostId): Promise<void> {
    const signal = answerTimeout(agreeTimeoutMs)
    if (peer < this.#options.self) {
      await this.#exchange(violin, peer, null, signal)
      return
    }
    const slice = this.#options.slices.get(violin)
    if (slice === null) return
    const ownHalf = await slice.createKeyShare(peer, null)
    const half = await this.#exchange(violin, peer, ownHalf, signal)
    if (half === null)
      throw new ViolinError(
        'refused',
        `${this.#options.mesh.nameOf(peer)} did not answer the trunk key agreement`,
        'it is retried automatically'
      )
    this.#paths.joined(violin, peer, ownHalf, half)
    await slice.call('trunkJoin', {
      peer,
      ownIndex: ownHalf.index,
      half: this.#withOutside(peer, half),
      authUntilMs: this.#authorityMs(peer),
      backupUplinks: backupUplinkIndexes()
    })
  }

  /** Sends a key share to a peer, and returns the key share in the peer's answer. Throws ViolinError. */
  async #exchange(
    violin: ViolinId,
    peer: HostId,
    half: KeyShare | null,
    signal: AbortSignal
  ): Promise<KeyShare | null> {
    if (!this.#options.mesh.isMember(peer)) return this.#relay.exchange(violin, peer, half, signal)
    return (await protocol.ask(this.#options.mesh, peer, { violin, half }, signal)).half
  }

  /**
   * Returns this host's key share in answer to the key share that a peer offers. `offered` null: the peer asks this host to send
   * its key share first.
   */
  async #answer(violin: ViolinId, offered: KeyShare | null, from: HostId): Promise<KeyShare | null> {
    const slice = this.#options.slices.get(violin)
    if (slice === null || !this.#coHosts(violin).has(from)) {
      throw new ViolinError(
        'not-running-here',
        'the two hosts share no trunk of this VIOLIN',
        'it is retried automatically'
      )
    }
    if (offered === null) {
      if (this.#options.self < from) this.want(violin, from)
      return null
    }
    const ownHalf = await slice.createKeyShare(from, offered)
    this.#paths.joined(violin, from, ownHalf, offered)
    await slice.call('trunkJoin', {
      peer: from,
      ownIndex: ownHalf.index,
      half: this.#withOutside(from, offered),
      authUntilMs: this.#authorityMs(from),
      backupUplinks: backupUplinkIndexes()
    })
    return ownHalf
  }

  /** Adds the announced addresses of a peer's record to its key share, and removes the forbidden ones. */
  #withOutside(peer: HostId, half: KeyShare): KeyShare {
    const { records, mayProbe } = this.#options
    const { candidates } = withOutsideCandidates(half, records.view.members.get(peer)?.body.addresses ?? [])
    return { ...half, candidates: candidates.filter(({ ip }) => mayProbe(ip)) }
  }

  /**
   * Returns the remaining lifetime of a trunk. It ends when the membership of either host ends, and at most a day after
   * the last agreement.
   */
  #authorityMs(peer: HostId): number {
    const { members } = this.#options.records.view
    const ends = [peer, this.#options.self].flatMap((host) => members.get(host)?.membershipEndsAt ?? [])
    return trunkLeaseMs(ends, authorityMs, this.#options.records.now)
  }

  /** Returns the hosts that may have a trunk with this host, because the record assigns both to the same vLAN. */
  #coHosts(violin: ViolinId): ReadonlySet<HostId> {
    const spec = this.#options.records.view.violins.get(violin)?.spec ?? null
    const hosts = new Set<HostId>()
    for (const lan of spec?.lans ?? []) {
      const members = lanMembers(spec as NonNullable<typeof spec>, lan.name)
      if (members.includes(this.#options.self)) for (const host of members) hosts.add(host)
    }
    hosts.delete(this.#options.self)
    for (const revoked of this.#options.records.membership.revokedAmong(hosts)) hosts.delete(revoked)
    return hosts
  }
}
