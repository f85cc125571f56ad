/** Collects the files that a topology file needs: scripts, configurations and files of nodes. */
import { firewallPath, frrPath } from '#core/routing/config-paths.ts'
import { isEntityPath, labFunctionsPath, maxScriptBytes } from '#core/spec/stored-files.ts'
import type { LocalFile } from '#topology/local-files.ts'
import type { ForeignFile, Notes } from '../foreign.ts'
import type { Node } from '../node.ts'
import { sharedFilesPath } from '#core/files/lab-paths.ts'

/** The files of an imported topology. */
export class OutputFiles {
  readonly all: Map<string, LocalFile> = new Map()
  readonly #folder: string
  readonly #notes: Notes
  #hasFunctions = false

  /** `folder`: their folder, relative to the topology file. */
  constructor(folder: string, notes: Notes) {
    this.#folder = folder
    this.#notes = notes
  }

  /** Adds the shell functions of all nodes, and returns them as `files:`. */
  addFunctions(text: string): Record<string, string> {
    this.#hasFunctions = true
    return { [labFunctionsPath]: this.#put('lab.sh', new TextEncoder().encode(text), 0o644) }
  }

  /** Adds the shared folders of a node, and returns them as `shared:`. */
  addShared({ foreign: { shared = [], place } }: Node): { readonly shared?: Record<string, string> } {
    const folders = shared.map(({ path: inside, source, files }) => {
      const folder = sharedFilesPath(source)
      const valid = files.filter(({ path }) => isEntityPath(`${inside}${path}`))
      for (const { path, data, mode } of valid) this.#put(`${folder}${path}`, data, mode)
      if (valid.length < files.length)
        this.#notes.add(place, 'files', `files of ${inside} are not imported: their paths are not valid`)
      return [inside, valid.length === 0 ? '' : `${this.#folder}/${folder}`] as const
    })
    return folders.length === 0 ? {} : { shared: Object.fromEntries(folders) }
  }

  /** Adds the start-up script of a node; null: it exceeds the limit. */
  addScript({ name, foreign }: Node, lines: readonly string[]): string | null {
    const text = `${lines.join('\n')}\n`
    const data = new TextEncoder().encode(text)
    if (data.length > maxScriptBytes || text.includes('\0')) {
      this.#notes.add(
        foreign.place,
        'start-up commands',
        `the start-up commands of ${name} are not imported: ${data.length} bytes exceed the limit`
      )
      return null
    }
    return this.#put(`${name}/startup.sh`, data, 0o755)
  }

  /** Adds the FRR configuration of a router; null: it exceeds the limit. */
  addFrr({ name }: Node, { data, mode, place }: ForeignFile): string | null {
    if (data.length <= maxScriptBytes) return this.#put(`${name}/frr.conf`, data, mode)
    this.#notes.add(
      place,
      'routing',
      `the FRR configuration of ${name} is not imported: ${data.length} bytes exceed the limit`
    )
    return null
  }

  /** Adds the files of a node; returns path in the entity → path relative to the topology file. */
  addFiles({ name, files: own, image, foreign }: Node): Record<string, string> {
    const added = new Map<string, string>()
    for (const { path, mode, data, place, bind } of own) {
      if (foreign.mounts?.some((mount) => mount.path === bind?.path) === true) continue
      if (foreign.shared?.some((folder) => path.startsWith(`${folder.path}/`)) === true) continue
      const isService = image === null && (path === frrPath || path === firewallPath)
      const why = isService ? 'it must be set with `frr:` or `firewall:`' : this.#rejectionReason(path, added)
      if (why === null) added.set(path, this.#put(`${name}${path}`, data, mode))
      else this.#notes.add(place, 'files', `${path.slice(0, 300)} of ${name} is not imported: ${why}`)
    }
    return Object.fromEntries(added)
  }

  #rejectionReason(path: string, added: ReadonlyMap<string, string>): string | null {
    if (!isEntityPath(path) || /\p{Cc}/u.test(path)) return 'it is not a valid file path'
    if (added.has(path)) return 'it is defined twice'
    if (this.#hasFunctions && path === labFunctionsPath) return 'VIOLIN uses this path'
    return null
  }

  #put(path: string, data: Uint8Array, mode: number): string {
    const at = `${this.#folder}/${path}`
    this.all.set(at, { data, mode })
    return at
  }
}
