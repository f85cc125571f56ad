/** Reads the networks of a Compose file, and those of a service. */
import { isIpv6 } from '#core/layout/addresses.ts'
import type { Path } from '#topology/yaml/source.ts'
import { readExtension } from './extension.ts'
import { attachmentKeys, networkKeys, poolKeys } from './keys.ts'
import type { Attachment, Network } from './project.ts'
import type { ComposeReader } from './reader.ts'

export const defaultNetwork = 'default'

export function readNetworks(reader: ComposeReader): Network[] {
  const names = new Set([...reader.keys(['networks']), defaultNetwork])
  return Array.from(names, (name) => readNetwork(reader, name))
}

function readNetwork(reader: ComposeReader, name: string): Network {
  const path = ['networks', name]
  reader.checkKeys(path, ['driver', 'ipam', 'enable_ipv6', 'internal'], networkKeys)
  const driver = reader.text([...path, 'driver']) ?? 'bridge'
  if (driver !== 'bridge' && driver !== 'overlay')
    reader.refuse(
      [...path, 'driver'],
      `the driver ${driver} needs a network of the host`,
      'remove it, and see docs/guides/jetway.md'
    )
  reader.checkKeys([...path, 'ipam'], ['config'], { driver: null, options: null })
  const subnets = reader.items([...path, 'ipam', 'config']).flatMap((pool) => {
    reader.checkKeys(pool, ['subnet'], poolKeys)
    return reader.text([...pool, 'subnet']) ?? []
  })
  const [subnet, another] = subnets.filter((one) => !isIpv6(one))
  const [ipv6, another6] = subnets.filter(isIpv6)
  if ((another ?? another6) !== undefined)
    reader.refuse(
      [...path, 'ipam', 'config'],
      'a network can have one subnet of IPv4 and one of IPv6',
      'remove the others'
    )
  const hasIpv6 = reader.flag([...path, 'enable_ipv6']) === true
  const isInternal = reader.flag([...path, 'internal']) === true
  return { name, subnet, ipv6, hasIpv6, isInternal, extension: readExtension(reader, path, 'lans.*') }
}

export function readAttachments(reader: ComposeReader, service: Path): Attachment[] {
  const path = [...service, 'networks']
  const plain = (network: string, at: Path): Attachment => ({
    network,
    aliases: [],
    ip: undefined,
    ipv6: undefined,
    path: at
  })
  const mode = reader.text([...service, 'network_mode']) ?? ''
  if (mode === 'none') return []
  if (!['', 'bridge', 'default'].includes(mode))
    reader.refuse(
      [...service, 'network_mode'],
      `\`network_mode: ${mode}\` is not supported, because each machine has a network stack of its own`,
      'remove it, publish its ports with `ports:`, and reach other services by their names'
    )
  const attachments = reader.isMap(path)
    ? reader.keys(path).map((network) => readAttachment(reader, network, [...path, network]))
    : reader.items(path).map((item) => plain(reader.text(item) ?? defaultNetwork, item))
  return attachments.length === 0 ? [plain(defaultNetwork, service)] : attachments
}

function readAttachment(reader: ComposeReader, network: string, path: Path): Attachment {
  reader.checkKeys(path, ['aliases', 'ipv4_address', 'ipv6_address'], attachmentKeys)
  return {
    network,
    aliases: reader.texts([...path, 'aliases']),
    ip: reader.text([...path, 'ipv4_address']),
    ipv6: reader.text([...path, 'ipv6_address']),
    path
  }
}
