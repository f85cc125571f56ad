/** Converts the mounts of services to the words of a topology. */
import { posix } from 'node:path'
import type { Permissions } from '#core/spec/words.ts'
import type { LocalFile } from '#topology/local-files.ts'
import type { FileFolder } from '#topology/schema.ts'
import { Derived } from './draft.ts'
import type { Mount, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'

export type FileVolume = string | { readonly name: string; readonly mirror: string }

/** All maps are by the path in the machine. */
export interface StorageWords {
  readonly files: Record<string, Derived<string>>
  readonly shared: Record<string, Derived<FileFolder>>
  readonly volumes: Record<string, Derived<FileVolume>>
  readonly permissions: Record<string, Derived<Permissions>>
  readonly tmpfs: Derived<string>[]
  readonly readOnly: string[]
}

interface Use {
  readonly service: Service
  readonly mount: Mount
}

export interface StoragePlaces {
  /** The folder to which the paths of the topology are relative. */
  readonly base: string
  /** The folder for the files that the conversion adds, relative to `base`. */
  readonly filesFolder: string
  /** Returns the host of a service; undefined: placement chooses it. */
  readonly hostOf: (service: Service) => string | null | undefined
  /** Returns whether a service runs on any host from its last copy, so its volumes must be folders of its root. */
  readonly failsOver: (service: Service) => boolean
  readonly project: string
}

export class Storage {
  /** The files that the topology names, and the user does not have. */
  readonly files: Map<string, LocalFile> = new Map()
  readonly #reader: ComposeReader
  readonly #places: StoragePlaces

  constructor(reader: ComposeReader, services: readonly Service[], places: StoragePlaces) {
    this.#reader = reader
    this.#places = places
    const uses = services.flatMap((service) => service.mounts.map((mount) => ({ service, mount })))
    for (const [name, group] of Map.groupBy(uses, ({ mount }) => this.#nameOf(mount))) {
      const copies = group.reduce((sum, { service }) => sum + service.replicas, 0)
      if (name !== null && copies > 1) this.#checkHosts(name, group as [Use])
    }
    for (const use of uses) this.#checkNesting(use)
    for (const [source, group] of Map.groupBy(uses, ({ mount }) => bindOf(mount)?.source))
      if (source !== undefined) this.#checkCopies(source, group, uses)
  }

  /** Returns what a mount has in common with those of other services; null: nothing that they can write. */
  #nameOf(mount: Mount): string | null {
    if (mount.kind === 'folder') return `the folder ${this.#localOf(mount.source)}`
    return mount.kind === 'volume' && mount.name !== null
      ? `the volume ${this.#volumeName(mount.name)}`
      : null
  }

  /** Placement keeps the machines of a volume together, but not those of a shared folder. */
  #checkHosts(name: string, uses: readonly [Use, ...Use[]]): void {
    const [{ service, mount }] = uses
    if (uses.every((use) => use.mount.kind === 'folder' && !use.mount.isWritable)) return
    const { hostOf, failsOver } = this.#places
    const isApart = (other: Service): boolean =>
      mount.kind === 'volume'
        ? failsOver(other)
        : hostOf(other) === undefined || hostOf(other) !== hostOf(service)
    const apart = uses.find((use) => isApart(use.service))
    if (apart !== undefined)
      this.#reader.refuse(
        apart.mount.path,
        `several machines write ${name}, which is one folder only on one host`,
        'give their services the same `on:` under `x-violin:`'
      )
  }

  #checkNesting({ service, mount }: Use): void {
    const above = service.mounts.find(
      (other) => other.kind === 'folder' && mount.target.startsWith(`${other.target}/`)
    )
    if (above !== undefined && !['volume', 'bind', 'tmpfs'].includes(mount.kind) && !isPartOf(mount, above))
      this.#reader.refuse(
        mount.path,
        `${mount.target} is inside the bind ${above.target}, where only a volume or a tmpfs can be`,
        'put its files into that folder, or choose another path'
      )
  }

  /** Reports once that the binds of a path show the same files on the host, but not in the machines. */
  #checkCopies(source: string, binds: readonly Use[], uses: readonly Use[]): void {
    const split = binds.filter((use) => uses.some((other) => isSeparated(use, other)))
    // A folder without files is for data, which must not be split. The others are mostly sources and settings.
    const { mount } = split.find((use) => use.mount.kind === 'volume') ?? split[0] ?? {}
    if (mount === undefined) return
    const others = uses.filter((other) => split.some((use) => isSeparated(use, other)))
    const names = [...new Set([...split, ...others].map(({ service }) => service.name))]
    const last = names.pop()
    const users = names.length === 0 ? `the replicas of ${last}` : `${names.join(', ')} and ${last}`
    const problem = `${users} have separate copies of ${this.#localOf(source)}`
    const remedy = 'bind the same folder to share it'
    if (mount.kind === 'volume') this.#reader.refuse(mount.path, problem, remedy)
    else this.#reader.note(mount.path, `${problem}; ${remedy}`)
  }

  #localOf(source: string): string {
    return posix.relative(this.#places.base, source) || '.'
  }

  wordsOf({ mounts, isReadOnly, user }: Service, machine: string): StorageWords {
    const words: StorageWords = {
      files: {},
      shared: {},
      volumes: {},
      permissions: {},
      tmpfs: [],
      readOnly: []
    }
    for (const mount of mounts.filter((one) => !mounts.some((above) => isPartOf(one, above)))) {
      const { target, path, permissions = {} } = mount
      if (mount.kind === 'file') words.files[target] = new Derived(path, this.#localOf(mount.source))
      else if (mount.kind === 'folder')
        words.shared[target] = new Derived(path, { from: this.#localOf(mount.source) })
      else if (mount.kind === 'content')
        words.files[target] = new Derived(path, this.#addFile(mount.name, mount.content))
      else if (mount.kind === 'volume')
        words.volumes[target] = new Derived(path, this.#volumeName(mount.name))
      else if (mount.kind === 'bind') words.volumes[target] = new Derived(path, volumeOf(mount, machine))
      else if (mount.kind === 'tmpfs')
        words.tmpfs.push(new Derived(path, [target, mount.options.join()].filter(Boolean).join(':')))
      // Compose mounts the user's own file, which the service's user can usually read.
      const hasOwner = mount.kind === 'file' && user !== undefined && Object.keys(permissions).length > 0
      const all = { ...(hasOwner && { owner: user }), ...this.#modeOf(mount), ...permissions }
      if (Object.keys(all).length > 0) words.permissions[target] = new Derived(path, all)
    }
    // A writable part of a folder is no mount of its own.
    const isProtected = (mount: Mount): boolean =>
      !mount.isWritable && !mounts.some((part) => part.isWritable && isPartOf(part, mount))
    words.readOnly.push(
      ...(isReadOnly ? ['/'] : []),
      ...mounts.filter(isProtected).map(({ target }) => target)
    )
    return words
  }

  /** Returns the mode of a copied file, unless it is a usual one. Root owns the copy, so a private mode would lock out the service's user. */
  #modeOf(mount: Mount): Permissions {
    const mode = mount.kind === 'file' ? this.#reader.surroundings.modeOf(mount.source) : null
    if (mode === null || mode === 0o644 || mode === 0o755 || (mode & 0o004) === 0) return {}
    return { mode: mode.toString(8).padStart(4, '0') }
  }

  /** `docker compose config` puts the project's name before that of each volume. */
  #volumeName(name: string | null): string {
    const prefix = `${this.#places.project}_`
    return name?.startsWith(prefix) === true ? name.slice(prefix.length) : (name ?? '')
  }

  #addFile(name: string, content: string): string {
    const local = `${this.#places.filesFolder}/${encodeURIComponent(name)}`
    this.files.set(local, { data: new TextEncoder().encode(content), mode: 0o644 })
    return local
  }
}

function volumeOf({ folder, mirrors }: Mount & { readonly kind: 'bind' }, machine: string): FileVolume {
  const name = mirrors?.get(machine)
  return name === undefined ? folder : { name, mirror: folder }
}

/** Returns the path of the host that a mount stands for; null: it is no bind. */
function bindOf(mount: Mount): { readonly source: string; readonly isWritable: boolean } | null {
  if (mount.kind === 'volume')
    return mount.bound === undefined ? null : { source: mount.bound, isWritable: true }
  return 'source' in mount ? mount : null
}

/** Returns whether `other` binds the same files as a use, but one of the two misses what the other writes. */
function isSeparated({ service, mount }: Use, other: Use): boolean {
  const own = bindOf(mount)
  const bind = bindOf(other.mount)
  if (own === null || bind === null || !(own.isWritable || bind.isWritable)) return false
  if (mount.kind === 'bind' && other.mount.kind === 'bind') return false
  if (other.service === service && service.replicas === 1) return false
  return own.source.startsWith(`${bind.source}/`) || (mount.kind === 'file' && own.source === bind.source)
}

/** Returns whether a bound folder already has the source of a mount at its target. */
function isPartOf(mount: Mount, above: Mount): boolean {
  if (!('source' in mount) || !('source' in above) || !mount.target.startsWith(`${above.target}/`))
    return false
  if (mount.source !== above.source + mount.target.slice(above.target.length)) return false
  // A volume is still empty when its machine protects a part of it.
  if (above.kind === 'bind' && above.mirrors !== undefined && !mount.isWritable) return false
  // The host enforces `ro` for the whole of a mounted folder.
  return above.kind === 'folder' || (mount.kind === 'file' && (above.isWritable || !mount.isWritable))
}
