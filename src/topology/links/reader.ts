/** Reads the settings of a link, in a topology or in a step of an experiment. */
import { errorData, reasonOf } from '#core/base/errors.ts'
import { type LinkChange, linkDirections, parseLinkParameter } from '#core/spec/link.ts'
import { type ConditionChange, type ConditionName, conditionWords } from '#core/spec/link/conditions.ts'
import type { LinkTrace } from '#core/spec/link/trace.ts'
import { maxTraceFileBytes, parseTraceFile } from './trace-file.ts'
import type { ReadFile } from '../local-files.ts'
import type { FileConditions, FileLink } from '../schema.ts'
import type { Path, Source } from '../yaml/source.ts'

/** Reads each trace of a file once. */
export class LinkReader {
  readonly #source: Source
  readonly #readFile: ReadFile
  readonly #onNote: ((text: string) => void) | undefined
  readonly #traces = new Map<string, LinkTrace>()

  constructor(source: Source, readFile: ReadFile, onNote?: (text: string) => void) {
    this.#source = source
    this.#readFile = readFile
    this.#onNote = onNote
  }

  /** Returns what a link sets, whose values the schema has checked. Throws ViolinError `topology-invalid`. */
  read(written: FileLink, path: Path): LinkChange {
    const directions = linkDirections.flatMap((direction) => {
      const own = written[direction]
      return own === undefined ? [] : [[direction, this.#conditions(own, [...path, direction])] as const]
    })
    return {
      ...this.#conditions(written, path),
      ...Object.fromEntries(directions),
      ...(written.seed === undefined ? {} : { seed: parseLinkParameter('seed', String(written.seed)) ?? 0 })
    }
  }

  #conditions(written: FileConditions, path: Path): ConditionChange {
    const changes = Object.entries(conditionWords).map(([word, { read }]) => {
      const value = written[word as ConditionName]
      return value === undefined ? null : read(String(value), (local) => this.#trace(local, [...path, word]))
    })
    return Object.assign({}, ...changes) as ConditionChange
  }

  #trace(local: string, at: Path): LinkTrace {
    return this.#traces.getOrInsertComputed(local, () => this.#parse(this.#content(local, at), local, at))
  }

  #content(local: string, at: Path): Uint8Array {
    try {
      return this.#readFile(local, maxTraceFileBytes).data
    } catch (error: unknown) {
      throw this.#source.errorAt(
        at,
        `${local} cannot be read: ${reasonOf(error)}`,
        error instanceof RangeError ? 'use a part of it' : 'paths are relative to this file'
      )
    }
  }

  #parse(content: Uint8Array, local: string, at: Path): LinkTrace {
    try {
      return parseTraceFile(content, local, this.#onNote)
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      throw this.#source.errorAt(at, message, remedy)
    }
  }
}
