/** Chooses how an imported lab uses the space of a record. */
import { ViolinError } from '#core/base/errors.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { specLimits } from '#core/spec/limits.ts'
import type { RoutingMode } from '#core/spec/words.ts'
import { type LocalFile, maxFilesBytes } from '../files.ts'
import type { ForeignLab } from './foreign.ts'
import { type RecordSize, recordSizeOf } from './size.ts'

/** A request to the daemon has at most 1 MiB, and repeats the shell functions of a lab for each machine, in base64. */
const unpackedLabBytes = 512 * 1024

/** Limits that keep the record of a topology small enough. */
export interface RecordBudget {
  /** Routing of all routers; null: static routes, the default. */
  readonly routing: RoutingMode | null
  readonly filesBytes: number
  /** Similar entities follow each other, instead of the order of the lab. */
  readonly isGrouped: boolean
}

export interface Conversion {
  readonly yaml: string
  readonly files: ReadonlyMap<string, LocalFile>
  /** No script or file exceeds a limit. */
  readonly isComplete: boolean
}

type Convert = (budget: RecordBudget) => Conversion

/** Returns null for a lab that is too large. `isAsWritten`: its scripts run unchanged. */
export function chooseBudget(lab: ForeignLab, isAsWritten: boolean, convert: Convert): RecordBudget | null {
  return isAsWritten ? budgetAsWritten(convert) : budgetWithRoutes(lab, convert)
}

export function tooLarge({ title }: ForeignLab, size: string): ViolinError {
  return new ViolinError('topology-invalid', `${title} has ${size}`, 'split it into several labs')
}

/** Keeps the order of the lab if the record needs no packing. Files get the remaining space. */
function budgetAsWritten(convert: Convert): RecordBudget | null {
  const plain: RecordBudget = { routing: 'none', filesBytes: maxFilesBytes, isGrouped: false }
  if (sizeOf(convert(plain)).unpacked <= maxRecordBytes) return plain
  const grouped = { ...plain, isGrouped: true }
  const conversion = convert(grouped)
  const { packed, unpacked } = sizeOf(conversion)
  if (unpacked > unpackedLabBytes) return null
  if (packed <= maxRecordBytes) return grouped
  const usedBytes = [...conversion.files.values()].reduce((sum, { data }) => sum + data.length, 0)
  // Smaller files take the space of omitted ones, and each of them adds its path to the record.
  for (let filesBytes = usedBytes - (packed - maxRecordBytes); filesBytes > 0; filesBytes -= 2_048)
    if (sizeOf(convert({ ...grouped, filesBytes })).packed <= maxRecordBytes)
      return { ...grouped, filesBytes }
  return null
}

/** Chooses static routes if the record has space for them, otherwise a routing protocol. Files get the remaining space. */
function budgetWithRoutes({ nodes }: ForeignLab, convert: Convert): RecordBudget | null {
  const networks = new Set(nodes.flatMap(({ nics }) => nics.map(({ network }) => network))).size
  const definesRoutes = nodes.some((node) => node.definesRoutes)
  const preferred: RecordBudget = {
    routing: definesRoutes ? 'none' : null,
    filesBytes: maxFilesBytes,
    isGrouped: false
  }
  const overLimit = (candidate: RecordBudget): number => sizeOf(convert(candidate)).packed - maxRecordBytes
  const fitsStaticRoutes = definesRoutes || networks <= specLimits.routes
  if (fitsStaticRoutes && overLimit(preferred) <= 0) return preferred
  const reduced: RecordBudget = definesRoutes ? preferred : { ...preferred, routing: 'ospf' }
  const excessBytes = overLimit(reduced)
  if (excessBytes <= 0) return reduced
  const filesBytes = maxFilesBytes - excessBytes
  return filesBytes >= 0 && overLimit({ ...reduced, filesBytes }) <= 0 ? { ...reduced, filesBytes } : null
}

function sizeOf({ yaml, files }: Conversion): RecordSize {
  return recordSizeOf(yaml, files)
}
