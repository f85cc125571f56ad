/** Decides where the files of each mount are: in the machine's kept files, or in a folder that machines share. */
import { posix } from 'node:path'
import { toValidName, numberedName } from '#core/base/name.ts'
import type { LocalFile } from '#topology/local-files.ts'
import type { FileFolder } from '#topology/schema.ts'
import { Derived } from './draft.ts'
import type { Mount, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'
import type { RunningVolume } from './running-volumes.ts'

export interface StorageWords {
  readonly files: Record<string, Derived<string>>
  readonly shared: Record<string, Derived<FileFolder>>
  readonly volumes: string[]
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
  /** Returns the first machine of a service. */
  readonly machineOf: (service: Service) => string | undefined
  /** The volumes of the running VIOLIN; absent: none. */
  readonly running?: readonly RunningVolume[]
}

export class Storage {
  /** The files and empty folders that the topology names, and the user does not have. */
  readonly files: Map<string, LocalFile> = new Map()
  readonly folders: Set<string> = new Set()
  readonly #reader: ComposeReader
  readonly #places: StoragePlaces
  /** The folder of each volume that several machines have. */
  readonly #sharedVolumes = new Map<string | null, string>()

  constructor(reader: ComposeReader, services: readonly Service[], places: StoragePlaces) {
    this.#reader = reader
    this.#places = places
    const uses = services.flatMap((service) => service.mounts.map((mount) => ({ service, mount })))
    for (const [name, group] of Map.groupBy(uses, ({ mount }) => this.#nameOf(mount))) {
      const copies = group.reduce((sum, { service }) => sum + service.replicas, 0)
      // A volume that has lost its other users keeps its folder.
      const wasShared = places.running?.some((one) => one.name === name && one.isShared) === true
      if (name !== null && (copies > 1 || wasShared)) this.#share(name, group as [Use])
    }
    for (const use of uses) {
      this.#checkNesting(use)
      this.#checkCopies(use, uses)
      for (const volume of places.running ?? []) this.#checkEdit(use, volume)
    }
  }

  #checkEdit({ service, mount }: Use, { name, machine, target, isShared }: RunningVolume): void {
    const isKept = mount.kind === 'volume' && !this.#isShared(mount)
    const isAtPlace =
      isKept && !isShared && this.#places.machineOf(service) === machine && mount.target === target
    const hasItsFiles = isAtPlace || (isShared && mount.kind === 'volume')
    const remedy = 'undo this edit, or fetch the files with `violin cp` and run `violin down` first'
    if (this.#nameOf(mount) === name && !hasItsFiles)
      this.#reader.refuse(
        mount.path,
        `${name} would lose the files that it has in ${target} of ${machine}`,
        remedy
      )
    if (this.#nameOf(mount) !== name && isAtPlace)
      this.#reader.refuse(mount.path, `${target} of ${machine} would keep the files of ${name}`, remedy)
  }

  /** Returns what a mount has in common with those of other services; null: nothing that they can write. */
  #nameOf(mount: Mount): string | null {
    if (mount.kind === 'folder') return `the folder ${this.#localOf(mount.source)}`
    return mount.kind === 'volume' ? mount.name : null
  }

  #share(name: string, uses: readonly [Use, ...Use[]]): void {
    const [{ service, mount }] = uses
    if (uses.every((use) => use.mount.kind === 'folder' && !use.mount.isWritable)) return
    const { hostOf } = this.#places
    const apart = uses.find(
      (use) => hostOf(use.service) === undefined || hostOf(use.service) !== hostOf(service)
    )
    if (apart !== undefined)
      this.#reader.refuse(
        apart.mount.path,
        `several machines write ${name}, which is one folder only on one host`,
        'give their services the same `on:` under `x-violin:`'
      )
    if (mount.kind !== 'volume') return
    const wanted = `${this.#places.filesFolder}/${toValidName(name.replace(/^the /, ''))}`
    const folder = numberedName(wanted, this.folders)
    this.folders.add(folder)
    this.#sharedVolumes.set(name, folder)
    this.#reader.note(
      mount.path,
      `several machines share ${name}, so it begins without the image's files, and keeps no owners in virtual machines`
    )
  }

  #isShared(mount: Mount): boolean {
    return mount.kind === 'folder' || (mount.kind === 'volume' && this.#sharedVolumes.has(mount.name))
  }

  #checkNesting({ service, mount }: Use): void {
    const above = service.mounts.find(
      (other) => this.#isShared(other) && mount.target.startsWith(`${other.target}/`)
    )
    if (above !== undefined && (mount.kind !== 'volume' || this.#isShared(mount)) && !isPartOf(mount, above))
      this.#reader.refuse(
        mount.path,
        `${mount.target} is inside the mount ${above.target}, where only a volume of one machine can be`,
        'put its files into that folder, or choose another path'
      )
  }

  /** Reports binds that show the same files on the host, but not in the machines. */
  #checkCopies({ service, mount }: Use, uses: readonly Use[]): void {
    const own = bindOf(mount)
    if (own === null) return
    const local = this.#localOf(own.source)
    const overlapping = uses.find(({ service: other, mount: one }) => {
      const bind = bindOf(one)
      if (
        bind === null ||
        (other === service && service.replicas === 1) ||
        !(bind.isWritable || own.isWritable)
      )
        return false
      return own.source.startsWith(`${bind.source}/`) || (mount.kind === 'file' && own.source === bind.source)
    })
    if (overlapping === undefined) return
    const users =
      overlapping.service === service
        ? `the replicas of ${service.name}`
        : `${service.name} and ${overlapping.service.name}`
    const problem = `${users} have separate copies of ${local}`
    const remedy = 'bind the same folder to share it'
    // A folder without files is for data, which must not be split. The others are mostly sources and settings.
    if (mount.kind === 'volume') this.#reader.refuse(mount.path, problem, remedy)
    else this.#reader.note(mount.path, `${problem}; ${remedy}`)
  }

  #localOf(source: string): string {
    return posix.relative(this.#places.base, source) || '.'
  }

  wordsOf({ mounts }: Service): StorageWords {
    const words: StorageWords = { files: {}, shared: {}, volumes: [] }
    for (const mount of mounts.filter((one) => !mounts.some((above) => isPartOf(one, above)))) {
      const { target, path } = mount
      if (mount.kind === 'file') words.files[target] = new Derived(path, this.#localOf(mount.source))
      else if (mount.kind === 'folder')
        words.shared[target] = new Derived(path, { from: this.#localOf(mount.source) })
      else if (mount.kind === 'content')
        words.files[target] = new Derived(path, this.#addFile(mount.name, mount.content))
      else if (!this.#isShared(mount)) words.volumes.push(target)
      else words.shared[target] = new Derived(path, { from: this.#sharedVolumes.get(mount.name) as string })
    }
    return words
  }

  #addFile(name: string, content: string): string {
    const local = `${this.#places.filesFolder}/${encodeURIComponent(name)}`
    this.files.set(local, { data: new TextEncoder().encode(content), mode: 0o644 })
    return local
  }
}

/** Returns the path of the host that a mount stands for; null: it is no bind. */
function bindOf(mount: Mount): { readonly source: string; readonly isWritable: boolean } | null {
  if (mount.kind === 'volume')
    return mount.bound === undefined ? null : { source: mount.bound, isWritable: true }
  return mount.kind === 'content' ? null : mount
}

/** Returns whether a bound folder already has the source of a mount at its target. */
function isPartOf(mount: Mount, above: Mount): boolean {
  if (above.kind !== 'folder' || !('source' in mount) || !mount.target.startsWith(`${above.target}/`))
    return false
  return mount.source === above.source + mount.target.slice(above.target.length)
}
