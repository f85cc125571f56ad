/** Lists of hosts in records. */
import { hostIdOf, keyBytes, publicKeyOf } from '../../admission/host-id.ts'
import { readKey } from '../../admission/link.ts'
import type { HostId } from '../../base/ids.ts'
import { MalformedDataError, readInteger, readList } from '../../base/cbor.ts'

/** Encodes hosts as the 32 bytes of their keys. Throws RangeError for an invalid host id. */
export function hostsToWire(hosts: readonly HostId[]): readonly Uint8Array[] {
  return hosts.map((host) => {
    const key = publicKeyOf(host)
    if (key === null) throw new RangeError(`${host} is not a host id`)
    return keyBytes(key)
  })
}

/** Reverses {@link hostsToWire}; rejects duplicates. Throws {@link MalformedDataError}. */
export function hostsFromWire(value: unknown, field: string, max: number): readonly HostId[] {
  const hosts = readList(value, field, 0, max).map((item) => hostIdOf(readKey(item, 'host')))
  if (new Set(hosts).size !== hosts.length) throw new MalformedDataError(`duplicate host in ${field}`)
  return hosts
}

/** Reads references to hosts by their index in `hosts`; rejects duplicates. Throws {@link MalformedDataError}. */
export function readHostIndexes(
  value: unknown,
  hosts: readonly HostId[],
  min: number,
  max: number
): readonly HostId[] {
  const indexes = readList(value, 'hosts', min, max).map((place) =>
    readInteger(place, 'place of a host', 0, hosts.length - 1)
  )
  if (new Set(indexes).size !== indexes.length) throw new MalformedDataError('duplicate host in a list')
  return indexes.map((index) => hosts[index] as HostId)
}
