/** Starts the VIOLIN of each run of an experiment, and deletes it after the last one. */
import type { Service } from '#api/contract.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { Topology } from '#core/spec/spec.ts'
import { line, reportLine } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'

/** Time for removing the machines of a run. */
const removalTimeoutMs = 60_000
/** The only vLAN between two runs. A host keeps its slice while it is a candidate for a vSwitch. */
const idleLan = 'between-runs'

export class RunViolin {
  readonly #service: Service
  readonly #lifecycle: Lifecycle
  /** The topology of the latest run; null: the VIOLIN does not exist. */
  #topology: Topology | null = null

  constructor(service: Service) {
    this.#service = service
    this.#lifecycle = new Lifecycle({ service, isCopy: true })
  }

  /**
   * Removes all that the former run has left: machines, volumes, vLANs and faults. Returns whether the empty VIOLIN stays, with
   * the processes of its slices. Throws ViolinError `name-taken`.
   */
  async prepare(next: Topology): Promise<boolean> {
    const former = this.#topology
    if (former !== null && canKeepSlices(former, next) && (await this.#empty(former))) return true
    await this.delete()
    const violins = await this.#service.list({})
    if (violins.some(({ name, mine }) => name === next.name && mine))
      throw new ViolinError(
        'name-taken',
        `${next.name} already exists`,
        `delete it first: violin down ${next.name}`
      )
    return false
  }

  /** Applies the topology, waits until it runs, and returns its warnings. */
  async start(topology: Topology, timeoutMs: number): Promise<string[]> {
    this.#topology = topology
    const warnings: string[] = []
    using progress = new ProgressLine(`applying ${topology.name}`)
    for await (const row of await this.#lifecycle.apply({ topology, wait: true, timeoutMs })) {
      if (row.kind === 'waiting') progress.show(row.text)
      if (row.kind === 'warning' || row.kind === 'done') progress.report(line(row.text))
      if (row.kind === 'warning') warnings.push(row.text)
    }
    return warnings
  }

  /** Only prints its errors, because an earlier error is more important. */
  async delete(): Promise<void> {
    if (this.#topology === null) return
    const { name } = this.#topology
    this.#topology = null
    try {
      await Array.fromAsync(await this.#lifecycle.delete({ name, timeoutMs: removalTimeoutMs }))
    } catch (error: unknown) {
      // A VIOLIN that was refused has never existed.
      if (errorData(error).code !== 'unknown-violin')
        reportLine(`${name} was not deleted: ${errorData(error).message}`)
    }
  }

  /** Applies a topology without machines. Returns false unless all hosts have confirmed it. */
  async #empty({ name, threads }: Topology): Promise<boolean> {
    try {
      const { entities } = await this.#service.show({ name })
      const vswitch = [...new Set(entities.flatMap(({ host }) => host ?? []))]
      const lans = [{ name: idleLan, vswitch }]
      const topology = { name, lans, entities: [], ...(threads !== undefined && { threads }) }
      const rows = await Array.fromAsync(
        await this.#lifecycle.apply({ topology, wait: true, timeoutMs: removalTimeoutMs })
      )
      return rows.every(({ kind }) => kind !== 'warning')
    } catch {
      return false
    }
  }
}

/** Unlike a deletion, the removal of a machine without `keep:` would first copy its changed files to the trash. */
function canKeepSlices(former: Topology, next: Topology): boolean {
  return (
    former.name === next.name &&
    former.threads === next.threads &&
    former.entities.every((entity) => !isMachine(entity) || entity.keep !== undefined)
  )
}
