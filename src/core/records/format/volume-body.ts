/** Encodes the mounts of volumes and binds in a VIOLIN's record. */
import {
  MalformedDataError,
  readBytes,
  readInteger,
  readList,
  readMap,
  readOneOf,
  readOptional,
  readText
} from '../../base/cbor.ts'
import { hex, unhex } from '../../base/derive.ts'
import { fromFields } from '../../base/fields.ts'
import type { ViolinId } from '../../base/ids.ts'
import { type Bind, isBindFolder, maxBindFolder } from '../../spec/binds.ts'
import { specLimits } from '../../spec/limits.ts'
import { readPath } from '../../spec/stored-files.ts'
import {
  isVolumeName,
  maxVolumeName,
  type SpecVolume,
  volumeFormats,
  volumeScopes
} from '../../spec/volumes.ts'
import { maxVolumes } from '../../spec/words.ts'
import { hostsFromWire, hostsToWire } from './host-list.ts'

const fields = [
  'path',
  'name',
  'scope',
  'format',
  'since',
  'keptOn',
  'from',
  'replaces',
  'sharedFolder',
  'mirror'
] as const

/** The host is no index: the previous release copies this field into records with another list of hosts. */
export function volumeToWire(volume: SpecVolume): Record<keyof SpecVolume, unknown> {
  const {
    path,
    name,
    scope = null,
    format,
    since,
    keptOn,
    from,
    replaces = null,
    sharedFolder = null,
    mirror = null
  } = volume
  return {
    path,
    name,
    scope,
    format,
    since,
    keptOn: hostsToWire(keptOn === undefined ? [] : [keptOn]),
    from: from === undefined ? null : { violin: unhex(from.violin), since: from.since },
    replaces,
    sharedFolder,
    mirror
  }
}

/** Throws {@link MalformedDataError}. */
export function volumesFromWire(value: unknown): SpecVolume[] {
  return readList(value, 'volumes', 1, maxVolumes).map((item) => {
    const wire = readMap(item, 'volume', fields)
    return fromFields<SpecVolume>({
      path: readPath(wire.path),
      name: readVolumeName(wire.name),
      scope: readOptional(wire.scope, (scope) => readOneOf(scope, 'scope', volumeScopes)),
      format: readOneOf(wire.format, 'format of a volume', volumeFormats),
      since: readVersion(wire.since),
      keptOn: hostsFromWire(wire.keptOn, 'keptOn', 1)[0],
      from: readOptional(wire.from, readOrigin),
      replaces: readOptional(wire.replaces, readVersion),
      sharedFolder: readOptional(wire.sharedFolder, (text) =>
        readText(text, 'sharedFolder', specLimits.text)
      ),
      mirror: readOptional(wire.mirror, readFolder)
    })
  })
}

/** The name becomes part of a path on hosts. */
function readVolumeName(value: unknown): string {
  const name = readText(value, 'name of a volume', maxVolumeName)
  if (isVolumeName(name.replace(/\+\d+$/, ''))) return name
  throw new MalformedDataError('the name of a volume is not valid')
}

function readOrigin(value: unknown): NonNullable<SpecVolume['from']> {
  const wire = readMap(value, 'origin of a volume', ['violin', 'since'])
  return { violin: hex(readBytes(wire.violin, 'violin', 32, 32)) as ViolinId, since: readVersion(wire.since) }
}

function readVersion(value: unknown): number {
  return readInteger(value, 'version of a volume', 1, Number.MAX_SAFE_INTEGER)
}

/** Throws {@link MalformedDataError}. */
export function bindsFromWire(value: unknown): Bind[] {
  return readList(value, 'binds', 1, maxVolumes).map((item) => {
    const wire = readMap(item, 'bind', ['path', 'folder'])
    return { path: readPath(wire.path), folder: readFolder(wire.folder) }
  })
}

function readFolder(value: unknown): string {
  const folder = readText(value, 'folder of a bind', maxBindFolder)
  if (isBindFolder(folder)) return folder
  throw new MalformedDataError('the folder of a bind is not valid')
}
