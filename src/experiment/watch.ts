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
  /** The events of the start. Their times would not do, because the clocks of hosts differ. */
  readonly #earlier: ReadonlySet<string>
  #startMs = Date.now()

  private constructor(service: Service, scenario: Scenario, earlier: readonly EventRow[]) {
    this.#service = service
    this.#scenario = scenario
    this.#earlier = new Set(earlier.map(keyOf))
  }

  /** Begins when the VIOLIN runs. */
  static async begin(service: Service, scenario: Scenario): Promise<Watch> {
    return new Watch(service, scenario, await readEvents(service, scenario.topology.name))
  }

  /** Notes that the first step can start. */
  startClock(): void {
    this.#startMs = Date.now()
  }

  async end(): Promise<Observed> {
    const { topology, mayFail } = this.#scenario
    await reportEnds(this.#service, topology.name)
    const events = await readEvents(this.#service, topology.name)
    const all = failuresIn(events.filter((event) => !this.#earlier.has(keyOf(event))))
    const byMachine = Map.groupBy(
      all.filter(({ machine }) => !mayFail.includes(machine)),
      ({ machine }) => machine
    )
    return {
      moments: await momentsOf(this.#service, topology.name, events, this.#startMs),
      failures: [...byMachine.values()].flatMap((own) => own.slice(0, 1))
    }
  }
}

/** Writes the timeline of a VIOLIN that has not started, before its deletion. Only prints its own errors. */
export async function explainStart(
  service: Service,
  { name, topology }: Scenario,
  folder: string,
  startMs: number
): Promise<void> {
  try {
    if (!(await service.list({})).some((one) => one.mine && one.name === topology.name)) return
    const moments = inOrder(
      await momentsOf(service, topology.name, await readEvents(service, topology.name), startMs)
    )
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
