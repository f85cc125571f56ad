/** Finds the input of each machine in a topology file: the text and files from which it is read (core/layout/inherited.ts). */
import type { PlacedEntity } from './entities.ts'
import type { Path } from './yaml/source.ts'

/** Plain data as the user wrote it. A reader that changes its form restarts the machines that it also reads differently. */
export interface MachineInput {
  /** Its entry with its defaults, files and flags, after variables are replaced. */
  readonly own: unknown
  /** The other parts of the file that can change the machine. */
  readonly common: unknown
}

/** Returns a part of a YAML file as a text, without comments and layout. */
export function writtenAt(content: unknown, path: Path): string {
  const part = path.reduce((outer, key) => (Object(outer) as Record<string, unknown>)[key], content)
  return JSON.stringify(part ?? null)
}

export function inputsOf(content: unknown, machines: readonly PlacedEntity[]): Map<string, MachineInput> {
  const defaults = [writtenAt(content, ['defaults'])]
  return new Map(
    machines.map(({ entity: { name, driver, files, run, nics, written }, path }) => {
      const converted = new Map(written?.files?.map((file) => [file.path, file]))
      const originals = converted.size === 0 ? files : files.map((file) => converted.get(file.path) ?? file)
      const own = [writtenAt(content, path), defaults, driver, originals, written?.run ?? run]
      return [name, { own, common: nics.map(({ lan }) => writtenAt(content, ['lans', lan])) }]
    })
  )
}
