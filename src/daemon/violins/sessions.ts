/**
 * Opens `exec`, `console`, `capture` and `logs` sessions on this host, or over a mesh stream to another host. The
 * first line of a mesh stream is a request that the owner signed. Session frames then pass through unchanged.
 */
import { type Duplex, finished } from 'node:stream'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import { type Limits, ownerRefusal } from '#core/layout/limits.ts'
import { hostAsOwner } from '#core/records/sharing/access.ts'
import { type Actor, isCreatorKey, may } from '#core/records/sharing/rights.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { LogsRequest } from '#core/base/session.ts'
import { machineFault, sessionRequest } from '#api/requests.ts'
import { splice } from '#api/splice.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { SliceSessionRequest } from '#slice/contract.ts'
import type { StoredLogs } from '../files/stored-logs.ts'
import { firstLine } from '../local/first-line.ts'
import type { Host } from '../peers/host.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { assertRenewed, assertUpgraded } from '../peers/older-host.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import { RequestVerifier, type SignedRequest, signRequest, signedRequest } from '../peers/owner-request.ts'
import type { Records } from '../records/records.ts'
import type { Slices } from '../slices/slices.ts'
import { sendLogs } from './log-stream.ts'

const openTimeoutMs = 5_000
/** Time for a host that has lost its right to read the reason. */
const closeTimeoutMs = 1_000

const peerRequest: z.ZodType<SliceSessionRequest | LogsRequest> = z.union([
  sessionRequest,
  z.strictObject({ violin: z.string().max(256), entity: z.string().max(256), fault: machineFault }),
  z.strictObject({
    violin: z.string().max(256),
    probeMark: z.union([z.int().min(1).max(255), z.literal('tcp')])
  }),
  z.strictObject({
    violin: z.string().max(256),
    logs: z.strictObject({
      machine: z.string().max(256).exactOptional(),
      tail: z.int().nonnegative().exactOptional(),
      afterUs: z.int().nonnegative().exactOptional(),
      follow: z.boolean()
    })
  })
])

interface SessionsParts extends HostParts<'host' | 'records' | 'slices' | 'mesh'> {
  readonly logs: StoredLogs
}

export class Sessions {
  readonly #host: Host
  readonly #records: Records
  readonly #slices: Slices
  readonly #logs: StoredLogs
  readonly #mesh: Mesh
  readonly #verifier: RequestVerifier
  readonly #limits: () => Limits

  constructor({ host, records, slices, mesh, logs }: SessionsParts, limits: () => Limits) {
    this.#logs = logs
    this.#limits = limits
    this.#host = host
    this.#records = records
    this.#slices = slices
    this.#mesh = mesh
    this.#verifier = new RequestVerifier(host.identity.id, records)
    mesh.serveStream('session', (stream, from) => void this.#serve(stream, from))
  }

  /** Opens a session on `host`; requests to other hosts are signed with this host's owner key. Throws ViolinError. */
  async open(violin: ViolinId, host: HostId, request: SliceSessionRequest): Promise<Duplex> {
    return host === this.#host.identity.id
      ? this.#openLocal(violin, request)
      : this.openRemote(violin, host, request)
  }

  async openRemote(
    violin: ViolinId,
    host: HostId,
    request: SliceSessionRequest | LogsRequest
  ): Promise<Duplex> {
    const lacks = lackOfPreviousRelease(request)
    if (lacks !== null) assertUpgraded(this.#records, host, lacks)
    const stream = await this.#mesh.openStream(host, 'session', answerTimeout(openTimeoutMs))
    const { identity, ownerKeys } = this.#host
    const { signer } = signingKeyFor(ownerKeys, this.#records.view.violins.get(violin))
    stream.write(`${JSON.stringify(signRequest('session', host, violin, request, identity.mesh, signer))}\n`)
    return stream
  }

  async #openLocal(violin: ViolinId, request: SliceSessionRequest): Promise<Duplex> {
    const slice = this.#slices.get(violin)
    if (slice === null) {
      throw new ViolinError(
        'not-running-here',
        `no machine of ${request.violin} runs on this host yet`,
        'see `violin show` for the hosts of its machines'
      )
    }
    const lacks = lackOfPreviousRelease(request)
    if (lacks !== null) assertRenewed(slice, request.violin, this.#host.identity.name, lacks)
    // Send the VIOLIN's id, so that a slice can reject a session for another VIOLIN.
    return slice.session({ ...request, violin })
  }

  async #serve(stream: Duplex, from: HostId): Promise<void> {
    try {
      const line = await firstLine(stream, answerTimeout(openTimeoutMs))
      const signed = parseHeader(line)
      const sender = { host: from, needs: 'operator' } as const
      const { violin, request } = this.#verifier.verify('session', signed, peerRequest, sender)
      const current = this.#records.view.violins.get(violin) as ViolinView
      const key = signed.owner as PublicKey
      this.#assertPermitted(current, from, key)
      if ('logs' in request) {
        this.#watchRight(stream, current, { host: from, keys: [key] }, () => stream.destroy())
        return await this.#sendLogs(stream, violin, request)
      }
      const session = await this.#openLocal(violin, request)
      splice(stream, session)
      this.#watchRight(stream, current, { host: from, keys: [key] }, () => {
        // Only the session of an entity arrives in whole frames, so that another frame can follow.
        if ('entity' in request) cutOff(stream, session, request.violin)
        else stream.destroy()
      })
    } catch (error: unknown) {
      failSession(stream, error)
    }
  }

  #sendLogs(stream: Duplex, violin: ViolinId, request: LogsRequest): Promise<void> {
    const closed = new AbortController()
    finished(stream.resume(), { writable: false }, () => closed.abort())
    return sendLogs(stream, this.#logs.read(violin, request, closed.signal))
  }

  /** Throws ViolinError if this host's settings exclude a host. */
  #assertPermitted(violin: ViolinView, host: HostId, key: PublicKey): void {
    const { view } = this.#records
    const unjailedOn = this.#slices.isUnjailed(violin.id) ? this.#host.identity.id : undefined
    if (
      !isCreatorKey(violin, view, key) &&
      ownerRefusal({ ...hostAsOwner(violin, view, host), unjailedOn }, this.#limits()) !== null
    )
      throw new ViolinError(
        'refused',
        `the settings of ${this.#host.identity.name} do not permit this host`,
        'ask its operator, or move the machine to another host'
      )
  }

  /** Calls `onLost` once if a host loses its right while its stream is open. */
  #watchRight(stream: Duplex, violin: ViolinView, actor: Actor, onLost: () => void): void {
    if (stream.destroyed) return
    const check = (): void => {
      const { view } = this.#records
      const current = view.violins.get(violin.id)
      // The record of a revoked host is missing until another host with the same key has signed it again.
      const hasRight =
        current === undefined
          ? actor.keys.some((key) => isCreatorKey(violin, view, key))
          : may(current, view, actor, 'operator')
      if (hasRight) return
      unlisten()
      onLost()
    }
    const unlisten = this.#records.onChange(check)
    stream.once('close', unlisten)
    check()
  }
}

/** Returns why the previous release cannot serve a request, in the words of the gate; null: it can. */
function lackOfPreviousRelease(request: SliceSessionRequest | LogsRequest): string | null {
  if ('fault' in request) return 'accepts no faults from this release'
  if ('user' in request) return 'runs commands only as root'
  return 'freeze' in request ? 'accepts no freezes from this release' : null
}

/** Stops the traffic of a session at once, and sends the reason. */
function cutOff(stream: Duplex, session: Duplex, violin: string): void {
  stream.unpipe(session).resume()
  session.unpipe(stream)
  failSession(
    stream,
    new ViolinError(
      'not-owner',
      `the session ended: this host's role in ${violin} was withdrawn, or its key was revoked`,
      'see `violin events`, and ask an owner for a new role'
    )
  )
  setTimeout(() => stream.destroy(), closeTimeoutMs).unref()
}

function parseHeader(line: string): SignedRequest {
  try {
    return signedRequest.parse(JSON.parse(line))
  } catch (error: unknown) {
    throw new ViolinError(
      'refused',
      'the session started without a valid request',
      'run the same release of violin on both hosts',
      { cause: error }
    )
  }
}
