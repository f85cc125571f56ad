/** Collects what the VIOLIN of a run reports about itself, and judges its machines by that. */
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { EventRow } from '#api/results.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import { reportEnds } from '#client/lifecycle/report-ends.ts'
import { errorData } from '#core/base/errors.ts'
import { failuresIn } from '#core/status/failures.ts'
import { pageOf } from '#plot/page.ts'
import { makeFolder } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import type { Scenario } from '#topology/scenario/scenario.ts'
import { type Observed, resultNames } from './results.ts'
import { inOrder, momentsOf, readEvents, timelineLines, timelineTable } from './timeline.ts'

const keyOf = ({ host, at }: EventRow): string => `${host} ${at}`

export class Watch {
  readonly #service: Service
  readonly #scenario: Scenario
  /** The events of former runs. Their times would not do, because the clocks of hosts differ. */
  readonly #ofFormerRuns: ReadonlySet<string>
  #ofStart: ReadonlySet<string> = new Set()
  #startMs = Date.now()

  constructor(service: Service, scenario: Scenario, former: readonly EventRow[]) {
    this.#service = service
    this.#scenario = scenario
    this.#ofFormerRuns = new Set(former.map(keyOf))
  }

  /** Notes that the VIOLIN runs. */
  async begin(): Promise<void> {
    this.#ofStart = new Set((await this.#events()).map(keyOf))
  }

  /** Notes that the first step can start. */
  startClock(): void {
    this.#startMs = Date.now()
  }

  async end(): Promise<Observed> {
    const { topology, mayFail } = this.#scenario
    await reportEnds(this.#service, topology.name)
    const events = await this.#events()
    const all = failuresIn(events.filter((event) => !this.#ofStart.has(keyOf(event))))
    const byMachine = Map.groupBy(
      all.filter(({ machine }) => !mayFail.includes(machine)),
      ({ machine }) => machine
    )
    return {
      moments: await momentsOf(this.#service, topology.name, events, this.#startMs),
      failures: [...byMachine.values()].flatMap((own) => own.slice(0, 1))
    }
  }

  /** Writes the timeline of a VIOLIN that has not started, before its deletion. Only prints its own errors. */
  async explainStart(folder: string): Promise<void> {
    const service = this.#service
    const { name, topology } = this.#scenario
    try {
      if (!(await service.list({})).some((one) => one.mine && one.name === topology.name)) return
      const moments = inOrder(await momentsOf(service, topology.name, await this.#events(), this.#startMs))
      // Logs can have secrets.
      await makeFolder(folder, 0o700)
      await writeUserFile(join(folder, resultNames.timeline), timelineLines(moments))
      await writeUserFile(
        join(folder, resultNames.page),
        pageOf(`${name} did not start`, timelineTable(moments))
      )
      reportLine(`the events and logs of the start are in ${join(folder, resultNames.page)}`)
    } catch (error: unknown) {
      reportLine(`the events and logs of the start are lost: ${errorData(error).message}`)
    }
  }

  async #events(): Promise<EventRow[]> {
    const all = await readEvents(this.#service, this.#scenario.topology.name)
    return all.filter((event) => !this.#ofFormerRuns.has(keyOf(event)))
  }
}
