/** Reads `ports:` of a service. */
import { isAddress } from '#core/ip/address.ts'
import { maxPublishedPorts } from '#core/spec/published-port.ts'
import type { Path } from '#topology/yaml/source.ts'
import type { Port } from './project.ts'
import type { ComposeReader } from './reader.ts'

interface Written {
  readonly address: string
  readonly published: string
  readonly target: string
  readonly protocol: string
}

const shortForm = /^(?:(?:(.*):)?([\d-]*):)?([\d-]+)(?:\/(\w+))?$/

export function readPorts(reader: ComposeReader, path: Path): Port[] {
  const ports = reader.items(path).flatMap((item) => {
    const written = reader.isMap(item) ? readLongForm(reader, item) : readShortForm(reader.text(item))
    if (written === undefined) return []
    const expanded = written === null ? null : expand(written, item)
    if (expanded === null)
      reader.refuse(
        item,
        'this is not a port of TCP or UDP',
        'write it as 8080:80, 127.0.0.1:8080:80 or 5300:53/udp'
      )
    return expanded ?? []
  })
  if (ports.length <= maxPublishedPorts) return ports
  reader.refuse(
    path,
    `a service can publish at most ${maxPublishedPorts} ports`,
    'publish fewer; services reach all ports of each other'
  )
  return []
}

/** Undefined: the reader has reported the item. */
function readShortForm(text: string | undefined): Written | null | undefined {
  if (text === undefined) return undefined
  const [, address = '', published = '', target, protocol = 'tcp'] = shortForm.exec(text) ?? []
  return target === undefined ? null : { address, published, target, protocol }
}

function readLongForm(reader: ComposeReader, path: Path): Written {
  reader.checkKeys(path, ['host_ip', 'published', 'target', 'protocol'], {
    mode: null,
    name: null,
    app_protocol: null
  })
  const text = (key: string): string => reader.text([...path, key]) ?? ''
  return {
    address: text('host_ip'),
    published: text('published'),
    target: text('target'),
    protocol: text('protocol') || 'tcp'
  }
}

/** Returns one entry for each port of a range; null: it is not valid. */
function expand(written: Written, path: Path): Port[] | null {
  const protocol = written.protocol.toLowerCase()
  const ip = written.address.replaceAll(/[[\]]/g, '')
  const targets = rangeOf(written.target)
  const isAny = written.published === '' || written.published === '0'
  const published = isAny ? [] : rangeOf(written.published)
  if (targets === null || published === null || (protocol !== 'tcp' && protocol !== 'udp')) return null
  if (ip !== '' && !isAddress(ip)) return null
  // A range of the host for a single port means any of them.
  if (!isAny && targets.length > 1 && targets.length !== published.length) return null
  const address = ip === '' ? undefined : ip
  return targets.map((target, index) => ({
    address,
    published: published[index] ?? null,
    ...(targets.length === 1 && published.length > 1 && { choices: published }),
    target,
    protocol,
    path
  }))
}

/** Returns the ports of a range, but at most one more than a service can publish. */
function rangeOf(text: string): number[] | null {
  const [, first = '', last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? []
  if (Number(first) < 1 || Number(last) > 65_535 || Number(last) < Number(first)) return null
  const length = Math.min(Number(last) - Number(first), maxPublishedPorts) + 1
  return Array.from({ length }, (_, index) => Number(first) + index)
}
