/** Encodes the manifests of checkpoints in a VIOLIN's record. */
import {
  addUnique,
  MalformedDataError,
  readInteger,
  readList,
  readMap,
  readName,
  readText
} from '../../base/cbor.ts'
import type { HostId } from '../../base/ids.ts'
import { specLimits } from '../../spec/limits.ts'
import { type Checkpoint, operationIdPattern } from '../../spec/spec.ts'
import { readHostIndexes } from './host-list.ts'

/** The latest time that a Date can have. */
const maxTime = 8.64e15
const maxIdLength = 64

/** Encodes checkpoints as plain data for CBOR. `indexesOf` returns the indexes of hosts in the record's list. */
export function checkpointsToWire(
  checkpoints: readonly Checkpoint[],
  indexesOf: (hosts: readonly HostId[]) => readonly number[]
): unknown {
  return checkpoints.map(({ name, id, at, topology, stopped, parts }) => ({
    name,
    id,
    at,
    topology,
    stopped,
    parts: parts.map(({ host, bytes, machines }) => ({ host: indexesOf([host]), bytes, machines }))
  }))
}

/** Reverses {@link checkpointsToWire}. Throws {@link MalformedDataError}. */
export function checkpointsFromWire(value: unknown, hosts: readonly HostId[]): Checkpoint[] {
  const names = new Set<string>()
  return readList(value, 'checkpoints', 1, specLimits.checkpoints).map((item) => {
    const wire = readMap(item, 'checkpoint', ['name', 'id', 'at', 'topology', 'stopped', 'parts'])
    const name = readName(wire.name, 'name of a checkpoint')
    addUnique(names, name)
    return {
      name,
      id: readOperationId(wire.id),
      at: readInteger(wire.at, 'time of a checkpoint', 0, maxTime),
      topology: readText(wire.topology, 'topology of a checkpoint', maxIdLength),
      stopped: readNames(wire.stopped),
      parts: readList(wire.parts, 'parts', 1, specLimits.hosts).map((one) => {
        const part = readMap(one, 'part of a checkpoint', ['host', 'bytes', 'machines'])
        return {
          host: readHostIndexes(part.host, hosts, 1, 1)[0] as HostId,
          bytes: readInteger(part.bytes, 'size of a checkpoint', 0, Number.MAX_SAFE_INTEGER),
          machines: readNames(part.machines)
        }
      })
    }
  })
}

/** Reads the id of a checkpoint or a rollback, which becomes part of a path. Throws {@link MalformedDataError}. */
export function readOperationId(value: unknown): string {
  const id = readText(value, 'id', maxIdLength)
  if (!operationIdPattern.test(id)) throw new MalformedDataError('the id of a checkpoint is not valid')
  return id
}

function readNames(value: unknown): string[] {
  return readList(value, 'machines', 0, specLimits.entities).map((name) => readName(name, 'machine'))
}
