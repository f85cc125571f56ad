/**
 * Stores the digests of each machine's input at the last `up` on this host (core/layout/inherited.ts). They are not in the
 * record, because they describe this host's copy of the file.
 */
import { digestOf } from '#api/digest.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { Inherited, LastReading, Reading } from '#core/layout/inherited.ts'
import { valuesOf } from '#core/layout/machine-values.ts'
import type { Spec, SpecEntity, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

interface Row extends LastReading {
  readonly name: string
  /** The digest of the values that the machine had after that `up`. */
  readonly applied: string
}

export interface AppliedInputs {
  readonly readings: ReadonlyMap<string, Reading>
  readonly inherited: readonly Inherited[]
  /** The specification with the files of its entities, which the record may only name. */
  readonly loaded: Spec
}

export class MachineInputs {
  /** As JSON. */
  readonly #rows: Table<ViolinId, string>

  constructor(store: Store) {
    this.#rows = new Table(store, 'machine-inputs', asText)
  }

  /** Returns the last reading of each machine whose values no other owner or command has changed since. */
  lastReadings(violin: ViolinId, { entities }: Spec): Map<string, LastReading> {
    const rows = JSON.parse(this.#rows.get(violin) ?? '[]') as Row[]
    const present = new Map(entities.map((entity) => [entity.name, digestOfValues(entity)]))
    return new Map(
      rows.filter(({ name, applied }) => present.get(name) === applied).map((row) => [row.name, row])
    )
  }

  /** Stores the readings of a version that is signed. A request without inputs leaves the stored ones. */
  async remember(violin: ViolinId, { readings, inherited, loaded }: AppliedInputs): Promise<void> {
    if (readings.size === 0) return
    const kept = new Set(inherited.map(({ entity }) => entity.name))
    const rows = loaded.entities.flatMap((entity): Row[] => {
      const { name } = entity
      const reading = readings.get(name)
      return reading === undefined
        ? []
        : [{ name, ...reading, isKept: kept.has(name), applied: digestOfValues(entity) }]
    })
    await this.#rows.update(violin, JSON.stringify(rows))
  }

  forget(violin: ViolinId): Promise<void> {
    return this.#rows.update(violin, undefined)
  }
}

/** Returns the reading of each machine for which a request has an input. */
export function readingsOf({ inputs, entities, untouched = [] }: Topology): Map<string, Reading> {
  const entries = new Map(entities.map((entity) => [entity.name, entity]))
  return new Map(
    inputs?.machines.flatMap(({ name, own, common }) => {
      const entry = entries.get(name)
      if (entry === undefined || untouched.includes(name)) return []
      // An edit of a neighbour can change the addresses of a machine, and its script with them.
      const nics = entry.nics.map((nic) => [nic.name, nic.lan, nic.ip, nic.ipv6])
      const reading = {
        reader: inputs.reader,
        own,
        common: digestOf([common, nics]),
        result: digestOfValues(entry)
      }
      return [[name, reading] as const]
    })
  )
}

function digestOfValues(entity: TopologyEntity | SpecEntity): string {
  const files = entity.files.map(
    ({ path, mode, data, stored }) => `${stored?.hash ?? digestOf(data)} ${mode} ${path}`
  )
  return digestOf({ ...valuesOf(entity), files })
}
