/** Decides where and how a service runs, from `x-violin:` and from the defaults of the caller. */
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { FileSettings } from '#topology/schema.ts'
import type { Copied } from './draft.ts'
import type { Project, Service } from './project.ts'

export interface PlacingOptions {
  /** The host of the services that name none; null: the topology names none for them. */
  readonly host: string | null
  /** Returns the driver of a machine whose file names none. */
  readonly driverOf: (machine: string, on: string | null | undefined) => MachineDriver
}

export class Placing {
  readonly #project: Project
  readonly #options: PlacingOptions

  constructor(project: Project, options: PlacingOptions) {
    this.#project = project
    this.#options = options
  }

  /** Returns a keyword that the user has written for a service, or for all machines. */
  written({ extension }: Service, word: keyof FileSettings): Copied | undefined {
    return withValue(extension[word]) ?? withValue(this.#project.extension.defaults?.entries[word])
  }

  /** Such a service asks for other hosts, and can therefore have no kept files. */
  failsOver(service: Service): boolean {
    return (
      this.written(service, 'restart')?.text === 'failover' || this.written(service, 'snapshot') !== undefined
    )
  }

  keeps(service: Service): boolean {
    const written = this.written(service, 'keep')
    return written === undefined ? !this.failsOver(service) : written.text !== 'false'
  }

  /** Returns undefined if placement chooses the host. */
  hostOf(service: Service): string | null | undefined {
    const { near, apart } = service.extension
    const isPlaced = this.failsOver(service) || near !== undefined || apart !== undefined
    return this.written(service, 'on')?.text ?? (isPlaced ? undefined : this.#options.host)
  }

  driverOf(service: Service, machine: string): Copied | MachineDriver {
    return (
      this.written(service, 'driver') ??
      withValue(this.#project.extension.driver) ??
      this.#options.driverOf(machine, this.hostOf(service))
    )
  }
}

/** Returns a keyword unless it has no value. */
function withValue(word: Copied | undefined): Copied | undefined {
  return word?.value === null ? undefined : word
}
