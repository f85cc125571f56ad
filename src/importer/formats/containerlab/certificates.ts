/** The certificates that containerlab issues for nodes. It stores them beside the lab, and mounts none in a Linux node. */
import { parseDurationMs } from '#core/base/duration.ts'
import { reasonOf } from '#core/base/errors.ts'
import { isAlias } from '#core/base/name.ts'
import type { CertificateRequest, Folder, ForeignCertificates } from '../../foreign.ts'
import type { CertificateSettings, ContainerlabFile } from './file.ts'
import { containerNameOf } from './inventory.ts'

const keySizes = { least: 1_024, usual: 2_048, most: 8_192 } as const
const yearSeconds = 365 * 86_400
/** The year in a certificate has four digits. */
const maxValidMs = 5_000 * yearSeconds * 1_000
const authorityName = 'ca'

/** Returns the certificates of these nodes; empty: they need none, or a note says why they get none. */
export function certificatesOf(
  lab: ContainerlabFile,
  labName: string,
  nodes: readonly string[],
  folder: Folder
): { readonly certificates?: ForeignCertificates } {
  const wanted = nodes.filter((node) => settingsOf(lab, node).issue?.toLowerCase() === 'true')
  if (wanted[0] === undefined) return {}
  const place = lab.at(['topology', 'nodes', wanted[0]])
  const own = lab.content.settings?.['certificate-authority'] ?? {}
  const read = (path: string): Uint8Array => {
    const local = path.replace(/^(\.\/+)+/, '')
    if (folder.files.includes(local)) return folder.read(local).data
    throw new Error(`${path.slice(0, 200)} is not in the folder of the lab`)
  }
  try {
    // These names become paths.
    const invalid =
      [labName, ...wanted].find((name) => !isAlias(name)) ?? wanted.find((name) => name === authorityName)
    if (invalid !== undefined) throw new Error(`${invalid.slice(0, 60)} is not a valid name for their folder`)
    const authority =
      own.cert != null && own.key != null
        ? { cert: read(own.cert), key: read(own.key) }
        : { name: authorityName, commonName: `${labName} lab CA`, hosts: [], ...strengthOf(own) }
    const requests = wanted.map((node) => requestOf(lab, labName, node))
    return { certificates: { folder: `clab-${labName}/.tls`, place, authority, nodes: requests } }
  } catch (error: unknown) {
    lab.notes.add(place, 'settings', `certificates are not issued: ${reasonOf(error)}`)
    return {}
  }
}

/** A node inherits each field by itself. */
function settingsOf(lab: ContainerlabFile, node: string): CertificateSettings {
  const fields = lab.settingsOf(node).flatMap(({ value }) => Object.entries(value.certificate ?? {}))
  return Object.fromEntries(fields.filter(([, value]) => value != null).toReversed())
}

function requestOf(lab: ContainerlabFile, labName: string, node: string): CertificateRequest {
  const settings = settingsOf(lab, node)
  const { topology } = lab.content
  const commonName = `${node}.${labName}.io`
  const addresses = (['mgmt-ipv4', 'mgmt-ipv6'] as const).flatMap((key) => topology.nodes[node]?.[key] ?? [])
  const hosts = [
    node,
    containerNameOf(lab, labName, node),
    commonName,
    ...(settings.sans ?? []),
    ...addresses
  ]
  return { name: node, commonName, hosts, ...strengthOf(settings) }
}

function strengthOf(settings: CertificateSettings): Pick<CertificateRequest, 'keyBits' | 'validSeconds'> {
  const keyBits = Number(settings['key-size'] ?? keySizes.usual)
  if (!Number.isInteger(keyBits) || keyBits < keySizes.least || keyBits > keySizes.most)
    throw new Error(`\`key-size\` must be from ${keySizes.least} to ${keySizes.most}`)
  const validMs = parseDurationMs(settings['validity-duration'] ?? '0s')
  if (validMs === null || validMs > maxValidMs)
    throw new Error('`validity-duration` must be a time such as 25h or 1h30m')
  return { keyBits, validSeconds: validMs / 1_000 || yearSeconds }
}
