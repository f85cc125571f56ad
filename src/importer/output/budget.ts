/** Chooses the order and the routing of an imported lab, by the size of its record. */
import { ViolinError } from '#core/base/errors.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { specLimits } from '#core/spec/limits.ts'
import { recordFilesBytes } from '#core/spec/stored-files.ts'
import type { RoutingMode } from '#core/spec/words.ts'
import type { LocalFile } from '#topology/local-files.ts'
import type { ForeignLab } from '../foreign.ts'
import { type RecordSize, recordSizeOf } from './size.ts'

/** Limits that keep the record of a topology small enough. */
export interface RecordBudget {
  /** Routing of all routers; null: static routes, the default. */
  readonly routing: RoutingMode | null
  /** The space that release 0.2.0 had for files. Only its conversion leaves files out. */
  readonly filesBytes: number
  /** Similar entities follow each other, instead of the order of the lab. */
  readonly isGrouped: boolean
}

export interface Conversion {
  readonly yaml: string
  readonly files: ReadonlyMap<string, LocalFile>
}

type Convert = (budget: RecordBudget) => Conversion

/** Returns null for a lab that is too large. `isAsWritten`: its scripts run unchanged. */
export function chooseBudget(lab: ForeignLab, isAsWritten: boolean, convert: Convert): RecordBudget | null {
  return isAsWritten ? budgetAsWritten(convert) : budgetWithRoutes(lab, convert)
}

export function tooLarge({ title }: ForeignLab, size: string): ViolinError {
  return new ViolinError('topology-invalid', `${title} has ${size}`, 'split it into several labs')
}

/** Keeps the order of the lab if the record needs no packing. */
function budgetAsWritten(convert: Convert): RecordBudget {
  const plain: RecordBudget = { routing: 'none', filesBytes: Infinity, isGrouped: false }
  return { ...plain, isGrouped: sizeOf(convert(plain)).unpacked > maxRecordBytes }
}

/** Chooses static routes if the record has space for them, otherwise a routing protocol. Files get the remaining space. */
function budgetWithRoutes({ nodes }: ForeignLab, convert: Convert): RecordBudget | null {
  const networks = new Set(nodes.flatMap(({ nics }) => nics.map(({ network }) => network))).size
  const definesRoutes = nodes.some((node) => node.definesRoutes)
  const preferred: RecordBudget = {
    routing: definesRoutes ? 'none' : null,
    filesBytes: recordFilesBytes,
    isGrouped: false
  }
  const overLimit = (candidate: RecordBudget): number => sizeOf(convert(candidate)).packed - maxRecordBytes
  const fitsStaticRoutes = definesRoutes || networks <= specLimits.routes
  if (fitsStaticRoutes && overLimit(preferred) <= 0) return preferred
  const reduced: RecordBudget = definesRoutes ? preferred : { ...preferred, routing: 'ospf' }
  const excessBytes = overLimit(reduced)
  if (excessBytes <= 0) return reduced
  const filesBytes = recordFilesBytes - excessBytes
  return filesBytes >= 0 && overLimit({ ...reduced, filesBytes }) <= 0 ? { ...reduced, filesBytes } : null
}

function sizeOf({ yaml, files }: Conversion): RecordSize {
  return recordSizeOf(yaml, files)
}
