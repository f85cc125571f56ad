/** Collects the files that a topology file needs: scripts, configurations and files of nodes. */
import { firewallPath, frrPath } from '#core/routing/config-paths.ts'
import { specLimits } from '#core/spec/limits.ts'
import { contentAt } from '#core/spec/line-ends.ts'
import { labFunctionsPath, type LocalFile } from '../files.ts'
import type { ForeignFile, Notes } from './foreign.ts'
import type { Node } from './node.ts'

/** The files of an imported topology, within the limits of a record. */
export class OutputFiles {
  readonly all: Map<string, LocalFile> = new Map()
  readonly #folder: string
  readonly #notes: Notes
  #remainingBytes: number
  #hasFunctions = false
  #isComplete = true

  /** `folder`: their folder, relative to the topology file; `bytes`: limit of all files. */
  constructor(folder: string, bytes: number, notes: Notes) {
    this.#folder = folder
    this.#remainingBytes = bytes
    this.#notes = notes
  }

  /** Whether no script or file has exceeded a limit. */
  get isComplete(): boolean {
    return this.#isComplete
  }

  /** Adds the shell functions of all nodes, and returns them as `files:`. */
  addFunctions(text: string): Record<string, string> {
    const data = new TextEncoder().encode(text)
    this.#remainingBytes -= data.length
    this.#hasFunctions = true
    return { [labFunctionsPath]: this.#put('lab.sh', data, 0o644) }
  }

  /** Adds the start-up script of a node; null: it exceeds the limit. */
  addScript({ name, foreign }: Node, lines: readonly string[]): string | null {
    const text = `${lines.join('\n')}\n`
    const data = new TextEncoder().encode(text)
    if (text.length > specLimits.text) this.#isComplete = false
    if (text.length > specLimits.text || text.includes('\0') || !this.#reserveSpace(data.length)) {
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
    if (this.#reserveSpace(data.length)) return this.#put(`${name}/frr.conf`, data, mode)
    this.#notes.add(
      place,
      'routing',
      `the FRR configuration of ${name} is not imported: ${data.length} bytes exceed the limit`
    )
    return null
  }

  /** Adds the files of a node; returns path in the entity → path relative to the topology file. */
  addFiles({ name, files: own, image }: Node): Record<string, string> {
    const added = new Map<string, string>()
    for (const { path, mode, data, place } of own) {
      const isService = image === null && (path === frrPath || path === firewallPath)
      const why = isService
        ? 'it must be set with `frr:` or `firewall:`'
        : this.#rejectionReason(path, contentAt(path, data).length, added)
      if (why === null) added.set(path, this.#put(`${name}${path}`, data, mode))
      else this.#notes.add(place, 'files', `${path.slice(0, 300)} of ${name} is not imported: ${why}`)
    }
    return Object.fromEntries(added)
  }

  #rejectionReason(path: string, bytes: number, added: ReadonlyMap<string, string>): string | null {
    const steps = path.split('/').slice(1)
    const isInvalid =
      !path.startsWith('/') ||
      path.length > 255 ||
      /\p{Cc}/u.test(path) ||
      steps.some((step) => /^\.{0,2}$/.test(step))
    if (isInvalid) return 'it is not a valid file path'
    if (added.has(path)) return 'it is defined twice'
    if (this.#hasFunctions && path === labFunctionsPath) return 'VIOLIN uses this path'
    if (added.size + Number(this.#hasFunctions) >= specLimits.files) {
      this.#isComplete = false
      return `an entity has at most ${specLimits.files} files`
    }
    // Checked last, because it reserves space.
    return this.#reserveSpace(bytes) ? null : `${bytes} bytes exceed the limit; copy it with \`violin cp\``
  }

  #reserveSpace(bytes: number): boolean {
    const fits = bytes <= this.#remainingBytes
    if (fits) this.#remainingBytes -= bytes
    else this.#isComplete = false
    return fits
  }

  #put(path: string, data: Uint8Array, mode: number): string {
    const at = `${this.#folder}/${path}`
    this.all.set(at, { data, mode })
    return at
  }
}
