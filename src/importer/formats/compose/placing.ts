/** Decides where and how a service runs, from `x-violin:` and from the defaults of the caller. */
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { FileSettings } from '#topology/schema.ts'
import { contentOf, type Copied } from './draft.ts'
import type { Project, Service } from './project.ts'

export interface PlacingOptions {
  /** The host of the services that name none; null: the topology names none for them. */
  readonly host: string | null
  /** Returns the driver of a machine whose file names none. */
  readonly driverOf: (machine: string, on: string | null | undefined) => MachineDriver
  /** Returns whether its hosts can keep the root of a machine. Absent: they can. */
  readonly canKeep?: (machine: string, driver: string, on: string | null | undefined) => boolean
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

  /** Such a service asks for other hosts. A `snapshot:` under `defaults:` does not apply to named volumes. */
  failsOver(service: Service): boolean {
    if (this.written(service, 'restart')?.text === 'failover' || hasOwnSnapshot(service)) return true
    return this.written(service, 'snapshot') !== undefined && !hasNamedVolume(service)
  }

  keeps(service: Service, machine: string): boolean {
    const written = this.written(service, 'keep')
    if (written !== undefined) return written.text !== 'false'
    if (this.failsOver(service)) return hasOwnSnapshot(service) && hasNamedVolume(service)
    // A volume must not be in memory, so its host reports what it lacks.
    if (service.mounts.some(({ kind }) => kind === 'volume')) return true
    const driver = String(contentOf(this.driverOf(service, machine)))
    return this.#options.canKeep?.(machine, driver, this.hostOf(service)) ?? true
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

function hasOwnSnapshot({ extension }: Service): boolean {
  return withValue(extension.snapshot) !== undefined
}

function hasNamedVolume({ mounts }: Service): boolean {
  return mounts.some((mount) => mount.kind === 'volume' && mount.name !== null)
}

/** Returns a keyword unless it has no value. */
function withValue(word: Copied | undefined): Copied | undefined {
  return word?.value === null ? undefined : word
}
