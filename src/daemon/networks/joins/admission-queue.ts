/** Signs the admissions to this owner's private networks in batches. */
import { setTimeout } from 'node:timers/promises'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  admissionPauseMs,
  type Admissions,
  type Applicant,
  withAdmissions
} from '#core/networks/admissions.ts'
import { entryOf, withoutAttachedHosts } from '#core/layout/networks.ts'
import { directRecipients } from '#core/records/holders.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec } from '#core/spec/spec.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Peers } from '../../peers/peers.ts'
import type { Records } from '../../records/records.ts'
import type { ViolinEditor } from '../../violins/editor.ts'

/** Time for which an answer waits until the connected members have the version. Slower ones get it later. */
const sendTimeoutMs = 6_000

/** Result of adding a host to a network. */
export interface Admitted {
  /** The host's name in the network. */
  readonly entity: string
  /** First version of the record that contains the host. */
  readonly version: number
}

interface Parts {
  readonly self: HostId
  readonly records: Records
  readonly peers: Peers
  readonly changes: ViolinEditor
}

interface Waiting extends PromiseWithResolvers<Admitted> {
  readonly applicant: Applicant
}

export class AdmissionQueue {
  readonly #parts: Parts
  /** The next batch of each network whose last batch or pause has not ended. */
  readonly #queues = new Map<ViolinId, Waiting[]>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Attaches a host to a network of this owner, or changes its routes there. Throws ViolinError. */
  admit(id: ViolinId, applicant: Applicant): Promise<Admitted> {
    const waiting = { applicant, ...Promise.withResolvers<Admitted>() }
    const queue = this.#queues.get(id)
    if (queue === undefined) void this.#drain(id, [waiting])
    else queue.push(waiting)
    return waiting.promise
  }

  async #drain(id: ViolinId, queue: Waiting[]): Promise<void> {
    this.#queues.set(id, queue)
    while (queue.length > 0) {
      await this.#sign(id, queue.splice(0))
      const spec = this.#parts.records.view.violins.get(id)?.spec ?? null
      if (spec !== null) await setTimeout(admissionPauseMs(spec), null, { ref: false })
    }
    this.#queues.delete(id)
  }

  /** Answers all requests of a batch; never rejects. */
  async #sign(id: ViolinId, batch: readonly Waiting[]): Promise<void> {
    const { changes, records, peers, self } = this.#parts
    const before = records.view.violins.get(id)
    const applicants = batch.map(({ applicant }) => applicant)
    let refusals: Admissions['refusals'] = new Map()
    try {
      const violin = await changes.change(id, (spec) => {
        const remaining = withoutAttachedHosts(spec, (host) => peers.isFormerMember(host))
        const admissions = withAdmissions(remaining, applicants, self)
        refusals = admissions.refusals
        return admissions.spec
      })
      await this.#send(violin, before, applicants)
      for (const { applicant, resolve, reject } of batch) {
        const entity = entryOf(violin.signedSpec as Spec, applicant.host)?.name ?? applicant.name
        if (refusals.has(applicant)) reject(refusals.get(applicant))
        else resolve({ entity, version: violin.version })
      }
    } catch (error: unknown) {
      // One host can prevent a version, as one of a release that cannot read it does.
      if (batch.length > 1) for (const one of batch) await this.#sign(id, [one])
      else batch[0]?.reject(error)
    }
  }

  /** Sends a version to its holders, and waits only for the connected ones. */
  async #send(
    violin: ViolinView,
    before: ViolinView | undefined,
    applicants: readonly Applicant[]
  ): Promise<void> {
    const { records, peers, self } = this.#parts
    const changed =
      before?.hash === violin.hash ? [] : directRecipients(violin, before?.holders ?? null, self)
    const admitted = applicants
      .map(({ host }) => host)
      .filter((host) => host !== self && violin.holders.has(host))
    const signal = answerTimeout(sendTimeoutMs)
    const sending = [...new Set([...admitted, ...changed])].map(async (host) => {
      if (peers.isConnected(host)) await records.sync.run(host, [violin.id], signal)
      // Each new connection begins with an exchange of records.
      else if (peers.stateOf(host) !== 'dead' && !peers.isFormerMember(host))
        peers.connect(host).catch(() => undefined)
    })
    await Promise.allSettled(sending)
  }
}
