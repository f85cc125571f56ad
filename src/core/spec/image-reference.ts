/**
 * References to container images in registries, such as `frrouting/frr:10.2`. On hosts such an image has a name that is
 * derived from its reference. Pure.
 */
import { fnv1a } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import { maxNameLength } from '../base/name.ts'

export interface ImageReference {
  /** Host of the registry, with its port if that is not the default. */
  readonly registry: string
  /** Such as `library/nginx`. */
  readonly repository: string
  /** A tag, or a digest `sha256:…`. */
  readonly version: string
}

/** Registry of references that name none, as in Docker. */
const defaultRegistry = 'docker.io'

const pathPart = /^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$/
const registryHost = /^([a-z0-9]([a-z0-9.-]*[a-z0-9])?|\[[0-9a-f:]+\])(:\d{1,5})?$/i
const tagOrDigest = /^([A-Za-z0-9_][\w.-]{0,127}|sha256:[0-9a-f]{64})$/

/**
 * Parses a reference. Returns null for other texts. A text without a tag, digest or `/`, such as `nginx`, is the name or
 * the hash of an image on hosts.
 */
export function parseReference(text: string): ImageReference | null {
  if (!looksLikeReference(text) || text.length > 512) return null
  const [, path = '', digest, tag] = /^([^@]+?)(?:@(.*)|:([^:/]*))?$/.exec(text) ?? []
  const names = path.split('/')
  const first = names[0] ?? ''
  const hasRegistry = names.length > 1 && (/[.:[]/.test(first) || first === 'localhost')
  const registry = hasRegistry ? first : defaultRegistry
  // A reference can have a tag and a digest. The digest decides.
  const repository = (hasRegistry ? names.slice(1) : names).join('/').replace(/:[^/]*$/, '')
  const version = digest ?? tag ?? 'latest'
  if (!isRegistry(registry) || !tagOrDigest.test(version)) return null
  if (!repository.split('/').every((name) => pathPart.test(name))) return null
  const isOfficial = registry === defaultRegistry && !repository.includes('/')
  return { registry, repository: isOfficial ? `library/${repository}` : repository, version }
}

/** Returns whether a text is the host of a registry, with an optional port. */
export function isRegistry(text: string): boolean {
  return registryHost.test(text)
}

/** Returns whether a text is meant as a reference, which may be invalid. */
export function looksLikeReference(text: string): boolean {
  return /[/:@]/.test(text)
}

/** Remedy for an invalid reference. */
export const referenceRemedy = 'write it as for docker pull, in lower-case letters: frrouting/frr:10.2'

/** Parses a reference. Throws ViolinError `usage` for other texts. */
export function requireReference(text: string): ImageReference {
  const reference = parseReference(text)
  if (reference !== null) return reference
  throw new ViolinError('usage', `${JSON.stringify(text)} is not a valid container image`, referenceRemedy)
}

/**
 * Returns the name of an image on hosts: the text itself, or for a reference its last words and a hash, such as
 * `frr-10-2-1h2k9x4`.
 */
export function imageNameOf(text: string): string {
  const reference = parseReference(text)
  if (reference === null) return text
  const { registry, repository, version } = reference
  const hash = `-${fnv1a(`${registry}/${repository}@${version}`).toString(36)}`
  const last = repository.slice(repository.lastIndexOf('/') + 1)
  const words = `${last}-${version.replace(/^(sha256:.{12}).*/, '$1')}`
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
  return `${words.slice(0, maxNameLength - hash.length)}${hash}`
}

/** Returns the name on hosts for the file of a disk image, such as `openwrt-23-05-0` for `openwrt-23.05.0.img.gz`. */
export function diskNameOf(file: string): string {
  const base = file.slice(Math.max(file.lastIndexOf('/'), file.lastIndexOf('\\')) + 1)
  const words = base.toLowerCase().replace(/(?:\.(?:qcow2?|img|raw|vmdk|vdi|vhdx?|gz|zst|xz|bz2)){1,2}$/, '')
  const name = words.replaceAll(/[^a-z0-9]+/g, '-').replace(/^-/, '')
  const isTaken = ['', 'tiny', 'router', 'host', 'kernel'].includes(name)
  if (!isTaken && name.length <= maxNameLength) return name
  const hash = fnv1a(words).toString(36)
  return `${(name || 'disk').slice(0, maxNameLength - hash.length - 1)}-${hash}`
}

/**
 * Returns the name on hosts that shows the digest of an image's manifest: its last 128 bits. Stored imports of release
 * 0.2.0 lack capabilities. They are named by the first 128 bits, and so are not taken.
 */
export function digestNameOf(digest: string): string {
  return `sha256-${digest.slice(-32)}`
}

/** Returns whether a name is one of {@link digestNameOf}. Only hosts that can read the registry know such a name. */
export function isDigestName(name: string): boolean {
  return /^sha256-[0-9a-f]{32}$/.test(name)
}
