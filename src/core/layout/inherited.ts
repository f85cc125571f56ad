/**
 * Keeps a machine as it is while its input is unchanged. Another release can read the same input differently, and another
 * owner's host can have other images: either would restart the machine and delete its files.
 *
 * No edit may be lost. So a digest counts only while the machine has the values that the same `up` left it with, and every
 * new result of the same reader counts as an edit.
 */
import { isMachine, isNamespace } from '../spec/drivers.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { ImageHash } from '../spec/image.ts'
import type { SpecEntity, Topology, TopologyEntity } from '../spec/spec.ts'
import { type MachineValues, valuesOf } from './machine-values.ts'

/** A machine that keeps values which a new machine with the same entry would not get. */
export interface Inherited {
  /** Its entry with these values. */
  readonly entity: TopologyEntity
  /** The values, with the words of the topology file. */
  readonly words: readonly string[]
  /** The file sets with its files; empty: the record contains them. */
  readonly fileSets: readonly ImageHash[]
  /** It differs only in the memory that release 0.6.0 added for its image. Less memory is not worth a restart. */
  readonly hasOnlyMoreMemory: boolean
}

/** The effect of `up --update`. `upgrade`: the VIOLIN has slices of the previous release, which the command renews. */
export type Update = 'none' | 'upgrade' | 'values'

/** The digests of a machine's input at one `up`, and of the result. */
export interface Reading {
  /** The release and build that read the input. */
  readonly reader: string
  readonly own: string
  /** The other parts of the file that can change the machine, with its vNICs. */
  readonly common: string
  readonly result: string
}

export interface LastReading extends Reading {
  /** The machine kept other values than the result. */
  readonly isKept: boolean
}

export interface RunningMachine {
  /** With its files. */
  readonly entity: SpecEntity
  readonly fileSets: readonly ImageHash[]
  /** Whether it got its image from this host. */
  readonly isDefinedHere: boolean
  /** Undefined: this host has stored none, or the machine has changed since. */
  readonly last: LastReading | undefined
}

/** Returns the machines that keep their values. `images`: this host's images by name. */
export function findInherited(
  { entities, untouched = [] }: Topology,
  readings: ReadonlyMap<string, Reading>,
  machines: ReadonlyMap<string, RunningMachine>,
  images: ReadonlyMap<string, ImageHash>,
  update: Update
): Inherited[] {
  return entities.filter(isMachine).flatMap((entry) => {
    const machine = untouched.includes(entry.name) ? undefined : machines.get(entry.name)
    if (machine === undefined || !isDeepEqual(entry.shared, machine.entity.shared)) return []
    const { entity: running, last, fileSets } = machine
    const wanted = valuesOf(entry)
    const present = valuesOf(running)
    const hasNewImage =
      present.image === wanted.image && running.image.hash !== (images.get(entry.image) ?? null)
    // The user has built or pulled the image again.
    if (hasNewImage && machine.isDefinedHere) return []
    // Memory that limits no program was not written in the file, so its size is no edit.
    const isRaised = hasMoreMemory(running, wanted) && !present.limitsPrograms
    const { memoryMiB } = isRaised ? wanted : present
    const expected = { ...withPlainImage(present, wanted), memoryMiB }
    const kept = keepsByDigest(last, readings.get(entry.name))
      ? present
      : keptByValues(entry, present, expected)
    if (kept === null) return []
    const words = [...(hasNewImage ? [`image ${kept.image}`] : []), ...differences(kept, wanted)]
    if (words.length === 0) return []
    const hasOnlyMoreMemory = isDeepEqual(words, ['memory']) && hasMoreMemory(running, wanted)
    if (!hasOnlyMoreMemory && getsNewValues(running, update)) return []
    return [{ entity: withValues(entry, kept, running), words, fileSets, hasOnlyMoreMemory }]
  })
}

/** New values restart a machine. During an upgrade, that must not cost the files of a machine without `keep:`. */
function getsNewValues({ keptSince }: SpecEntity, update: Update): boolean {
  return update === 'values' || (update === 'upgrade' && keptSince !== undefined)
}

/** Release 0.6.0 raised the memory of a `netns` machine, because it copied the image there. */
function hasMoreMemory(running: SpecEntity, wanted: MachineValues): boolean {
  return isNamespace(running) && running.image.hash !== null && running.memoryMiB > wanted.memoryMiB
}

/**
 * A record without `plainImage` ignores `command:` with an image that is no container image. The owner may have started the
 * program in `run:`, so the same words are no edit.
 */
function withPlainImage(values: MachineValues, { container }: MachineValues): MachineValues {
  return isDeepEqual({ ...values.container, plainImage: true }, container) ? { ...values, container } : values
}

function keepsByDigest(last: LastReading | undefined, now: Reading | undefined): boolean {
  if (last === undefined || now === undefined || last.own !== now.own) return false
  if (last.result === now.result) return last.isKept
  return last.reader !== now.reader && last.common === now.common
}

/** Returns the values that a machine keeps if its entry has those of `expected`; null: the entry was edited. */
function keptByValues(
  entry: TopologyEntity,
  present: MachineValues,
  expected: MachineValues
): MachineValues | null {
  const wanted = valuesOf(entry)
  if (!isDeepEqual({ ...expected, words: wanted.words }, wanted)) return null
  // Some words change while a machine runs, and it keeps its image then.
  return isDeepEqual(expected.words, wanted.words) ? present : { ...present, words: wanted.words }
}

function differences(kept: MachineValues, wanted: MachineValues): string[] {
  const named = (values: MachineValues): Map<string, unknown> =>
    new Map<string, unknown>([
      [`image ${kept.image}`, values.image],
      ['memory', values.memoryMiB],
      ['memory limit', values.limitsPrograms],
      ...Object.entries(values.env).map(([name, text]) => [`env ${name}`, text] as const),
      ...values.files.map((file) => [file.path, file] as const),
      ['run', values.run],
      ...Object.entries({ ...values.container, ...values.words }).map(
        ([word, value]) => [word === 'plainImage' ? 'an ignored `command:`' : word, value] as const
      )
    ])
  const one = named(kept)
  const other = named(wanted)
  const names = [...new Set([...one.keys(), ...other.keys()])]
  const different = names.filter((name) => !isDeepEqual(one.get(name), other.get(name)))
  return different.length > 0 || isDeepEqual(kept.files, wanted.files) ? different : ['order of files']
}

function withValues(
  entry: TopologyEntity,
  values: MachineValues,
  { image, limitsPrograms }: SpecEntity
): TopologyEntity {
  const { words, container, limitsPrograms: _, ...fields } = values
  const replaced = new Set(['container', 'limitsPrograms', ...Object.keys(valuesOf(entry).words)])
  const others = Object.fromEntries(Object.entries(entry).filter(([key]) => !replaced.has(key)))
  return {
    ...(others as TopologyEntity),
    ...fields,
    ...words,
    isMemoryStated: true,
    ...(container === undefined ? {} : { container }),
    ...(limitsPrograms === undefined ? {} : { limitsPrograms }),
    ...(image.hash === null ? {} : { imageHash: image.hash })
  }
}

/** Returns the topology with the values that these machines keep. */
export function withInherited(topology: Topology, inherited: readonly Inherited[]): Topology {
  const kept = new Map(inherited.map(({ entity }) => [entity.name, entity]))
  return { ...topology, entities: topology.entities.map((entity) => kept.get(entity.name) ?? entity) }
}
