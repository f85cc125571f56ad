/** Makes archives as `docker save` writes them, and OCI archives, from the entries of their layers. */
import { createHash } from 'node:crypto'
import { type ParsedTarEntryWithData, packTar, type TarHeader } from 'modern-tar'

export type Entry = readonly [name: string, content?: string | Uint8Array, header?: Partial<TarHeader>]

export const layerOf = (entries: readonly Entry[]): Promise<Uint8Array> =>
  packTar(
    entries.map(([name, content = '', header]): ParsedTarEntryWithData => {
      const data = new Uint8Array(Buffer.from(content as string))
      const isFolder = name.endsWith('/')
      const type = isFolder ? 'directory' : 'file'
      return { header: { name, type, size: data.length, mode: 0o755, ...header }, data }
    })
  )

/** `cap_setuid,cap_net_raw=ep`, whose value is not valid UTF-8. */
export const capabilities = '0100000280200000000000000000000000000000'
const placeholder = 'capabilities of file'
/** The record of PAX for a file that {@link withCapabilities} gives {@link capabilities}. */
export const capabilityRecord: Record<string, string> = { 'SCHILY.xattr.security.capability': placeholder }

export function withCapabilities(layer: Uint8Array): Uint8Array {
  const bytes = Buffer.from(layer)
  bytes.write(capabilities, bytes.indexOf(placeholder), 'hex')
  return bytes
}

const digestOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

export interface Saved {
  readonly layers: readonly Uint8Array[]
  /** Changes the layers after their digests are written. */
  readonly stored?: (layer: Uint8Array) => Uint8Array
  /** Of each layer in an OCI manifest. */
  readonly annotations?: Readonly<Record<string, string>>
  readonly architecture?: string
  readonly config?: object
  readonly reference?: string
}

const configOf = ({ layers, architecture = 'amd64', config = {} }: Saved): string =>
  JSON.stringify({
    os: 'linux',
    architecture,
    config,
    rootfs: { type: 'layers', diff_ids: layers.map((layer) => `sha256:${digestOf(layer)}`) }
  })

export async function dockerArchive(saved: Saved): Promise<Uint8Array> {
  const { layers, stored = (layer): Uint8Array => layer, reference = 'example.org/some/web:1.2' } = saved
  const config = configOf(saved)
  const name = `${digestOf(Buffer.from(config))}.json`
  const names = layers.map((_, index) => `${index}/layer.tar`)
  const manifest = [{ Config: name, RepoTags: [reference], Layers: names }]
  return layerOf([
    ...layers.map((layer, index): Entry => [`${index}/layer.tar`, stored(layer)]),
    [name, config],
    ['manifest.json', JSON.stringify(manifest)]
  ])
}

/** Returns the files of an OCI folder, which are also those of an OCI archive. */
export function ociFiles(saved: Saved): Entry[] {
  const { layers, stored = (layer): Uint8Array => layer } = saved
  const files: Entry[] = []
  const blob = (content: Uint8Array): { digest: string; size: number } => {
    const digest = digestOf(content)
    files.push([`blobs/sha256/${digest}`, content])
    return { digest: `sha256:${digest}`, size: content.length }
  }
  const manifest = {
    config: blob(Buffer.from(configOf(saved))),
    layers: layers.map((layer) => ({ ...blob(stored(layer)), annotations: saved.annotations }))
  }
  const image = blob(Buffer.from(JSON.stringify(manifest)))
  return [...files, ['index.json', JSON.stringify({ schemaVersion: 2, manifests: [image] })]]
}

/** Corrects the header of an entry after a change of its bytes. */
export function writeChecksum(header: Buffer): void {
  const sum = header.fill(' ', 148, 156).reduce((total, byte) => total + byte, 0)
  header.write(`${sum.toString(8).padStart(6, '0')}\0`, 148)
}
