/** Reads and encodes `versions/N.json.gz` of a class: the exercise as each student gets it. */
import { hash } from 'node:crypto'
import { join } from 'node:path'
import type { Task } from '#core/class/task-files.ts'
import type { Check } from '#core/spec/check.ts'
import type { Topology } from '#core/spec/spec.ts'
import { numberedFiles, numberOf, readPacked } from './packed.ts'

/** The files of a topology that a version contains, smallest first. Of the others it has the hashes. */
export const maxVersionFilesBytes: number = 4 * 2 ** 20
/** Begins a text that stands for the content of a file. No topology has this character. */
const contentMark = '\0'

export interface Version {
  /** Markdown; empty: none. */
  readonly task: string
  /** Absent: the task links to no file. */
  readonly taskFiles?: Task['files']
  /** The distinct topologies as JSON, without name and hosts. */
  readonly topologies: readonly string[]
  /** The id of each student, with an index of `topologies`. */
  readonly students: readonly (readonly [string, number])[]
  /** In base64, by hash. */
  readonly contents: Readonly<Record<string, string>>
}

export function versionFile(classFolder: string, number: number): string {
  return join(classFolder, 'versions', `${number}.json.gz`)
}

/** Returns 0 for a class without stored versions. */
export async function latestVersion(classFolder: string): Promise<number> {
  return numberOf((await numberedFiles(join(classFolder, 'versions'))).at(-1))
}

/** Returns null for version 0. Throws ViolinError `store-damaged`. */
export async function readVersion(classFolder: string, number: number = 0): Promise<Version | null> {
  return number === 0 ? null : ((await readPacked(versionFile(classFolder, number))) as Version)
}

export function versionOf(task: Task, copies: ReadonlyMap<string, Topology>): Version {
  const hashes = new Map<Uint8Array, string>()
  const withHashes = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(withHashes)
    if (typeof value !== 'object' || value === null) return value
    if (!(value instanceof Uint8Array))
      return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, withHashes(one)]))
    if (!hashes.has(value)) hashes.set(value, hash('sha256', value))
    return contentMark + hashes.get(value)
  }
  const texts = Array.from(copies.values(), (topology) =>
    JSON.stringify(
      withHashes({ ...topology, name: '', among: undefined, chosenHosts: undefined, former: undefined })
    )
  )
  const topologies = [...new Set(texts)]
  const students = Array.from(
    copies.keys(),
    (id, at) => [id, topologies.indexOf(texts[at] as string)] as const
  )
  const contents: Record<string, string> = {}
  let room = maxVersionFilesBytes
  for (const [data, name] of [...hashes].toSorted(([a], [b]) => a.length - b.length))
    if (!(name in contents) && (room -= data.length) >= 0)
      contents[name] = Buffer.from(data).toString('base64')
  return {
    task: task.text,
    ...(task.files.length > 0 && { taskFiles: task.files }),
    topologies,
    students,
    contents
  }
}

export function taskIn(version: Version | null): Task {
  return { text: version?.task ?? '', files: version?.taskFiles ?? [] }
}

/** Returns a text that is equal for equal topologies; undefined: the student joined later. */
export function topologyText({ topologies, students }: Version, student: string): string | undefined {
  return topologies[new Map(students).get(student) ?? -1]
}

export function checksIn(version: Version, student: string): readonly Check[] {
  return (JSON.parse(topologyText(version, student) ?? '{}') as Pick<Topology, 'checks'>).checks ?? []
}

/** Returns the topology of a student. Files that the version lacks have `stored` and no data. */
export function topologyIn(version: Version, student: string): Topology | null {
  return JSON.parse(topologyText(version, student) ?? 'null', (_, value: { data?: unknown } | null) => {
    if (typeof value?.data !== 'string' || !value.data.startsWith(contentMark)) return value
    const name = value.data.slice(contentMark.length)
    const content = version.contents[name]
    const data = new Uint8Array(Buffer.from(content ?? '', 'base64'))
    return { ...value, data, ...(content === undefined && { stored: { hash: name, bytes: 0 } }) }
  }) as Topology | null
}
