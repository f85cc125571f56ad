/**
 * Performs planned handoffs of vSwitches. Asks the local slice if its vSwitch is active; otherwise sends a request that
 * the owner signed to the host with the active vSwitch.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import { RequestVerifier, signRequest, signedRequest } from '../peers/owner-request.ts'
import { jsonProtocol } from '../local/wire.ts'

/** Time limit for a handoff on another host. It exceeds that of the slice, whose error is more precise. */
const handoffTimeoutMs = 20_000
const pinTries = 20
const pinPauseMs = 250

const handoffRequest = z.strictObject({ lan: z.string().max(256), to: z.string().max(128).nullable() })
const handoffResult = z.strictObject({ active: z.string(), term: z.number() })
const protocol = jsonProtocol('handoff', signedRequest, handoffResult)

/** The active vSwitch after a handoff. */
export interface HandoffResult {
  readonly active: HostId
  readonly term: number
}

type HandoffsParts = HostParts<'host' | 'records' | 'slices' | 'peers' | 'mesh'>

export class Handoffs {
  readonly #parts: HandoffsParts

  constructor(parts: HandoffsParts) {
    this.#parts = parts
    const verifier = new RequestVerifier(parts.host.identity.id, parts.records)
    protocol.serve(parts.mesh, async (signed, from) => {
      const { violin, request } = verifier.verify('handoff', signed, handoffRequest, {
        host: from,
        needs: 'owner'
      })
      return this.handoffHere(violin, request.lan, request.to as HostId | null)
    })
  }

  /** Hands over a vSwitch that is active on this host; `to` null: to the next candidate. Throws ViolinError. */
  async handoffHere(violin: ViolinId, lan: string, to: HostId | null): Promise<HandoffResult> {
    const { slices, peers } = this.#parts
    const slice = slices.get(violin)
    if (slice === null)
      throw new ViolinError(
        'not-running-here',
        'no machine of the VIOLIN runs on this host',
        'see `violin show`'
      )
    try {
      return await slice.call('handoff', { lan, to })
    } catch (error: unknown) {
      if (to === null || errorData(error).code !== 'timeout') throw error
      throw new ViolinError(
        'timeout',
        `${peers.nameOf(to)} has not taken over the vSwitch of ${lan}`,
        'check that host with `violin show NAME`, and try again'
      )
    }
  }

  /**
   * Hands over a vSwitch that is active on another host, with a request signed by this host's owner key. Throws
   * ViolinError.
   */
  async handoffAt(active: HostId, violin: ViolinId, lan: string, to: HostId | null): Promise<HandoffResult> {
    const { host, records } = this.#parts
    const { id, mesh } = host.identity
    if (active === id) return this.handoffHere(violin, lan, to)
    await this.#parts.peers.connect(active)
    const { signer } = signingKeyFor(host.ownerKeys, records.view.violins.get(violin))
    const signed = signRequest('handoff', active, violin, { lan, to }, mesh, signer)
    const result = await protocol.ask(this.#parts.mesh, active, signed, AbortSignal.timeout(handoffTimeoutMs))
    return { active: result.active as HostId, term: result.term }
  }

  /** Keeps a vSwitch on the host that has just got it. Throws ViolinError. */
  async pin(active: HostId, violin: ViolinId, lan: string): Promise<void> {
    // The former active reports a handoff before its last beat has reached the successor.
    for (let triesLeft = pinTries - 1; ; triesLeft--) {
      try {
        await this.handoffAt(active, violin, lan, active)
        return
      } catch (error: unknown) {
        if (triesLeft === 0 || errorData(error).code !== 'refused') throw error
      }
      await sleep(pinPauseMs)
    }
  }
}
