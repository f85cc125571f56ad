/**
 * Opens `exec`, `console` and `capture` sessions in the slice of this host, or over a mesh stream to another host. The
 * first line of a mesh stream is a request that the owner signed. Session frames then pass through unchanged.
 */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { type CaptureRequest, type SessionRequest } from '#core/base/session.ts'
import { sessionRequest } from '#api/requests.ts'
import { splice } from '#api/splice.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { failSession } from '#process/fail-session.ts'
import { firstLine } from '../local/first-line.ts'
import type { Host } from '../peers/host.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import { RequestVerifier, type SignedRequest, signRequest, signedRequest } from '../peers/owner-request.ts'
import type { Records } from '../records/records.ts'
import type { Slices } from '../slices/slices.ts'

const openTimeoutMs = 5_000

export class Sessions {
  readonly #host: Host
  readonly #records: Records
  readonly #slices: Slices
  readonly #mesh: Mesh
  readonly #verifier: RequestVerifier

  constructor(host: Host, records: Records, slices: Slices, mesh: Mesh) {
    this.#host = host
    this.#records = records
    this.#slices = slices
    this.#mesh = mesh
    this.#verifier = new RequestVerifier(host.identity.id, records)
    mesh.serveStream('session', (stream) => void this.#serve(stream))
  }

  /** Opens a session on `host`; requests to other hosts are signed with this host's owner key. Throws ViolinError. */
  async open(violin: ViolinId, host: HostId, request: SessionRequest | CaptureRequest): Promise<Duplex> {
    if (host === this.#host.identity.id) return this.#openLocal(violin, request)
    const stream = await this.#mesh.openStream(host, 'session', answerTimeout(openTimeoutMs))
    const { identity, ownerKeys } = this.#host
    const { signer } = signingKeyFor(ownerKeys, this.#records.view.violins.get(violin))
    stream.write(`${JSON.stringify(signRequest('session', host, violin, request, identity.mesh, signer))}\n`)
    return stream
  }

  async #openLocal(violin: ViolinId, request: SessionRequest | CaptureRequest): Promise<Duplex> {
    const slice = this.#slices.get(violin)
    if (slice === null) {
      throw new ViolinError(
        'not-running-here',
        `no entity of ${request.violin} runs on this host yet`,
        'see `violin show` for the hosts of its entities'
      )
    }
    // Send the VIOLIN's id, so that a slice can reject a session for another VIOLIN.
    return slice.session({ ...request, violin })
  }

  async #serve(stream: Duplex): Promise<void> {
    try {
      const line = await firstLine(stream, answerTimeout(openTimeoutMs))
      const { violin, request } = this.#verifier.verify('session', parseHeader(line), sessionRequest)
      splice(stream, await this.#openLocal(violin, request))
    } catch (error: unknown) {
      failSession(stream, error)
    }
  }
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
