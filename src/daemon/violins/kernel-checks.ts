/** Asks the hosts of machines which kernel features they lack, for the warnings of `plan` and `apply`. */
import * as z from 'zod'
import type { HostId } from '#core/base/ids.ts'
import { type KernelGaps, kernelNeedsOf, kernelWarnings } from '#core/run/kernel-needs.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { kernelImageName } from '#core/spec/image.ts'
import { kernelFeatures } from '#core/spec/kernel-features.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Mesh } from '#mesh/contract.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Images } from '../images/images.ts'
import { readLabScripts } from './lab-scripts.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { Host } from '../peers/host.ts'
import { probeKernel } from '../peers/kernel-probe.ts'
import type { Peers } from '../peers/peers.ts'

const answerTimeoutMs = 10_000
/** Time for which the result of a probe answers further questions, so that members cannot start probes at any rate. */
const reuseMs = 5_000

const names = z.array(z.string().max(32)).max(256)
const kernelProtocol = jsonProtocol(
  'kernel-gaps',
  z.strictObject({}),
  z.strictObject({ netns: names, uml: names, hasBuiltKernel: z.boolean() })
)

interface Parts {
  readonly host: Host
  readonly mesh: Mesh
  readonly peers: Pick<Peers, 'nameOf'>
  readonly images: Pick<Images, 'findByName'>
}

export class KernelChecks {
  readonly #parts: Parts
  #probed: { readonly atMs: number; readonly missing: Promise<readonly string[]> } | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    kernelProtocol.serve(parts.mesh, () => this.#localGaps())
  }

  /** Returns the warnings. A host that does not answer causes none. */
  async warningsOf(
    entities: readonly SpecEntity[],
    hostOf: (entity: SpecEntity) => HostId,
    labFolder?: string
  ): Promise<string[]> {
    const own = entities.map((entity) => ({ entity, id: hostOf(entity), needs: kernelNeedsOf(entity) }))
    const files = labFolder === undefined ? [] : await readLabScripts(labFolder)
    const ofScripts = new Map(
      [...kernelNeedsOf({ run: '', files })].filter(([name]) => !own.some(({ needs }) => needs.has(name)))
    )
    // A script can enter any machine, so one `netns` machine stands for all of its host.
    const entered = new Map(
      own.flatMap(({ entity, id }) => (isNamespace(entity) ? [[id, entity] as const] : []))
    )
    const needing = [
      ...own,
      ...Array.from(entered, ([id, entity]) => ({
        id,
        entity: { ...entity, name: 'a script of the lab' },
        needs: ofScripts
      }))
    ].filter(({ needs }) => needs.size > 0)
    const placed = Array.from(
      Map.groupBy(needing, ({ id }) => id),
      async ([id, machines]) => {
        const gaps = await this.#gapsOf(id).catch(() => null)
        const host = this.#parts.peers.nameOf(id)
        return gaps === null ? [] : machines.map((machine) => ({ ...machine, host, gaps }))
      }
    )
    return kernelWarnings((await Promise.all(placed)).flat())
  }

  #gapsOf(id: HostId): Promise<KernelGaps> {
    const { host, mesh } = this.#parts
    return id === host.identity.id
      ? this.#localGaps()
      : kernelProtocol.ask(mesh, id, {}, answerTimeout(answerTimeoutMs))
  }

  async #localGaps(): Promise<KernelGaps> {
    const { host, images } = this.#parts
    if (this.#probed === null || performance.now() - this.#probed.atMs > reuseMs) {
      const missing = host.missingDrivers().has('netns') ? Promise.resolve([]) : probeKernel().catch(() => [])
      this.#probed = { atMs: performance.now(), missing }
    }
    const netns = await this.#probed.missing
    const hasBuiltKernel = (await images.findByName([kernelImageName])).size > 0
    const uml = Object.entries(kernelFeatures).flatMap(([name, { needsBuiltKernel }]) =>
      needsBuiltKernel === true && !hasBuiltKernel ? [name] : []
    )
    return { netns, uml, hasBuiltKernel }
  }
}
